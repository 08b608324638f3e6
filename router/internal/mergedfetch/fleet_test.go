package mergedfetch_test

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite/mergedsql"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/lab/plainsqlite"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/coveragetable"
	"github.com/firebreak-dev/firebreak/internal/testkit/sqltest"
	"github.com/firebreak-dev/firebreak/router/internal/mergedfetch"
	"github.com/firebreak-dev/firebreak/router/plan"
)

// testFleet is three regions, each an SQLite file.
type testFleet struct {
	t       testing.TB
	fetcher mergedfetch.Fetcher
	policy  plan.Policy
	runs    map[fleet.App]fleet.Region // what the directory says
	endedAt time.Time                  // when a machine last ended; the directory is as of Unix time 100
	down    fleet.Region               // fails at once
	hung    fleet.Region               // never answers

	mu       sync.Mutex
	regions  map[fleet.Region]*plainsqlite.DB
	asked    []string // the region of each request of the last statement
	requests string   // their SQL
	fetched  int      // their rows, without definitions
}

func newFleet(t testing.TB) *testFleet {
	f := &testFleet{t: t, fetcher: mergedfetch.Fetcher{Engine: mergedsql.New(t.TempDir())}, regions: map[fleet.Region]*plainsqlite.DB{}}
	for _, name := range sqltest.Regions {
		db, err := plainsqlite.Open(filepath.Join(t.TempDir(), "node.db"), plainsqlite.Config{})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = db.Close() })
		f.regions[fleet.Region(name)] = db
		f.exec(name, sqltest.Schema+strings.Join(sqltest.Inserts(name), ";"))
	}
	return f
}

func (f *testFleet) exec(regions, sql string) {
	f.t.Helper()
	for name := range strings.FieldsSeq(regions) {
		if err := f.regions[fleet.Region(name)].Script(sql); err != nil {
			f.t.Fatal(err)
		}
	}
}

func (f *testFleet) ask(ctx context.Context, region fleet.Region, r *mergedfetch.Request, rows *mergedfetch.Rows) mergedfetch.Answer {
	if region == f.hung {
		<-ctx.Done()
	}
	if region == f.hung || region == f.down {
		return mergedfetch.Answer{Part: coverage.Part{Region: region, State: coverage.Unreachable}}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.asked = append(f.asked, string(region))
	f.requests += r.SQL
	if sqltest.Refused(sqltest.Statement{SQL: r.SQL, Args: r.Args}) {
		return mergedfetch.Answer{Part: coverage.Part{Region: region, State: coverage.Refused, Detail: "doubtful"}, Invalid: true}
	}
	_, err := f.regions[region].Stored(r.SQL, func(row []record.Value) error {
		f.fetched += int(min(row[0].Int, 1))
		return rows.Add(row)
	}, r.Args...)
	if err != nil {
		return mergedfetch.Answer{Part: coverage.Part{Region: region, State: coverage.Refused, Detail: err.Error()}, Invalid: true}
	}
	return mergedfetch.Answer{Part: coverage.Part{Region: region, State: coverage.Live}, Rows: rows, Limit: rows.Finish(), NewestEnd: f.endedAt}
}

func (f *testFleet) run(s sqltest.Statement) (out sqltest.Result, in mergedfetch.Input, err error) {
	f.asked = nil
	f.requests = ""
	f.fetched = 0
	sp := f.fetcher.Engine.Spool()
	defer sp.Close()
	in, err = f.fetcher.Fetch(context.Background(), mergedfetch.Query{
		SQL: s.SQL, Args: s.Args, Scope: plan.Plan{Ask: []fleet.Region{"nrt", "ams", "iad"}}, Policy: f.policy,
		Ask: func(ctx context.Context, region fleet.Region, r *mergedfetch.Request) mergedfetch.Answer {
			return f.ask(ctx, region, r, r.NewRows(sp))
		},
		Prune: func(region fleet.Region, app fleet.App) (coverage.Part, bool) {
			return coverage.Part{Region: region, State: coverage.Pruned, AsOf: time.Unix(100, 0)}, f.runs[app] != region
		},
	})
	slices.Sort(f.asked)
	if err != nil || !in.Answered {
		return out, in, err
	}
	if err := coveragetable.Fill(in.Tables, in.Coverage, 0, sp); err != nil {
		return out, in, err
	}
	result, err := f.fetcher.Engine.Run(context.Background(), mergedsql.Statement{SQL: s.SQL, Args: s.Args, Tables: in.Tables}, sp)
	if err != nil {
		return out, in, err
	}
	out.Columns = result.Columns
	err = result.Rows.Each(func(row []record.Value) error {
		out.Rows = append(out.Rows, slices.Clone(row))
		return nil
	})
	return out, in, err
}

// expect compares the rows, the regions that are not live, and the notices of a statement, or its error.
func (f *testFleet) expect(sql, want string) {
	f.t.Helper()
	out, in, err := f.run(sqltest.Statement{SQL: sql})
	got := []string{fmt.Sprint(out.Rows)}
	for _, p := range in.Coverage {
		if p.State != coverage.Live {
			got = append(got, fmt.Sprint(p.Region, " ", p.State))
		}
	}
	if err != nil {
		got = []string{err.Error()}
	}
	if got := strings.Join(append(got, in.Notices...), "; "); got != want {
		f.t.Errorf("%s\n got %s\nwant %s", sql, got, want)
	}
}

// check compares the result of a statement with that of one database.
func (f *testFleet) check(judge *sqltest.Judge, s sqltest.Statement) {
	f.t.Helper()
	got, in, err := f.run(s)
	if err != nil || !coverage.Complete(in.Coverage, 0) {
		f.t.Errorf("%v: %v, %v", s, err, in.Coverage)
	} else if err := judge.Check(s, got); err != nil {
		f.t.Error(err)
	}
}
