package client

import (
	"context"
	"errors"
	"io"
	"iter"
	"math/rand/v2"
	"time"

	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
)

// Stream is a watch that outlasts its connections.
type Stream struct {
	// Follow reads one connection, and reports whether an event has arrived. A nil error ends the watch.
	Follow func(context.Context) (received bool, err error)
	Retry  func(error) bool // whether the watch may continue after an error
	Lost   func(error)      // called before each retry
	Once   bool             // the watch has failed if ctx ends first
}

// Run follows the stream until it is done or ctx ends. An error before the first event is final.
// Later, Run retries with a backoff.
//
// To end a watch on time, cancel ctx. A server may end its stream just before a deadline, which counts as a loss.
func (s Stream) Run(ctx context.Context) error {
	retry := backoff.New(backoff.Config{Base: 100 * time.Millisecond, Max: 5 * time.Second}, rand.Uint64())
	for started := false; ; {
		received, err := s.Follow(ctx)
		started = started || received
		switch {
		case err == nil:
			return nil
		case ctx.Err() != nil:
			return s.ended()
		case !started || !s.Retry(err):
			return err
		}
		if received {
			retry.Reset()
		}
		s.Lost(err)
		if backoff.Wait(ctx, retry.Next()) != nil {
			return s.ended()
		}
	}
}

// ended returns the result of a watch whose time is up.
func (s Stream) ended() error {
	if s.Once {
		return exit.With(exit.Partial, errors.New("timed out before the watch had synced (received the full current state)"))
	}
	return nil
}

// Messages yields the messages of a server's stream until it ends. It takes the results of the call
// that opens the stream. An error, also of that call, is yielded last.
func Messages[M any](stream grpc.ServerStreamingClient[M], openErr error) iter.Seq2[*M, error] {
	return func(yield func(*M, error) bool) {
		if openErr != nil {
			yield(nil, openErr)
			return
		}
		for {
			m, err := stream.Recv()
			if errors.Is(err, io.EOF) || !yield(m, err) || err != nil {
				return
			}
		}
	}
}
