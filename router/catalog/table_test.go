package catalog

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"sync"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/seeded"
	"github.com/firebreak-dev/firebreak/router/catalog/core"
)

// After any sequence of added, changed and removed apps, the table has the same content as
// a map.
func TestTableIsAMap(t *testing.T) {
	if testing.Short() {
		t.Skip("makes 60,000 changes, in one goroutine")
	}
	for seed := range seeded.Range(t, 20) {
		r := rand.New(rand.NewPCG(seed, 0))
		table, want := newTable(), make(map[string]*core.App)
		names := 1 + r.IntN(1000)
		for range 3000 {
			apps := make(map[string]*core.App)
			for range r.IntN(4) {
				name := fmt.Sprint("app-", r.IntN(names))
				if r.IntN(3) == 0 {
					apps[name] = nil
					delete(want, name)
				} else {
					apps[name] = &core.App{Complete: r.IntN(2) == 0, Endpoints: make([]Endpoint, r.IntN(3))}
					want[name] = apps[name]
				}
			}
			table.replace(apps, nil)
		}
		for i := range names {
			name := fmt.Sprint("app-", i)
			got, app := table.get(name), want[name]
			if (got != nil) != (app != nil) || app != nil && (got.complete != app.Complete || len(got.endpoints) != len(app.Endpoints)) {
				t.Fatalf("seed %d: %s: %+v, want %+v", seed, name, got, app)
			}
		}
		if table.len() != len(want) {
			t.Errorf("seed %d: %d apps, want %d", seed, table.len(), len(want))
		}
	}
}

// The table's memory depends on the current number of apps, not on earlier ones.
func TestTableForgetsAppsThatAreGone(t *testing.T) {
	if testing.Short() {
		t.Skip("adds 100,000 apps, in one goroutine")
	}
	table := newTable()
	for i := range 100_000 {
		table.replace(map[string]*core.App{fmt.Sprint(i): {}}, nil)
		table.replace(map[string]*core.App{fmt.Sprint(i - 10): nil}, nil)
	}
	if n := len(*table.pages.Load()); n != minPages {
		t.Errorf("%d pages for %d apps", n, table.len())
	}
}

// A reader always finds an app that stays while other apps are added and removed.
func TestLookupsWhileTheTableGrows(t *testing.T) {
	table := newTable()
	table.replace(map[string]*core.App{"stays": {Complete: true}}, nil)
	done := make(chan struct{})
	var readers sync.WaitGroup
	for range 2 {
		readers.Go(func() {
			for {
				select {
				case <-done:
					return
				default:
				}
				if e := table.get("stays"); e == nil || !e.complete {
					t.Error("it was gone")
					return
				}
				if e := table.get("none"); e != nil {
					t.Error("there is one")
					return
				}
			}
		})
	}
	for i := range 20_000 {
		table.replace(map[string]*core.App{fmt.Sprint(i): {}, "stays": {Complete: true}, fmt.Sprint(i - 100): nil}, nil)
	}
	close(done)
	readers.Wait()
}

// The order of a map is random, so the test has several rounds.
func TestTheListIsWholeOnlyAfterItsApps(t *testing.T) {
	apps := map[string]*core.App{AllApps: {Whole: true}}
	for i := range 5000 {
		apps[fmt.Sprint(i)] = &core.App{}
	}
	for range 20 {
		table := newTable()
		var writer sync.WaitGroup
		writer.Go(func() { table.replace(apps, nil) })
		for table.get(AllApps) == nil {
			runtime.Gosched()
		}
		listed := len(table.names())
		writer.Wait()
		if listed != len(apps) {
			t.Fatalf("a whole list has %d of %d names", listed, len(apps))
		}
	}
}
