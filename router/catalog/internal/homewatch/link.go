package homewatch

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/peer"

	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/follow"
)

const redialEvery = 500 * time.Millisecond

// link is a watch stream whose node has sent its first status.
type link struct {
	address string
	ready   bool // according to that status
	first   *regionv1.WatchStatus
	conn    *grpc.ClientConn
	stream  regionv1.RegionService_WatchClient
	cancel  func() // ends the stream
	release func() // ends the guard
}

// Answers reports whether the process at the other end of conn answers a call before ctx ends.
func Answers(ctx context.Context, conn *grpc.ClientConn) bool {
	_, err := grpc_health_v1.NewHealthClient(conn).Check(ctx, &grpc_health_v1.HealthCheckRequest{})
	return err == nil
}

// pick returns a link to the first node that is ready, or else to one that answers. After the first
// answer, it waits for a ready node no longer than wait. Without addresses it returns neither a link
// nor an error.
func (w *Watcher) pick(ctx context.Context, addresses []string, wait time.Duration) (best *link, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	// A dead host takes patience.NodeOpen to fail. Meanwhile a node that has refused may start, so it is dialed again.
	redialing, endRedialing := context.WithCancel(ctx)
	defer endRedialing()
	var tried atomic.Int64
	links := make(chan *link)
	errs := make([]error, len(addresses))
	for i := range addresses {
		go func() {
			var l *link
			if backoff.Wait(ctx, time.Duration(i)*patience.NextNode) == nil {
				l, errs[i] = w.open(ctx, addresses[i])
			}
			if tried.Add(1) == int64(len(addresses)) {
				endRedialing()
			}
			for l == nil && backoff.Wait(redialing, redialEvery) == nil {
				l, _ = w.open(redialing, addresses[i]) // errs has the first reason
			}
			links <- l
		}()
	}
	for range addresses {
		l := <-links
		if l != nil && best == nil {
			defer time.AfterFunc(wait, cancel).Stop()
		}
		if l != nil && (best == nil || l.ready && !best.ready) {
			best, l = l, best
		}
		if l != nil {
			l.close()
		}
		if best != nil && best.ready {
			cancel()
		}
	}
	if best == nil {
		return nil, errors.Join(errs...)
	}
	return best, nil
}

// open returns a link that outlives ctx.
func (w *Watcher) open(ctx context.Context, address string) (*link, error) {
	conn, err := w.Dial(address, w.TLS)
	if err != nil {
		return nil, fmt.Errorf("node %s: %w", address, err)
	}
	streamCtx, endStream := context.WithCancel(context.WithoutCancel(ctx))
	l := &link{address: address, conn: conn, cancel: endStream, release: func() {}}
	ctx, cancel := context.WithTimeout(ctx, patience.NodeOpen)
	defer cancel()
	keep := context.AfterFunc(ctx, endStream)
	err = w.greet(streamCtx, l)
	if !keep() {
		err = ctx.Err()
	}
	if err != nil {
		l.close()
		return nil, fmt.Errorf("node %s: %w", address, err)
	}
	return l, nil
}

func (w *Watcher) greet(ctx context.Context, l *link) (err error) {
	l.stream, err = regionv1.NewRegionServiceClient(l.conn).Watch(ctx)
	if err != nil {
		return err
	}
	if p, ok := peer.FromContext(l.stream.Context()); ok && w.Guard != nil {
		l.release = w.Guard(p.AuthInfo.(credentials.TLSInfo).State.PeerCertificates, l.cancel)
	}
	_ = l.stream.Send(follow.Hello("proxy/" + w.Client)) // Recv returns the reason
	first, err := l.stream.Recv()
	l.first = first.GetStatus()
	l.ready = isReady(l.first)
	return err
}

func (l *link) close() {
	l.cancel()
	_ = l.conn.Close()
	l.release()
}

func (l *link) receive(ctx context.Context, messages chan<- *regionv1.WatchResponse) error {
	for {
		msg, err := l.stream.Recv()
		if err != nil {
			return fmt.Errorf("receive: %w", err)
		}
		select {
		case messages <- msg:
		case <-ctx.Done():
			return nil
		}
	}
}

// send has a goroutine of its own: a node that waits until its messages are read takes no requests.
func (l *link) send(ctx context.Context, requests <-chan []*regionv1.WatchRequest) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case batch := <-requests:
			for _, req := range batch {
				if err := l.stream.Send(req); err != nil {
					return fmt.Errorf("send: %w", err)
				}
			}
		}
	}
}
