package sim

import (
	"flag"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/lab/memstore"
	"github.com/firebreak-dev/firebreak/internal/lab/sim/kernel"
)

// make sim runs the first thousand seeds. Here are enough to notice a broken core.
func TestSeedsHoldEveryProperty(t *testing.T) {
	sum := Execute(Plan{Options: Options{Seed: 1}, Seeds: 15})
	if sum.Failed != nil {
		t.Fatal(sum.Failed)
	}
	for _, prop := range Properties() {
		if sum.Hits["checks of "+prop.ID] == 0 {
			t.Errorf("%s was never asked", prop.ID)
		}
	}
	t.Log(sum)
}

// The databases that ship hold all properties too, crashes and old disks and all, and
// take one course, whatever their goroutines do. make sim plays whole seeds on them.
func TestSeedsHoldOnRealDatabases(t *testing.T) {
	p := Plan{Options: Options{Seed: 1, Regions: 1, Nodes: 3, Actions: 20, SQLite: true}, Seeds: 1}
	if sum := Execute(p); sum.Failed != nil {
		t.Fatal(sum.Failed)
	}
}

var mutantSeeds = flag.Int("mutant-seeds", 0, "look for each mutant from the first seed on, in so many, and print what catches it")

// caughtBy names a seed that catches a mutant, if the first few do not. After a change
// of the protocol it may be another one: some more are tried.
var caughtBy = map[memstore.Mutant]uint64{
	memstore.Again: 2273, memstore.NoFloor: 245, kernel.RepairsNot: 65, memstore.DropAll: 100, memstore.ForgetEarly: 7486,
	memstore.ByWall: 132, memstore.ForgetAlone: 313, kernel.RepairsBelow: 1528, stopsUnasked: 81,
	memstore.TakesOwn: 12, memstore.TakesEvicted: 26, memstore.AwayToo: 10, memstore.NoTrace: 10, memstore.OldStart: 8, backToAnything: 5,
}

// Every rule that is left out breaks a property.
func TestMutantsAreCaught(t *testing.T) {
	for _, m := range Mutants() {
		t.Run(string(m), func(t *testing.T) {
			t.Parallel()
			p := Plan{Options: Options{Seed: caughtBy[m], Regions: 1, Globals: -1, Reseeds: -1, Mutant: m}, Seeds: 2500, Once: true, Whole: true, Workers: 1}
			if p.Machines = -1; m == stopsUnasked {
				p.Machines = 4
			}
			if m == kernel.MixesGenerations || m == backToAnything {
				p.Reseeds = 4
			}
			if *mutantSeeds > 0 {
				p.Seed, p.Seeds = 1, *mutantSeeds
			}
			sum := Execute(p)
			if sum.Failed == nil {
				t.Fatalf("not caught within %d seeds", p.Seeds)
			}
			first, _, _ := strings.Cut(sum.Failed.Err.Error(), "\n")
			t.Logf("caught by seed %d: %.150s", sum.Failed.Options.Seed, first)
		})
	}
}

// A script without some of its actions performs the others as before: that is what
// makes it possible to minimise one.
func TestAScriptIsPerformedAsItIs(t *testing.T) {
	whole := Run(Options{Seed: 3})
	script, err := ParseScript(whole.Script.String())
	if err != nil {
		t.Fatal(err)
	}
	if again := Run(Options{Seed: 3, Script: script}); again.Trace != whole.Trace {
		t.Error("the script of a seed, given, takes another course than the seed")
	}
	if none := Run(Options{Seed: 3, Script: kernel.Script{}}); none.Err != nil || none.Events >= whole.Events {
		t.Errorf("an empty script: %d events, %v", none.Events, none.Err)
	}
}

// A region that leaves a trace in another's shard would be noticed.
func TestTracesTellWhatHappens(t *testing.T) {
	o := Options{Seed: 5, Regions: 2, Nodes: 2}.withDefaults()
	r := Run(o)
	with, err := tracesOf(o, r.Script)
	if err != nil {
		t.Fatal(err)
	}
	without, err := tracesOf(o, kernel.Script{})
	if err != nil {
		t.Fatal(err)
	}
	for id := range with {
		if with[id] == without[id] {
			t.Errorf("the trace of %s is the same, whatever happens", id)
		}
	}
}

func TestAScriptIsReadAsItIsPrinted(t *testing.T) {
	s := kernel.Script{{At: 1500 * time.Millisecond, Kind: "cut", Who: "a", With: "b", N: -3}, {At: time.Minute, Kind: "weather", N: 2}}
	got, err := ParseScript("# found by hand\n\n" + s.String())
	if diff := cmp.Diff(s, got); err != nil || diff != "" {
		t.Errorf("%v (-want +got):\n%s", err, diff)
	}
	for _, bad := range []string{"1s cut a b", "1s cut a b c 1", "soon cut a b 1", "1s cut a b x", "1s storm region r0", "1s kill r0"} {
		if _, err := ParseScript(bad); err == nil {
			t.Errorf("%q is a script", bad)
		}
	}
}

// The commands of firebreak dev are written as there.
func TestAScriptMayHaveCommandsOfRealFleets(t *testing.T) {
	script, err := ParseScript("1s kill region r0\n2s stop node r1/r1-1,global/global-1\n2s kill routers\n3s heal\n3s partition region r1\n4s loss globals 5%\n")
	if err != nil {
		t.Fatal(err)
	}
	again, err := ParseScript(script.String())
	if diff := cmp.Diff(script, again); err != nil || diff != "" {
		t.Errorf("read as it is printed: %v\n%s", err, diff)
	}
	o := Options{Seed: 5, Regions: 2, Nodes: 3, Script: script, Spread: 5 * time.Second}
	r := Run(o)
	if r.Err != nil || r.Faults["kill region r0"] != 1 || r.Faults["partition region r1"] != 1 {
		t.Errorf("%v, faults %v", r.Err, r.Faults)
	}
	if o.Script = script[1:]; Run(o).Trace == r.Trace {
		t.Error("a command changes nothing")
	}
	if o.Script, err = ParseScript("1s kill region r7"); err != nil || Run(o).Err == nil {
		t.Errorf("a region that does not exist was killed: %v", err)
	}
}
