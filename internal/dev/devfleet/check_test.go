package devfleet

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
)

// planned is a world of which only the plan is asked.
type planned struct {
	World
	plan Plan
}

func (w planned) Plan() Plan { return w.plan }

func machines() Snapshot {
	iad, ams := Place{Region: "iad", Worker: "iad-1"}, Place{Region: "ams", Worker: "ams-1"}
	return Snapshot{{Place: ams, ID: "c", App: "web"}, {Place: iad, ID: "a", App: "web"}, {Place: iad, ID: "b", App: "api"}}
}

func newLook(t *testing.T) *Look {
	t.Helper()
	return &Look{
		World: planned{plan: NewPlan(Spec{Regions: []fleet.Region{"iad", "ams"}, Workers: 1, Globals: 1, Routers: 1})},
		Truth: machines(), braked: map[Listing]bool{},
	}
}

// expect checks that a verdict is good, or bad with words in its detail.
func expect(t *testing.T, name string, c Check, words ...string) {
	t.Helper()
	if c.OK != (len(words) == 0) {
		t.Errorf("%s: ok %v: %s", name, c.OK, c.Detail)
	}
	for _, w := range words {
		if !strings.Contains(c.Detail, w) {
			t.Errorf("%s: %q does not say %q", name, c.Detail, w)
		}
	}
}

func worker(region fleet.Region, name fleet.Worker) Node {
	return Node{Role: Region, Region: region, Name: name}
}

func TestNodesOfARegionMustBeEqual(t *testing.T) {
	for _, c := range []struct {
		name   string
		change func(*Answer[Node, View])
		words  []string
	}{
		{"equal", func(*Answer[Node, View]) {}, nil},
		{"root", func(n *Answer[Node, View]) { n.View.Root = "bb" }, []string{"iad/iad-2: root hash is bb", "iad/iad-1 has aa"}},
		{"rows", func(n *Answer[Node, View]) { n.View.Rows = 6 }, []string{"6 rows", "has 5"}},
		{"withheld", func(n *Answer[Node, View]) { n.View.Withheld = 2 }, []string{"2 records are withheld"}},
		{"gaps", func(n *Answer[Node, View]) { n.View.Gaps = 3 }, []string{"3 changesets are missing"}},
		{"silent", func(n *Answer[Node, View]) { n.Err = errors.New("no answer") }, []string{"iad/iad-2: no answer"}},
	} {
		nodes := []Answer[Node, View]{{Of: worker("iad", "iad-1"), View: View{Root: "aa", Rows: 5}}, {Of: worker("iad", "iad-2"), View: View{Root: "aa", Rows: 5}}}
		c.change(&nodes[1])
		got, root := equal("iad", nodes)
		expect(t, c.name, got, c.words...)
		if (root == "aa") != got.OK {
			t.Errorf("%s: root %q", c.name, root)
		}
	}
}

func TestRowsOfEveryNodeMustBeTrue(t *testing.T) {
	want := machines().In("iad")
	nodes := []Answer[Node, View]{{Of: worker("iad", "iad-1"), View: View{Machines: want}}}
	expect(t, "all", machinesOf("iad", nodes, want))
	nodes[0].View.Machines = want[1:]
	expect(t, "a missing machine", machinesOf("iad", nodes, want), "iad/iad-1: missing iad/iad-1/a (web)")
	nodes[0].Err = errors.New("no answer")
	expect(t, "a silent node", machinesOf("iad", nodes, want), "iad/iad-1: no answer")
}

func TestADirectoryMustHaveTheClassOfEveryAppAndFreshRegions(t *testing.T) {
	for _, c := range []struct {
		name   string
		change func(*Look, *Directory)
		words  []string
	}{
		{"true", func(*Look, *Directory) {}, nil},
		{"class", func(_ *Look, d *Directory) { d.Classes[Listing{"iad", "web"}] = 2 }, []string{"class of web in iad: 2, want 1"}},
		{"missing", func(_ *Look, d *Directory) { delete(d.Classes, Listing{"ams", "web"}) }, []string{"class of web in ams: 0, want 1"}},
		{"extra", func(_ *Look, d *Directory) { d.Classes[Listing{"ams", "old"}] = 1 }, []string{"class of old in ams: 1, want 0"}},
		{"held", func(l *Look, d *Directory) {
			d.Classes[Listing{"ams", "old"}] = 1
			l.braked[Listing{"ams", "old"}] = true
		}, nil},
		{"held is no excuse for a wrong class", func(l *Look, d *Directory) {
			d.Classes[Listing{"iad", "web"}] = 2
			l.braked[Listing{"iad", "web"}] = true
		}, []string{"class of web in iad"}},
		{"unknown region", func(_ *Look, d *Directory) { delete(d.Confirmed, "ams") }, []string{"region ams is not listed"}},
		{"old", func(_ *Look, d *Directory) { d.Confirmed["iad"] = 16 * time.Second }, []string{"region iad was last confirmed 16000 ms ago"}},
		{"never", func(_ *Look, d *Directory) { d.Confirmed["iad"] = -time.Millisecond }, []string{"region iad was last confirmed -1 ms ago"}},
		{"withheld", func(_ *Look, d *Directory) { d.Shards = map[fleet.Region]View{"iad": {Withheld: 1}} }, []string{"shard iad: 1 records are withheld"}},
	} {
		l := newLook(t)
		d := Directory{
			Classes:   map[Listing]appreport.Class{{"iad", "web"}: 1, {"iad", "api"}: 1, {"ams", "web"}: 1},
			Confirmed: map[fleet.Region]time.Duration{"iad": time.Millisecond, "ams": 2 * time.Second},
		}
		c.change(l, &d)
		expect(t, c.name, NewCheck("directory", l.directoryDiffers(d), ""), c.words...)
	}
}

func TestShardsOfAllGlobalNodesMustBeEqual(t *testing.T) {
	node := func(name fleet.Worker, root string) Answer[Node, Directory] {
		return Answer[Node, Directory]{Of: Node{Role: Global, Name: name}, View: Directory{Shards: map[fleet.Region]View{"iad": {Root: root}}}}
	}
	expect(t, "equal", shardsEqual([]Answer[Node, Directory]{node("g1", "aa"), node("g2", "aa")}))
	expect(t, "unequal", shardsEqual([]Answer[Node, Directory]{node("g1", "aa"), node("g2", "bb")}), "global/g2: shard iad has root hash bb, but another node has aa")
}

func TestALookupMustFindTheRegionsOfTheTruth(t *testing.T) {
	for _, c := range []struct {
		name  string
		found Found
		words []string
	}{
		{"true", Found{Regions: []fleet.Region{"ams", "iad"}, Complete: true}, nil},
		{"missing", Found{Regions: []fleet.Region{"ams"}, Complete: true}, []string{"region iad: 0, want 1"}},
		{"extra", Found{Regions: []fleet.Region{"ams", "iad", "nrt"}, Complete: true}, []string{"region nrt: 1, want 0"}},
		{"extra while its withdrawal is held", Found{Regions: []fleet.Region{"ams", "iad", "lhr"}, Braked: []fleet.Region{"lhr"}, Complete: true}, nil},
		{"incomplete", Found{Regions: []fleet.Region{"ams", "iad"}}, []string{"is not complete"}},
		{"held by nobody", Found{Regions: []fleet.Region{"ams", "iad"}, Braked: []fleet.Region{"nrt"}, Complete: true}, []string{"region nrt is shown as held"}},
	} {
		l := newLook(t)
		l.braked[Listing{"lhr", "web"}] = true
		expect(t, c.name, NewCheck("lookup", l.foundDiffers("web", l.Truth.Edges()["web"], c.found), ""), c.words...)
	}
}

func TestARegionIsQuietIfItsRootStays(t *testing.T) {
	roots := func(root string) map[fleet.Region]RegionReport {
		return map[fleet.Region]RegionReport{"iad": {Root: root}}
	}
	for _, c := range []struct {
		name        string
		before, now map[fleet.Region]RegionReport
		want        bool
	}{
		{"first look", nil, roots("aa"), false},
		{"stays", roots("aa"), roots("aa"), true},
		{"changes", roots("aa"), roots("bb"), false},
		{"nodes differ", roots(""), roots(""), false},
	} {
		if got := quiet(c.before, c.now).OK; got != c.want {
			t.Errorf("%s: quiet %v", c.name, got)
		}
	}
}

func TestErrNamesOnlyWhatFailed(t *testing.T) {
	r := Result{Checks: []Check{{Name: "one", OK: true, Detail: "fine"}, {Name: "two", Detail: "differs"}}}
	if err := r.Err(); err == nil || err.Error() != "two: differs" {
		t.Errorf("got %v", err)
	}
	if err := (Result{Checks: r.Checks[:1]}).Err(); err != nil {
		t.Errorf("got %v", err)
	}
}

// A node that does not answer differs; it does not stop the others from being asked.
func TestEveryNodeIsAsked(t *testing.T) {
	nodes := []Node{worker("iad", "iad-1"), worker("iad", "iad-2")}
	all := Ask(t.Context(), nodes, func(_ context.Context, n Node) (string, error) {
		if n == nodes[0] {
			return "", errors.New("no answer")
		}
		return string(n.Name), nil
	})
	if all[0].Err == nil || all[1].View != "iad-2" || all[1].Of != nodes[1] {
		t.Errorf("%+v", all)
	}
}
