package global

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/time/rate"

	"github.com/firebreak-dev/firebreak/global/directory"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	"github.com/firebreak-dev/firebreak/internal/serve/watchdog"
)

// These limits apply to each region separately.
const (
	submissionQueue = 8         // reports that may wait for the shard; if the queue is full, the region's sessions wait
	maxSessions     = 16        // open report sessions
	budgetRate      = 256 << 10 // bytes of reports per second
	budgetBurst     = 4 << 20   // a full report of the largest region
	shardTick       = 250 * time.Millisecond
)

// shard has the directory and the database of one region at this node. Shards share no
// state.
type shard struct {
	// Set when the shard is opened, then constant.
	*shardStore
	region      fleet.Region
	submissions chan submission
	budget      *rate.Limiter
	now         func() instant.Instant
	loop        *watchdog.Loop
	reporters   signalSet     // signalled when the directory changes
	routers     *signalSet    // likewise; it is shards.changed
	stopped     chan struct{} // closed when run returns
	gateways    gatewaySet
	conflicts   conflicts

	mu     sync.Mutex // guards the fields below
	core   *directory.Core
	failed error // why the shard has ended; nil while it works
}

// submission is a report that waits to be judged.
type submission struct {
	reporter fleet.Worker
	presence []appreport.Record
	region   *appreport.Region
	empties  bool           // an operator's removal, not a report
	outcome  chan<- outcome // capacity 1
}

var errShardEnded = errors.New("this global node's database for the region has failed")

type outcome struct {
	verdict directory.Verdict
	delayed time.Duration // how long the write waited because of the shard's write budget
	err     error
}

func newShard(region fleet.Region, l *shardStore, core *directory.Core, now func() instant.Instant, loop *watchdog.Loop) *shard {
	n := &shard{
		shardStore: l, region: region, core: core, now: now, loop: loop,
		submissions: make(chan submission, submissionQueue),
		budget:      rate.NewLimiter(budgetRate, budgetBurst), stopped: make(chan struct{}),
	}
	l.onRow, l.onBatch = n.updateDirectory, n.wakeReaders
	return n
}

// failedShard returns a shard for a region that this node cannot serve. It only shows
// that the region exists.
func failedShard(region fleet.Region, core *directory.Core, err error) *shard {
	l := &shard{
		shardStore: &shardStore{shard: string(region), loaded: make(chan struct{})}, region: region, core: core,
		stopped: make(chan struct{}), failed: err,
	}
	close(l.stopped)
	return l
}

// ready waits until the shard has loaded its database. It returns an error if the shard
// has failed.
func (s *shard) ready(ctx context.Context) error {
	select {
	case <-s.loaded:
		return nil
	case <-s.stopped:
		return errShardEnded
	case <-ctx.Done():
		return ctx.Err()
	}
}

// run serves the shard until ctx ends or the shard fails. It stores the failure in
// s.failed.
func (s *shard) run(ctx context.Context) {
	defer close(s.stopped)
	defer s.loop.Rest() // a failed shard raises an alarm; the watchdog must not expect progress
	group, inner := errgroup.WithContext(ctx)
	group.Go(func() error { return s.shardStore.run(inner) })
	group.Go(func() error { return s.judgeSubmissions(inner) })
	err := group.Wait()
	if ctx.Err() != nil || err == nil {
		return
	}
	s.log.Error("the database of a region has failed", "region", string(s.region), "err", err)
	s.mu.Lock()
	s.failed = err
	s.mu.Unlock()
	s.wakeReaders()
}

func (s *shard) isRemoved() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.core.Removed()
}

// failure returns why the shard has ended, or nil.
func (s *shard) failure() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.failed
}

// wakeReaders tells the region's sessions and the routers' watches that the directory has changed.
func (s *shard) wakeReaders() {
	s.reporters.sendAll()
	s.routers.sendAll()
}

// withDirectory calls fn with the region's directory, holding s.mu. fn must not block.
func (s *shard) withDirectory(fn func(*directory.Core)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	fn(s.core)
}

// updateDirectory applies a stored row to the directory.
func (s *shard) updateDirectory(table string, row store.Row, rank record.Rank) error {
	switch table {
	case tablePresence:
		r, err := presenceOf(row)
		if err != nil {
			return err
		}
		s.withDirectory(func(c *directory.Core) { c.Put(r, string(rank)) })
	case tableRegions:
		r, err := regionOf(row)
		if err != nil {
			return err
		}
		s.withDirectory(func(c *directory.Core) { c.PutRegion(r, string(rank)) })
	case tableDrains, tableReleases:
		o, err := overrideOf(row)
		if err != nil {
			return err
		}
		kind := directory.Release
		if table == tableDrains {
			kind = directory.Drain
		}
		s.withDirectory(func(c *directory.Core) { c.PutOverride(kind, o) })
	}
	return nil
}

// submit queues a report and waits until it was judged and stored.
func (s *shard) submit(ctx context.Context, o submission) outcome {
	done := make(chan outcome, 1)
	o.outcome = done
	select {
	case s.submissions <- o:
	case <-s.stopped:
		return outcome{err: errShardEnded}
	case <-ctx.Done():
		return outcome{err: ctx.Err()}
	}
	select {
	case a := <-done:
		return a
	case <-s.stopped:
		return outcome{err: errShardEnded}
	case <-ctx.Done():
		return outcome{err: ctx.Err()}
	}
}

// judgeSubmissions judges reports one after the other, so that the brake counts each
// withdrawal before the next is judged.
func (s *shard) judgeSubmissions(ctx context.Context) error {
	ticker := time.NewTicker(shardTick)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case o := <-s.submissions:
			o.outcome <- s.judgeAndStore(ctx, o)
		case <-ticker.C:
			var changed bool
			s.withDirectory(func(c *directory.Core) {
				before := c.ConfirmedVersion()
				c.Tick(s.now())
				changed = c.ConfirmedVersion() != before
			})
			if changed {
				s.wakeReaders()
			}
		}
		s.loop.Mark()
	}
}

// judgeAndStore judges a report and stores the accepted records.
func (s *shard) judgeAndStore(ctx context.Context, o submission) outcome {
	var v directory.Verdict
	s.withDirectory(func(c *directory.Core) {
		switch {
		case o.empties:
			v = c.Empty(s.now())
		case o.region != nil:
			v = c.JudgeRegion(s.now(), o.reporter, *o.region)
		default:
			v = c.Judge(s.now(), o.reporter, o.presence)
		}
	})
	defer s.wakeReaders()
	if len(v.Write)+len(v.MarkBraked) == 0 && v.Region == nil {
		return outcome{verdict: v}
	}
	var rows map[string][]store.Row
	commit, err := s.store.Update(ctx, func(tx store.Tx) (err error) {
		rows, err = s.writeVerdict(tx, &v)
		return err
	})
	if err != nil {
		return outcome{verdict: v, err: fmt.Errorf("store report of region %s: %w", s.region, err)}
	}
	if commit.Point == (record.Position{}) {
		return outcome{verdict: v, delayed: commit.Delayed} // the store had these records already; the feed will apply them
	}
	for _, table := range []string{tablePresence, tableRegions} {
		for _, row := range rows[table] {
			s.applyRow(table, row, commit.Point)
		}
	}
	return outcome{verdict: v, delayed: commit.Delayed}
}

// writeVerdict stores the accepted records. If the store has meanwhile received a
// record with a higher rank that the directory does not show yet, the report is refused
// as lost.
func (s *shard) writeVerdict(tx store.Tx, v *directory.Verdict) (map[string][]store.Row, error) {
	out := map[string][]store.Row{}
	for _, list := range []*[]appreport.Record{&v.Write, &v.MarkBraked} {
		kept := (*list)[:0:0]
		for _, r := range *list {
			row := presenceRow(r)
			if lost, err := outranked(tx, tablePresence, r.Rank, row[:2]); err != nil {
				return nil, err
			} else if lost != nil {
				v.Refused = append(v.Refused, directory.Refusal{App: r.App, Code: directory.Lost, WinningStamp: lost.Timestamp, Reason: "superseded by a report that another global node received"})
				continue
			}
			if err := tx.Put(tablePresence, row); err != nil {
				return nil, err
			}
			kept, out[tablePresence] = append(kept, r), append(out[tablePresence], row)
		}
		*list = kept
	}
	if v.Region == nil {
		return out, nil
	}
	row, err := regionRow(*v.Region)
	if err != nil {
		return nil, err
	}
	if lost, err := outranked(tx, tableRegions, v.Region.Rank, row[:1]); err != nil {
		return nil, err
	} else if lost != nil {
		v.Region = nil
		v.Refused = append(v.Refused, directory.Refusal{Code: directory.Lost, WinningStamp: lost.Timestamp, Reason: "superseded by a report that another global node received"})
		return out, nil
	}
	out[tableRegions] = []store.Row{row}
	return out, tx.Put(tableRegions, row)
}

// outranked returns the rank of the stored row if it is at least `rank`; nil otherwise.
func outranked(tx store.Tx, table string, rank appreport.Rank, key store.Row) (*appreport.Rank, error) {
	row, ok, err := tx.Get(table, key...)
	if err != nil || !ok || len(row) < 8 {
		return nil, err
	}
	if have := rankOf(row[4:]); rank.Compare(have) <= 0 {
		return &have, nil
	}
	return nil, nil
}
