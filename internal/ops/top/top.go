package cli

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/signal"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"github.com/firebreak-dev/firebreak/internal/host/screen"
	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/host/backoff"
	"github.com/firebreak-dev/firebreak/router/history"
	"github.com/firebreak-dev/firebreak/router/overview"
)

// topEvery is the interval between updates. Routers update their data at the
// same interval.
const topEvery = 2 * time.Second

// top holds the data that `firebreak top` shows.
type top struct {
	env       *env
	fleet     overview.Fleet
	changes   []history.Change // the newest last
	readError error            // why there is no newer data; nil if it is current
}

func (e *env) topCommand() *cobra.Command {
	once := false
	c := e.withTargetFlags(&cobra.Command{
		Use:   "top",
		Short: "Show the whole fleet, live",
		Long: `Show the whole fleet, live: what needs attention with the command that fixes it,
figures for each region, and recent changes. Press q or Ctrl-C to quit.

The state is printed once with --once, if the output is not a terminal, or if TERM
is unset or "dumb". NO_COLOR disables colours.`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			t := &top{env: e}
			in, out := screen.Terminal(e.in), screen.Terminal(e.out)
			if once || e.format != formatTable || in == nil || out == nil || dumbTerminal() {
				return t.printOnce(c.Context(), out)
			}
			return t.runLive(c.Context(), in, out)
		},
	}, aRouter)
	c.Flags().BoolVar(&once, "once", false, "print the state once and exit")
	return c
}

// read fetches the current state of the fleet and the latest changes.
func (t *top) read(ctx context.Context, v *client.Conn) error {
	ctx, cancel := context.WithTimeout(ctx, t.env.client.Timeout())
	defer cancel()
	var fleet overview.Fleet
	if err := v.Get(ctx, "fleet", &fleet); err != nil {
		return err
	}
	since := uint64(0)
	if n := len(t.changes); n > 0 {
		since = t.changes[n-1].Number
	}
	var told struct{ Changes []history.Change }
	if err := v.Get(ctx, fmt.Sprintf("changes?since=%d&limit=%d", since, topChanges), &told); err != nil {
		return err
	}
	t.changes = append(t.changes, told.Changes...)
	t.changes = t.changes[max(0, len(t.changes)-topChanges):]
	t.fleet, t.readError = fleet, nil
	return nil
}

// printOnce prints the state once. out is nil if standard output is no terminal.
func (t *top) printOnce(ctx context.Context, out *os.File) error {
	if err := t.env.withRouterView(ctx, t.read); err != nil {
		return err
	}
	if t.env.format != formatTable {
		return t.env.json(t.fleet)
	}
	columns := 0
	if out != nil {
		columns, _ = screen.Size(out)
	}
	for _, l := range t.picture(columns, 0) {
		if _, err := fmt.Fprintln(t.env.out, l.styled(out != nil)); err != nil {
			return err
		}
	}
	return nil
}

// runLive updates the screen until the user quits. If no router answers at first,
// that is an error. Later, the last data stays on the screen with a note.
func (t *top) runLive(ctx context.Context, in, out *os.File) (err error) {
	if err := t.env.withRouterView(ctx, t.read); err != nil {
		return err
	}
	s, err := screen.Open(in, out)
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
		err := t.env.withRouterView(ctx, func(ctx context.Context, v *client.Conn) error {
			t.changes = nil // another router numbers its changes differently
			for {
				if err := t.read(ctx, v); err != nil {
					return err
				}
				retry.Reset()
				if err := t.show(ctx, s, resized, topEvery); err != nil {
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
func (t *top) show(ctx context.Context, s *screen.Screen, resized <-chan os.Signal, wait time.Duration) error {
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
