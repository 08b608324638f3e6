package mergedfetch

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite/mergedsql"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/sqladvice"
)

// maxChanges limits how often a region's definitions may change during one statement.
const maxChanges = 4

// statement is the state of one fetch. It belongs to the goroutine of Fetch.
type statement struct {
	Query
	fetcher *Fetcher
	names   []string
	regions []*region // sorted by name

	// The plan. If the statement does not fit the united tables, there is only invalid.
	united  []mergedsql.Table
	tables  []mergedsql.Table // the same, but only the columns that a scan reads are stored
	scans   []mergedsql.Scan
	invalid error

	newestEnd time.Time // of all answers
	replies   chan reply
	asking    sync.WaitGroup
}

// region is the state of one region in a fetch.
type region struct {
	name    fleet.Region
	outside *coverage.Part // set if the query's scope rules the region out
	tables  definitions
	changes int

	scans   []mergedsql.Scan // those that need the region's rows
	skipped *coverage.Part   // why another scan that concerns the region does not need them
	request *Request         // nil if the region is not needed
	cancel  func()           // ends the request; nil once its answer has come
	answer  Answer
}

type reply struct {
	region  *region
	request *Request
	answer  Answer
}

func newStatement(f *Fetcher, q Query) *statement {
	s := &statement{Query: q, fetcher: f, names: mentioned(q.SQL), replies: make(chan reply)}
	for _, name := range q.Scope.Ask {
		s.regions = append(s.regions, &region{name: name})
	}
	for _, part := range q.Scope.NotAsked {
		s.regions = append(s.regions, &region{name: part.Region, outside: &part})
	}
	slices.SortFunc(s.regions, func(a, b *region) int { return cmp.Compare(a.name, b.name) })
	for _, r := range s.regions {
		r.tables = f.cache.get(r.name, s.names)
	}
	return s
}

// fetch returns once each region has the answer to the request that the plan needs of it.
func (s *statement) fetch(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	over := make(chan struct{})
	defer s.asking.Wait()
	defer close(over)
	defer cancel()
	if err := s.plan(ctx); err != nil {
		return err
	}
	for s.update(ctx, over); s.waiting(); {
		reply := <-s.replies
		if reply.request != reply.region.request {
			continue
		}
		if reply.answer.Limit != nil {
			return reply.answer.Limit
		}
		ended := reply.answer.NewestEnd.After(s.newestEnd)
		if ended {
			s.newestEnd = reply.answer.NewestEnd
		}
		if s.receive(reply.region, reply.answer) || ended {
			if !slices.EqualFunc(s.united, s.unite(), sameTable) {
				if err := s.plan(ctx); err != nil {
					return err
				}
			}
			s.update(ctx, over)
		}
		if s.enough() {
			s.stopWaiting()
		}
	}
	return nil
}

// plan finds the scans. It returns only errors that no other definition can cure.
func (s *statement) plan(ctx context.Context) error {
	s.united = s.unite()
	s.tables = nil
	s.scans, s.invalid = s.fetcher.Engine.Scans(ctx, mergedsql.Statement{SQL: s.SQL, Args: s.Args, Tables: s.united})
	if s.invalid == nil {
		s.invalid = s.review()
	}
	if s.invalid != nil {
		s.scans = nil
		if mayDependOnTables(s.invalid) {
			return nil
		}
		return s.invalid
	}
	for i, t := range s.united {
		t.Columns = slices.Clone(t.Columns)
		for j := range t.Columns {
			reads := func(scan mergedsql.Scan) bool { return scan.Table == i && slices.Contains(scan.Columns, j) }
			if !isRegion(t, j) && !slices.ContainsFunc(s.scans, reads) {
				t.Columns[j].Source = mergedsql.Absent
			}
		}
		s.tables = append(s.tables, t)
	}
	if !s.onlyCoverage() { // the other tables alone decide which regions are asked
		s.scans = slices.DeleteFunc(s.scans, s.readsCoverage)
	}
	return nil
}

// review refuses what a node would refuse.
func (s *statement) review() error {
	tables := map[string][]dbfile.Column{}
	for _, t := range s.united {
		for _, c := range t.Columns {
			tables[t.Name] = append(tables[t.Name], dbfile.Column{Name: schema.Lower(c.Name), Type: c.Type, Default: c.Default})
		}
	}
	if check := sqladvice.Review(s.SQL, tables); check != nil {
		return check(s.Args)
	}
	return nil
}

// mayDependOnTables reads the message, because SQLite has one code for all errors in a statement.
func mayDependOnTables(err error) bool {
	_, limit := errors.AsType[*mergedsql.LimitError](err)
	return !limit && slices.ContainsFunc([]string{"no such table", "column", "out of range", sqladvice.Refusal}, func(part string) bool {
		return strings.Contains(err.Error(), part)
	})
}

// update starts each request that differs from the region's last one. A region that has failed is
// not asked again.
func (s *statement) update(ctx context.Context, over <-chan struct{}) {
	for _, r := range s.regions {
		request := s.requestFor(r)
		failed := r.request != nil && r.cancel == nil && r.answer.Rows == nil
		if request.equal(r.request) || request != nil && failed {
			continue
		}
		r.stop()
		r.request = request
		r.answer = Answer{}
		if request == nil {
			continue
		}
		ctx, cancel := context.WithCancel(ctx)
		r.cancel = cancel
		s.asking.Go(func() {
			select {
			case s.replies <- reply{r, request, s.Ask(ctx, r.name, request)}:
			case <-over:
			}
		})
	}
}

// requestFor sets the scans of a region, and returns the request that the plan needs of it, or nil.
func (s *statement) requestFor(r *region) *Request {
	r.scans = nil
	r.skipped = nil
	if s.invalid != nil {
		if r.outside != nil && r.outside.State != coverage.Pruned {
			r.skipped = r.outside
			return nil
		}
		return newRequest(s.names, nil, nil, nil)
	}
	var apps []fleet.App
	for _, scan := range s.scans {
		t := s.tables[scan.Table]
		if !concerns(t, scan, r.name) {
			continue
		}
		running := runningApps(t, scan)
		apps = append(apps, running...)
		if part := cmp.Or(r.outside, s.prune(r.name, running)); part != nil {
			r.skipped = part
		} else {
			r.scans = append(r.scans, scan)
		}
	}
	if len(r.scans) == 0 {
		return nil
	}
	request := newRequest(s.names, s.tables, r.scans, r.tables)
	if len(slices.Compact(apps)) == 1 && apps[0].Check() == nil {
		request.App = apps[0]
	}
	return request
}

// prune returns the coverage of a region that runs none of the apps, or nil. A machine that has ended
// since the region last reported may have moved there.
func (s *statement) prune(region fleet.Region, apps []fleet.App) (oldest *coverage.Part) {
	for _, app := range apps {
		part, pruned := s.Prune(region, app)
		if !pruned || part.AsOf.Before(s.newestEnd) {
			return nil
		}
		if oldest == nil || part.AsOf.Before(oldest.AsOf) {
			oldest = &part
		}
	}
	return oldest
}

// receive records an answer, and reports whether it has changed the region's definitions.
func (s *statement) receive(r *region, a Answer) (changed bool) {
	r.stop()
	r.answer = a
	var tables definitions
	switch {
	case a.Rows != nil:
		tables = a.Rows.definitions
		s.fetcher.cache.put(r.name, s.names, tables)
	case !a.Invalid || len(r.request.tables) == 0:
		return false
	}
	if tables.equal(r.tables) {
		return false
	}
	r.changes++
	switch {
	case r.changes > maxChanges && a.Rows != nil:
		r.answer = Answer{Part: coverage.Part{Region: r.name, State: coverage.Refused, Detail: "its tables keep changing: try again"}}
		return false
	case a.Rows != nil:
	case r.changes >= maxChanges:
		return false
	default: // a table or column may have been dropped, so begin again with the definitions
		r.request = nil
	}
	r.tables = tables
	return true
}

func (s *statement) waiting() bool {
	return slices.ContainsFunc(s.regions, func(r *region) bool { return r.cancel != nil })
}

// enough reports whether the answers so far satisfy the policy.
func (s *statement) enough() bool {
	var parts []coverage.Part
	for _, r := range s.regions {
		if r.request != nil && r.cancel == nil {
			parts = append(parts, r.answer.Part)
		} else if r.request == nil && r.skipped != nil {
			parts = append(parts, *r.skipped)
		}
	}
	answered := slices.ContainsFunc(s.regions, func(r *region) bool { return r.answer.Rows != nil })
	return s.invalid == nil && answered && s.Policy.Enough(parts)
}

func (s *statement) stopWaiting() {
	for _, r := range s.regions {
		if r.cancel != nil {
			r.stop()
			r.answer.Part = coverage.Part{Region: r.name, State: coverage.Timeout, Detail: "the router stopped waiting for its answer"}
		}
	}
}

func (r *region) stop() {
	if r.cancel != nil {
		r.cancel()
		r.cancel = nil
	}
}
