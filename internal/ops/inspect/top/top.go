// Package top draws the state of a whole fleet in a terminal, once or live.
package top

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/signal"
	"time"

	"golang.org/x/sys/unix"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/host/terminal/screen"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/router/monitor/history"
	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

// interval is the interval between updates. Routers update their data at the
// same interval.
const interval = 2 * time.Second

// Top holds the data that `firebreak top` shows. It is not safe for concurrent use.
type Top struct {
	client    *client.Client
	fleet     overview.Fleet
	changes   []history.Change // the newest last
	readError error            // why there is no newer data; nil if it is current
}

// New returns a Top that has read nothing yet.
func New(c *client.Client) *Top { return &Top{client: c} }

// Read fetches the state of the fleet once, and returns it.
func (t *Top) Read(ctx context.Context) (overview.Fleet, error) {
	err := t.client.StayWithRouter(ctx, t.read)
	return t.fleet, err
}

// read fetches the current state of the fleet and the latest changes.
func (t *Top) read(ctx context.Context, v *client.Conn) error {
	ctx, cancel := context.WithTimeout(ctx, t.client.Timeout())
	defer cancel()
	var fleet overview.Fleet
	if err := v.Get(ctx, "fleet", &fleet); err != nil {
		return err
	}
	since := uint64(0)
	if n := len(t.changes); n > 0 {
		since = t.changes[n-1].Number
	}
	var answer struct{ Changes []history.Change }
	if err := v.Get(ctx, fmt.Sprintf("changes?since=%d&limit=%d", since, keptChanges), &answer); err != nil {
		return err
	}
	t.changes = append(t.changes, answer.Changes...)
	t.changes = t.changes[max(0, len(t.changes)-keptChanges):]
	t.fleet, t.readError = fleet, nil
	return nil
}

// Print prints the state that Read has fetched.
func (t *Top) Print(out io.Writer) error {
	columns := 0
	terminal := screen.Terminal(out)
	if terminal != nil {
		columns, _ = screen.Size(terminal)
	}
	for _, l := range t.picture(columns, 0) {
		if _, err := fmt.Fprintln(out, l.styled(terminal != nil)); err != nil {
			return err
		}
	}
	return nil
}

// CanRun reports whether in and out are a terminal that understands escape sequences.
func CanRun(in io.Reader, out io.Writer) bool {
	return screen.Terminal(in) != nil && screen.Terminal(out) != nil && !dumbTerminal()
}

// Run updates the screen until the user quits. It needs a first Read, and CanRun. While no router
// answers, the last data stays on the screen with a note.
func (t *Top) Run(ctx context.Context, in io.Reader, out io.Writer) (err error) {
	s, err := screen.Open(screen.Terminal(in), screen.Terminal(out))
	if err != nil {
		return err
	}
	ctx, quit := context.WithCancel(ctx)
	keys := make(chan struct{})
	go func() {
		defer close(keys)
		defer quit()
		s.UntilQuit(ctx)
	}()
	defer func() {
		quit()
		<-keys
		if closed := s.Close(); err == nil {
			err = closed
		}
	}()
	resized := make(chan os.Signal, 1)
	signal.Notify(resized, unix.SIGWINCH)
	defer signal.Stop(resized)
	retry := backoff.New(backoff.Config{Base: 100 * time.Millisecond, Max: 5 * time.Second}, rand.Uint64())
	for {
		err := t.client.StayWithRouter(ctx, func(ctx context.Context, v *client.Conn) error {
			t.changes = nil // another router numbers its changes differently
			for {
				if err := t.read(ctx, v); err != nil {
					return err
				}
				retry.Reset()
				if err := t.show(ctx, s, resized, interval); err != nil {
					return err
				}
			}
		})
		if ctx.Err() != nil {
			return nil
		}
		t.readError = err
		if err := t.show(ctx, s, resized, retry.Next()); err != nil && ctx.Err() == nil {
			return err
		}
	}
}

// show draws the data for the given time, and redraws it when the size of the
// terminal changes.
func (t *Top) show(ctx context.Context, s *screen.Screen, resized <-chan os.Signal, wait time.Duration) error {
	over := time.NewTimer(wait)
	defer over.Stop()
	for {
		columns, height := s.Size()
		lines := t.picture(columns, height)
		texts := make([]string, len(lines))
		for i, l := range lines {
			texts[i] = l.styled(true)
		}
		if err := s.Draw(texts); err != nil {
			return err
		}
		select {
		case <-resized:
		case <-over.C:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
