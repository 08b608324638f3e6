// Package timeline reads the changes of a fleet from the history of its routers. It goes on with
// another router when one fails, and emits each change once. For one app, it adds the history that the
// regions keep.
package timeline

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/router/monitor/history"
)

// Query says which changes to read, and where they go.
type Query struct {
	App, Region string        // only changes of these; empty for all
	Since       time.Duration // zero for the router's latest changes
	Follow      bool          // go on with new changes until the context ends
	Brief       bool          // leave out a change of a node or region that an alarm repeats

	Emit func(history.Change) error       // gets the changes, the oldest first; required
	Note func(format string, args ...any) // is told of gaps and lost routers; required
}

// Read emits the changes that a query selects.
func Read(ctx context.Context, c *client.Client, q Query) error {
	if q.App != "" {
		if err := fleet.App(q.App).Check(); err != nil {
			return exit.With(exit.Usage, err)
		}
	}
	if q.Region != "" {
		if err := fleet.Region(q.Region).Check(); err != nil {
			return exit.With(exit.Usage, err)
		}
	}
	r := newReader(c, q)
	if q.Follow {
		return r.follow(ctx)
	}
	return c.AskRouter(ctx, func(ctx context.Context, conn *client.Conn) error {
		_, err := r.list(ctx, conn)
		return err
	})
}

// reader remembers what Read has emitted, across routers.
type reader struct {
	Query
	client *client.Client

	from   int64 // Unix milliseconds; older changes are not emitted
	seen   seenChanges
	alarms contactAlarms
	listed bool // a router has answered
	found  bool // a change was emitted

	regions regionChanges
}

func newReader(c *client.Client, q Query) *reader {
	r := &reader{Query: q, client: c}
	if q.Since > 0 {
		r.from = time.Now().Add(-q.Since).UnixMilli()
	}
	r.regions = regionChanges{fromMS: r.from, last: map[[2]string]history.Change{}, failure: map[string]bool{}}
	return r
}

// list emits the changes that a router knows and that were not emitted yet. It
// returns the number of the router's latest change.
func (r *reader) list(ctx context.Context, router routerAPI) (last uint64, err error) {
	ctx, cancel := context.WithTimeout(ctx, r.client.Timeout())
	defer cancel()
	answer, err := r.fetch(ctx, router)
	if err != nil {
		return 0, err
	}
	first := !r.listed
	if first {
		r.noteGaps(answer)
	}
	r.listed = true
	r.seen.newConnection()
	list := slices.DeleteFunc(answer.Changes, func(c history.Change) bool { return c.AtMS < r.from })
	// A router learns of actions late.
	slices.SortStableFunc(list, func(a, b history.Change) int { return cmp.Compare(a.AtMS, b.AtMS) })
	var ofRegions []history.Change
	if r.App != "" {
		ofRegions = r.newRegionChanges(r.askRegions(ctx, router))
	}
	r.found = r.found || len(ofRegions) > 0
	ahead := list
	for _, c := range list {
		for ; len(ofRegions) > 0 && ofRegions[0].AtMS <= c.AtMS; ofRegions = ofRegions[1:] {
			if err := r.Emit(ofRegions[0]); err != nil {
				return 0, err
			}
		}
		for len(ahead) > 0 && ahead[0].AtMS <= c.AtMS+sameEvent.Milliseconds() {
			r.alarms.add(ahead[0])
			ahead = ahead[1:]
		}
		if err := r.emit(c); err != nil {
			return 0, err
		}
	}
	r.markEmitted(time.Now().UnixMilli())
	if first && r.App != "" && !r.found {
		r.noteNothing()
	}
	return answer.Last, r.emitAll(ofRegions)
}

// fetch returns the router's changes since r.from, or its latest ones if that is zero.
func (r *reader) fetch(ctx context.Context, router routerAPI) (all history.Changes, err error) {
	query := url.Values{}
	if r.App != "" {
		query.Set("app", r.App)
	}
	if r.from > 0 {
		query.Set("from", strconv.FormatInt(r.from, 10))
		query.Set("limit", "10000")
	}
	err = router.Get(ctx, "changes?"+query.Encode(), &all)
	for err == nil && r.from > 0 && all.Cut && len(all.Changes) > 0 {
		var older history.Changes
		query.Set("before", strconv.FormatUint(all.Changes[0].Number, 10))
		err = router.Get(ctx, "changes?"+query.Encode(), &older)
		all.Changes, all.Cut = append(older.Changes, all.Changes...), older.Cut
	}
	return all, err
}

// noteGaps says what an answer lacks of the time that was asked for.
func (r *reader) noteGaps(answer history.Changes) {
	switch {
	case answer.Cut:
		r.Note("these are the router's last %d changes; --since 7d shows all", len(answer.Changes))
	case answer.DroppedUntilMS > 0:
		r.Note("the router's history was full: for the busiest regions, changes made until %s were dropped",
			Time(answer.DroppedUntilMS))
	}
	missing := time.Duration(answer.KeptFromMS-r.from) * time.Millisecond
	if r.Since > 0 && missing > 0 && (r.Since != history.Retention || missing > maxClockGap) {
		r.Note("the router's history begins at %s", Time(answer.KeptFromMS))
	}
}

// Time formats the time of a change, given in Unix milliseconds.
func Time(ms int64) string { return time.UnixMilli(ms).UTC().Format(time.RFC3339) }

// follow emits changes until ctx ends. If no router answers at first, that is
// an error. Later, follow retries.
func (r *reader) follow(ctx context.Context) error {
	return client.Stream{
		Follow: r.followRouter,
		Retry:  client.NoAnswer,
		Lost:   func(err error) { r.Note("lost the connection to the router, trying again: %v", err) },
	}.Run(ctx)
}

// followRouter emits the changes of one router until it fails.
func (r *reader) followRouter(ctx context.Context) (answered bool, err error) {
	err = r.client.StayWithRouter(ctx, func(ctx context.Context, conn *client.Conn) error {
		last, err := r.list(ctx, conn)
		if err != nil {
			return err
		}
		answered = true
		return r.followAfter(ctx, conn, last)
	})
	return answered, err
}

// followAfter emits a router's changes with a number above last, and the new ones of an app's regions.
func (r *reader) followAfter(ctx context.Context, conn *client.Conn, last uint64) error {
	var emitting sync.Mutex // the two sources take turns with the reader
	sources, ctx := errgroup.WithContext(ctx)
	path := fmt.Sprintf("changes/watch?since=%d", last)
	if r.App != "" {
		path += "&app=" + url.QueryEscape(r.App)
		sources.Go(func() error { return r.pollRegions(ctx, conn, &emitting) })
	}
	sources.Go(func() error {
		return conn.Follow(ctx, path, func(line json.RawMessage) error {
			var answer struct{ Change history.Change }
			if err := json.Unmarshal(line, &answer); err != nil {
				return err
			}
			emitting.Lock()
			defer emitting.Unlock()
			r.alarms.add(answer.Change)
			return r.emit(answer.Change)
		})
	})
	return sources.Wait()
}

// markEmitted records that all changes up to ms were emitted. Another router
// may report the same period with slightly earlier times, so the limit is a
// little lower.
func (r *reader) markEmitted(ms int64) { r.from = max(r.from, ms-maxClockGap.Milliseconds()) }

// emit passes a change on, unless it was passed on already or the query excludes it.
func (r *reader) emit(c history.Change) error {
	r.markEmitted(c.AtMS)
	c, ok := r.seen.unseen(c)
	if !ok {
		return nil
	}
	if i := slices.Index(c.Apps, r.App); i >= 0 {
		c = c.Each()[i]
	}
	if r.App != "" && !c.IsOf(r.App) || r.Region != "" && !concerns(c, r.Region) {
		return nil
	}
	if r.Brief && r.alarms.cover(c) {
		return nil
	}
	r.found = true
	return r.Emit(c)
}

// concerns reports whether a change concerns a region. A router's start concerns all, because
// it marks a gap.
func concerns(c history.Change, region string) bool {
	inRegion := func(place string) bool { return history.RegionOf(place) == region }
	if c.Region == region || c.What == "router" {
		return true
	}
	return c.IsProblem() && (inRegion(c.Name) || slices.ContainsFunc(c.Where, inRegion))
}

// routerAPI reads the JSON API of a router.
type routerAPI interface {
	Get(ctx context.Context, path string, v any) error
}
