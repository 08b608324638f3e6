package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/cmdflag"
	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/backoff"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/printable"
	"github.com/firebreak-dev/firebreak/router/history"
)

// events prints the changes that routers report. It continues with another
// router when one fails.
type events struct {
	env         *env
	app, region string        // print only changes of these; empty for all
	since       time.Duration // zero for the router's latest changes
	from        int64         // Unix milliseconds; older changes are not printed
	seen        seenChanges
	troubles    contactTroubles
	listed      bool // a router has answered
}

func (e *env) eventsCommand() *cobra.Command {
	w := events{env: e}
	follow := false
	c := e.withTargetFlags(&cobra.Command{
		Use:   "events",
		Short: "Show recent changes of the fleet, or follow new ones",
		Long: `Show recent changes, the newest last: troubles and their ends, what operators did,
apps that appeared in a region or left it, regions, and nodes. "!" marks problems.

A router keeps a week of changes, also over its restarts. Without --since you get the
last 1,000. If ten or more apps move at the same time, they count as one change.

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
			ctx, cancel := context.WithTimeout(c.Context(), e.client.Timeout())
			defer cancel()
			return e.withRouterView(ctx, func(ctx context.Context, v *client.Conn) error {
				_, err := w.list(ctx, v)
				return err
			})
		},
	}, aRouter)
	f := c.Flags()
	f.StringVar(&w.app, "app", "", "only changes of this app")
	f.StringVar(&w.region, "region", "", "only changes of this region, and of its nodes")
	cmdflag.Positive(f, &w.since, "since", 0, "only changes of the last 10m, 24h, 7d, … (default the last 1,000 changes)")
	f.BoolVarP(&follow, "follow", "f", false, "continue with new changes")
	return c
}

// list prints the changes that a router knows and that were not printed yet. It
// returns the number of the router's latest change.
func (w *events) list(ctx context.Context, v routerAPI) (last uint64, err error) {
	ctx, cancel := context.WithTimeout(ctx, w.env.client.Timeout())
	defer cancel()
	told, err := w.fetch(ctx, v)
	if err != nil {
		return 0, err
	}
	if !w.listed {
		w.noteGaps(told)
	}
	w.listed = true
	w.seen.newConnection()
	last = told.Last
	for _, c := range told.Changes {
		last = max(last, c.Number) // the previous release sends no Last
	}
	list := slices.DeleteFunc(told.Changes, func(c history.Change) bool { return c.AtMS < w.from })
	slices.SortStableFunc(list, func(a, b history.Change) int { return cmp.Compare(a.AtMS, b.AtMS) }) // a router learns of actions late
	ahead := list
	for _, c := range list {
		for len(ahead) > 0 && ahead[0].AtMS <= c.AtMS+sameEvent.Milliseconds() {
			w.troubles.add(ahead[0])
			ahead = ahead[1:]
		}
		if err := w.print(c); err != nil {
			return 0, err
		}
	}
	w.markPrinted(time.Now().UnixMilli())
	return last, nil
}

// fetch returns the router's changes since w.from, or its latest ones if that is zero.
func (w *events) fetch(ctx context.Context, v routerAPI) (all history.Changes, err error) {
	query := url.Values{}
	if w.app != "" {
		query.Set("app", w.app)
	}
	if w.from > 0 {
		query.Set("from", strconv.FormatInt(w.from, 10))
		query.Set("limit", "10000")
	}
	err = v.Get(ctx, "changes?"+query.Encode(), &all)
	for err == nil && w.from > 0 && all.Cut && len(all.Changes) > 0 {
		var older history.Changes
		query.Set("before", strconv.FormatUint(all.Changes[0].Number, 10))
		err = v.Get(ctx, "changes?"+query.Encode(), &older)
		all.Changes, all.Cut = append(older.Changes, all.Changes...), older.Cut
	}
	return all, err
}

// noteGaps says on stderr what an answer lacks of the time that was asked for.
func (w *events) noteGaps(told history.Changes) {
	switch {
	case told.Cut:
		w.env.note("these are the router's last %d changes; --since 7d shows all", len(told.Changes))
	case told.DroppedUntilMS > 0:
		w.env.note("the router's history was full: it has dropped changes of the busiest regions up to %s", eventTime(told.DroppedUntilMS))
	}
	if w.since > 0 && told.KeptFromMS > w.from && (w.since != history.Retention || told.KeptFromMS-w.from > maxClockGap.Milliseconds()) {
		w.env.note("the router's history begins at %s", eventTime(told.KeptFromMS))
	}
}

func eventTime(ms int64) string { return time.UnixMilli(ms).UTC().Format(time.RFC3339) }

// follow prints changes until ctx ends. If no router answers at first, that is
// an error. Later, follow retries.
func (w *events) follow(ctx context.Context) error {
	retry := backoff.New(backoff.Config{Base: 100 * time.Millisecond, Max: 5 * time.Second}, rand.Uint64())
	connected := false
	for {
		err := w.env.withRouterView(ctx, func(ctx context.Context, v *client.Conn) error {
			last, err := w.list(ctx, v)
			if err != nil {
				return err
			}
			connected = true
			retry.Reset()
			return v.Follow(ctx, fmt.Sprintf("changes/watch?since=%d", last), func(line json.RawMessage) error {
				var told struct{ Change history.Change }
				if err := json.Unmarshal(line, &told); err != nil {
					return err
				}
				w.troubles.add(told.Change)
				return w.print(told.Change)
			})
		})
		switch {
		case ctx.Err() != nil:
			return nil
		case !connected || !client.NoAnswer(err):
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
	if w.app != "" && (c.What != "app" || c.Name != w.app) || w.region != "" && !concerns(c, w.region) {
		return nil
	}
	if w.env.format != formatTable {
		return w.env.json(c)
	}
	if w.troubles.cover(c) {
		return nil
	}
	mark := " "
	if !c.Good {
		mark = "!"
	}
	_, err := fmt.Fprintf(w.env.out, "%s %s %s\n", eventTime(c.AtMS), mark, printable.Text(c.String()))
	return err
}

// concerns reports whether a change concerns a region. A router's start concerns all, because
// it marks a gap.
func concerns(c history.Change, region string) bool {
	inRegion := func(place string) bool { return history.RegionOf(place) == region }
	return c.Region == region || c.What == "router" || c.What == "alarm" && (inRegion(c.Name) || slices.ContainsFunc(c.Where, inRegion))
}

// routerAPI reads the JSON API of a router.
type routerAPI interface {
	Get(ctx context.Context, path string, v any) error
}
