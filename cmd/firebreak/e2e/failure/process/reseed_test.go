//go:build integration

package process

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

// again waits until nodes have ended to begin anew, and starts them as a supervisor
// does.
func (f *fleet) again(prefix string) {
	f.t.Helper()
	f.each(prefix, func(p *process) {
		if code := p.Process(p.role).Wait(10 * time.Minute); code != 75 {
			f.t.Errorf("%s: exit code %d, want 75", p.Name, code)
		}
		p.start()
	})
}

// notes reads a table of users at a node.
func (f *fleet) notes(worker string) string {
	r := f.run(append([]string{"sql", "SELECT group_concat(id || '=' || v, ' ') FROM (SELECT * FROM notes ORDER BY id)", "--node", f.workers[worker], "-o", "json"}, f.as("ops")...)...)
	return r.Out + r.Err
}

// allNotesHave returns a check that the table has a text at each node of iad.
func (f *fleet) allNotesHave(text string) func() error {
	return func() error {
		for _, w := range []string{"iad/w1", "iad/w2", "iad/w3"} {
			if got := f.notes(w); !strings.Contains(got, text) {
				return fmt.Errorf("%s: %s", w, got)
			}
		}
		return nil
	}
}

// onlyAlarm returns a check that status has one line, of a cause and with a text. With an empty
// cause it must have none.
func (f *fleet) onlyAlarm(cause, text string) func() error {
	return func() error {
		var status struct {
			Attention []struct{ Cause, Title, What string }
		}
		r := f.run(append([]string{"status", "-o", "json", "--router", f.routers[0]}, f.as("ops")...)...)
		if err := json.Unmarshal([]byte(r.Out), &status); err != nil {
			return fmt.Errorf("%w: %v", err, r)
		}
		all := status.Attention
		if cause == "" && r.Code == 0 || len(all) == 1 && all[0].Cause == cause && strings.Contains(all[0].What, text) {
			return nil
		}
		return fmt.Errorf("status has %+v", all)
	}
}

// awaitCheckpoint waits until the node that the flags name has copied all that it wrote before a moment.
func (f *fleet) awaitCheckpoint(flags []string, moment time.Time) {
	f.t.Helper()
	f.step("all is copied", func() error {
		var s struct {
			Nodes []struct {
				Checkpoints struct {
					Complete int64 `json:"complete_unix_ms"`
				}
			}
		}
		r := f.run(append([]string{"status", "-o", "json"}, flags...)...)
		if json.Unmarshal([]byte(r.Out), &s) != nil || len(s.Nodes) == 0 || s.Nodes[0].Checkpoints.Complete <= moment.UnixMilli() {
			return fmt.Errorf("%v", r)
		}
		return nil
	})
}

// Bad data has spread in a region. It goes on from a copy of before: what workers
// started since comes back from them, an edge misses nothing meanwhile, and nobody
// else notices. A machine that has ended since does not return, with or without a daemon: see shop.
// Then it goes back again.
func TestARegionGoesOnFromACopy(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	copies, ofGlobal := f.path("copies"), f.path("copies-of-global")
	f.more = fmt.Sprintf("[checkpoint]\ndir = %q\n", ofGlobal)
	f.startGlobals(1)
	f.more = ""
	f.startRegion("ams", 1)
	f.more = fmt.Sprintf("[checkpoint]\ndir = %q\n", copies)
	f.sockets = true
	f.startRegion("iad", 3)
	f.startRouters(1)
	schema := f.path("schema")
	if err := os.Mkdir(schema, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(schema+"/a.sql", []byte("CREATE TABLE notes (id TEXT NOT NULL PRIMARY KEY, v TEXT);"), 0o600); err != nil {
		t.Fatal(err)
	}
	at := f.at("iad/w1")
	global := append([]string{"--node", f.globals[0], "-o", "json"}, f.as("ops")...)
	f.mustAt("iad/w1", "schema", "apply", schema)
	f.publish("iad/w1", "web", "m1")
	f.publish("iad/w2", "web", "m2")
	f.publish("iad/w3", "web", "m3")
	f.publish("ams/w1", "far", "m4")
	f.must(append([]string{"exec", "INSERT INTO notes VALUES ('a', 'good')"}, at...)...)
	f.startCatalog("web", "far", "shop")
	f.step("all is found", f.complete)
	shop := f.openShop()
	atHome := f.newCatalog("iad", "shop")

	f.awaitCheckpoint(at, time.Now()) // a restore takes the last checkpoint before its moment
	moment := time.Now()
	f.awaitCheckpoint(at, moment)
	f.publish("iad/w2", "web", "m5")
	f.must(append([]string{"exec", "UPDATE notes SET v = 'bad'"}, at...)...)
	f.must(append([]string{"exec", "INSERT INTO notes VALUES ('b', 'late')"}, at...)...)
	shop.shrink(f.edge, atHome)
	f.step("the edge has the new machine", f.edgeServes)
	stopJudge := judgeShop(t, f.edge, atHome)
	others := f.status("--node", f.workers["ams/w1"])

	// From here on the edge may miss no endpoint.
	ctx, enough := context.WithCancel(t.Context())
	var looking sync.WaitGroup
	looking.Go(func() {
		for backoff.Wait(ctx, 5*time.Millisecond) == nil {
			if err := f.edgeServes(); err != nil {
				t.Errorf("during the reseed: %v", err)
				return
			}
		}
	})
	defer looking.Wait()
	defer enough()

	var plan struct {
		Generation string
		Nodes      []string
		Moment     string
		Changes    []struct {
			Table      string
			Lost, Back int
			Keys       []string
		}
	}
	from := []string{"region", "reseed", "iad", "--from", copies, "--of", "w1", "--at", moment.UTC().Format(time.RFC3339Nano)}
	if err := json.Unmarshal([]byte(f.must(append(slices.Clone(from), global...)...)), &plan); err != nil {
		t.Fatal(err)
	}
	if len(plan.Nodes) != 3 || len(plan.Changes) != 1 || plan.Changes[0].Lost != 2 || plan.Changes[0].Back != 1 || !slices.Contains(plan.Changes[0].Keys, "'b'") {
		t.Errorf("the plan: %+v", plan)
	}
	if got := f.notes("iad/w1"); !strings.Contains(got, "a=bad b=late") {
		t.Errorf("the plan has changed something: %s", got)
	}
	if r := f.run(append([]string{"region", "reseed", "iad", "--from", copies, "--of", "w9"}, global...)...); r.Code == 0 || !strings.Contains(r.Err, "no checkpoints of node") {
		t.Errorf("a copy that is not there: %v", r)
	}

	if r := f.run(append([]string{"region", "reseed", "iad", "--from", ofGlobal, "--of", "g1"}, global...)...); r.Code == 0 || !strings.Contains(r.Err, "the checkpoint belongs to fleet acme, global") {
		t.Errorf("a copy of somebody else: %v", r)
	}

	// One node misses it, and comes back as it was.
	f.each("iad-w3", (*process).KillAll)
	begin := append(append(slices.Clone(from), "--generation", plan.Generation), global...)
	if r := f.run(begin...); r.Code != 4 || !strings.Contains(r.Err, "nodes w3 were not reached") {
		t.Errorf("a reseed without w3: %v", r)
	}
	f.again("iad-w1")
	f.again("iad-w2")
	f.step("explain and machine get say what waits", func() error {
		// The router has seen far-ends end, so it does not take the restored row.
		if r := f.ask(f.routers[0], "explain", "shop"); !strings.Contains(r.Out, "reseed-settling") || strings.Contains(r.Out, "far-ends") {
			return fmt.Errorf("%v", r)
		}
		if r := f.run(append([]string{"machine", "get", "far-ends"}, at...)...); !strings.Contains(r.Out, "it is restored") {
			return fmt.Errorf("%v", r)
		}
		return nil
	})
	late := []*catalog.Client{f.newCatalog("", "shop"), f.newCatalog("iad", "shop")} // they have seen no machine end
	for _, c := range late {
		f.step("a new proxy has what a daemon has listed", func() error {
			if serves(c, "far-stays", "stays.w1.iad")() == nil { // the router still had it from before the reseed
				return nil
			}
			return serves(c, "stays.w1.iad")()
		})
	}
	stopLateJudge := judgeShop(t, late...)
	f.each("iad-w3", (*process).start)
	f.step("the node that missed it says so", func() error {
		if r := f.run(append([]string{"status", "--node", f.workers["iad/w3"]}, f.as("ops")...)...); !strings.Contains(r.Out, "firebreak region reseed iad --join "+f.workers["iad/w3"]) || strings.Contains(r.Out, "gateway = true") {
			return fmt.Errorf("%v", r)
		}
		return nil
	})
	f.must(append([]string{"region", "reseed", "iad", "--join", f.workers["iad/w3"]}, global...)...)
	f.again("iad-w3")
	f.step("the table is as it was", f.allNotesHave(`a=good"`))
	speak := func() {
		t.Helper()
		machines := map[string][]int{"iad/w2": {2, 5}, "iad/w3": {3}}
		for _, worker := range []string{"iad/w2", "iad/w3"} { // the first has a machine that the copy lacks
			var list strings.Builder
			if worker == "iad/w3" {
				list.WriteString(shop.listOfW3())
			}
			for _, m := range machines[worker] {
				fmt.Fprintf(&list, `{"id":"m%d","app":"web","addresses":["192.0.2.%[1]d"],"services":[{"port":8080}]}`+"\n", m)
			}
			file := f.path("machines")
			if err := os.WriteFile(file, []byte(list.String()), 0o600); err != nil {
				t.Fatal(err)
			}
			// A reseeded node is not ready until its workers have spoken.
			f.must(append([]string{"machine", "reconcile", "-f", file}, f.at(worker)...)...)
		}
		f.step("the daemon of w1 has withdrawn what has ended", func() error {
			r := f.run(append([]string{"machine", "list", "--worker", "w1"}, at...)...)
			if !strings.Contains(r.Out, "stays.w1.iad") || strings.Contains(r.Out, "ends.w1.iad") {
				return fmt.Errorf("%v", r)
			}
			return nil
		})
		f.mustAt("iad/w1", "machine", "confirm") // its daemon knows nothing of m1
	}
	f.step("the region waits for its workers", f.onlyAlarm("reseed-settling", "was reseeded"))
	speak()
	f.step("all is found after the reseed", f.complete)
	for _, c := range late {
		f.step("a new proxy has all that runs", serves(c, "far-stays", "stays.w1.iad"))
	}
	f.step("the reseed is over", f.onlyAlarm("", ""))

	if r := f.run(append([]string{"region", "reseed", "iad", "--undo=9-00000000000000aa"}, global...)...); r.Code != 3 || !strings.Contains(r.Err, "data of generation 9") {
		t.Errorf("back to a generation that nobody knows: %v", r)
	}
	undo := []string{"region", "reseed", "iad", "--undo"}
	if err := json.Unmarshal([]byte(f.must(append(slices.Clone(undo), global...)...)), &plan); err != nil {
		t.Fatal(err)
	}
	f.must(append(append(undo, "--generation", plan.Generation), global...)...)
	f.again("iad-")
	f.step("the table is as it was before the reseed", f.allNotesHave("a=bad b=late"))
	speak()
	f.step("all is found after the undo", f.complete)
	stopJudge()
	stopLateJudge()
	if now := f.status("--node", f.workers["ams/w1"]); len(now) == 0 || len(others) == 0 || now[0].Machines != others[0].Machines || now[0].Withheld != others[0].Withheld {
		t.Errorf("the other region had %+v, and has %+v", others, now)
	}

	// Global loses its disk, and fills from what the regions say.
	f.each("g1", func(p *process) {
		p.KillAll()
		if err := os.RemoveAll(f.path("data", "g1")); err != nil {
			t.Fatal(err)
		}
		p.start()
	})
	f.step("global knows the regions again", func() error {
		r := f.run(append([]string{"region", "list"}, global...)...)
		if !strings.Contains(r.Out, `"ams"`) || !strings.Contains(r.Out, plan.Generation) {
			return fmt.Errorf("%v", r)
		}
		return nil
	})
	f.step("all is found after the loss of global", f.complete)

	// A copy has what no region says: regions that nobody reports for.
	f.must(append([]string{"region", "add", "nrt"}, global...)...)
	f.each("g1", func(p *process) {
		p.stop() // it copies what is left
		if err := errors.Join(os.RemoveAll(f.path("data", "g1")), os.Mkdir(f.path("data", "g1"), 0o700)); err != nil {
			t.Fatal(err)
		}
		f.must("checkpoint", "restore", "--dir", ofGlobal, "--node", "g1", "--to", f.path("data", "g1", "global.db"))
		p.start()
	})
	f.step("global has the list of its copy", func() error {
		if r := f.run(append([]string{"region", "list"}, global...)...); !strings.Contains(r.Out, `"nrt"`) {
			return fmt.Errorf("%v", r)
		}
		return nil
	})
}
