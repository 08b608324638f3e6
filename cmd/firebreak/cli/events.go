package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/cell"
	"github.com/firebreak-dev/firebreak/cmd/firebreak/cmdflag"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/backoff"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/router/history"
)

// events prints the changes that routers report. It continues with another
// router when one fails.
type events struct {
	env         *env
	app, region string        // print only changes of these; empty for all
	since       time.Duration // zero for all changes that the router knows
	from        int64         // Unix milliseconds; older changes are not printed
	seen        seenChanges
}

func (e *env) eventsCommand() *cobra.Command {
	w := events{env: e}
	follow := false
	c := e.withTargetFlags(&cobra.Command{
		Use:   "events",
		Short: "Show recent changes of the fleet, or follow new ones",
		Long: `Show recent changes, the newest last: apps that appeared in a region or left it,
regions that are covered or not, nodes, and alarms. "!" marks problems.

A router remembers the last 1,000 changes since its start. If ten or more apps move
at the same time, they count as one change.

--follow continues with new changes until you interrupt it. If the router fails, it
continues with another one.`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if w.app != "" {
				if err := fleet.App(w.app).Check(); err != nil {
					return exit.With(exit.Usage, err)
				}
			}
			if w.region != "" {
				if err := fleet.Region(w.region).Check(); err != nil {
					return exit.With(exit.Usage, err)
				}
			}
			if w.since > 0 {
				w.from = time.Now().Add(-w.since).UnixMilli()
			}
			if follow {
				return w.follow(c.Context())
			}
			ctx, cancel := context.WithTimeout(c.Context(), e.timeout)
			defer cancel()
			return e.withRouterView(ctx, func(ctx context.Context, v routerView) error {
				_, err := w.list(ctx, v)
				return err
			})
		},
	}, aRouter)
	f := c.Flags()
	f.StringVar(&w.app, "app", "", "only changes of this app")
	f.StringVar(&w.region, "region", "", "only changes of this region, and of its nodes")
	cmdflag.Positive(f, &w.since, "since", 0, "only changes of the last 10m, 24h, … (default all that the router knows)")
	f.BoolVarP(&follow, "follow", "f", false, "continue with new changes")
	return c
}

// list prints the changes that a router knows and that were not printed yet. It
// returns the number of the router's latest change.
func (w *events) list(ctx context.Context, v routerView) (last uint64, err error) {
	ctx, cancel := context.WithTimeout(ctx, w.env.timeout)
	defer cancel()
	var told struct{ Changes []history.Change }
	if err := v.get(ctx, "changes", &told); err != nil {
		return 0, err
	}
	w.seen.newConnection()
	from := w.from
	for _, c := range told.Changes {
		if last = c.Number; c.AtMS < from {
			continue
		}
		if err := w.print(c); err != nil {
			return 0, err
		}
	}
	w.markPrinted(time.Now().UnixMilli())
	return last, nil
}

// follow prints changes until ctx ends. If no router answers at first, that is
// an error. Later, follow retries.
func (w *events) follow(ctx context.Context) error {
	retry := backoff.New(backoff.Config{Base: 100 * time.Millisecond, Max: 5 * time.Second}, rand.Uint64())
	connected := false
	for {
		err := w.env.withRouterView(ctx, func(ctx context.Context, v routerView) error {
			last, err := w.list(ctx, v)
			if err != nil {
				return err
			}
			connected = true
			retry.Reset()
			return v.follow(ctx, fmt.Sprintf("changes/watch?since=%d", last), func(line json.RawMessage) error {
				var told struct{ Change history.Change }
				if err := json.Unmarshal(line, &told); err != nil {
					return err
				}
				return w.print(told.Change)
			})
		})
		switch {
		case ctx.Err() != nil:
			return nil
		case !connected || !noAnswer(err):
			return err
		}
		w.env.note("lost the router, trying again: %v", err)
		if backoff.Wait(ctx, retry.Next()) != nil {
			return nil
		}
	}
}

// markPrinted records that all changes up to ms were printed. Another router
// may report the same period with slightly earlier times, so the limit is a
// little lower.
func (w *events) markPrinted(ms int64) { w.from = max(w.from, ms-maxClockGap.Milliseconds()) }

// print prints a change, unless it was printed already or the flags exclude it.
func (w *events) print(c history.Change) error {
	w.markPrinted(c.AtMS)
	c, ok := w.seen.unseen(c)
	if !ok {
		return nil
	}
	if i := slices.Index(c.Apps, w.app); i >= 0 {
		c = c.Each()[i]
	}
	region := c.Region
	if c.What == "alarm" { // alarms name a place: "region ams", "ams/ams-1" or "global-1"
		region, _, _ = strings.Cut(strings.TrimPrefix(c.Name, "region "), "/")
	}
	if w.app != "" && (c.What != "app" || c.Name != w.app) || w.region != "" && region != w.region {
		return nil
	}
	if w.env.format != formatTable {
		return w.env.json(c)
	}
	mark := " "
	if !c.Good {
		mark = "!"
	}
	_, err := fmt.Fprintf(w.env.out, "%s %s %s\n", time.UnixMilli(c.AtMS).UTC().Format(time.RFC3339), mark, cell.Printable(c.String()))
	return err
}
