package follow_test

import (
	"bytes"
	"fmt"
	"iter"
	"maps"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/evidence"
	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
	"github.com/firebreak-dev/firebreak/internal/host/varint"
	"github.com/firebreak-dev/firebreak/router/follow"
)

// row is a machine at a port.
type row struct {
	port     uint32
	standing follow.Standing
}

func serving(port uint32) row { return row{port, follow.Serving} }

func (r row) Standing() follow.Standing { return r.standing }
func (r row) Confirmed() bool           { return r.standing == follow.Serving }
func (r row) Addresses() []string       { return []string{"10.0.0.1"} }
func (r row) Sockets() []evidence.Socket {
	return []evidence.Socket{evidence.NewSocket("10.0.0.1", r.port, "")}
}

// reader follows a region.
type reader struct {
	follow.Region[*app, row]
	t      *testing.T
	source follow.Source
}

type app struct {
	*reader
	name  fleet.App
	marks follow.Marks
	rows  map[follow.Key]row
}

func (a *app) Name() fleet.App             { return a.name }
func (a *app) Marks() *follow.Marks        { return &a.marks }
func (a *app) Source() follow.Source       { return a.source }
func (a *app) Keys() iter.Seq[follow.Key]  { return maps.Keys(a.rows) }
func (a *app) Set(k follow.Key, r row)     { a.rows[k] = r }
func (a *app) Remove(k follow.Key, _ bool) { delete(a.rows, k) }

func (a *app) Get(k follow.Key) (row, bool) {
	r, found := a.rows[k]
	return r, found
}

func (r *reader) add(name fleet.App) *app {
	return &app{reader: r, name: name, marks: r.Recall(name), rows: map[follow.Key]row{}}
}

var (
	m1 = follow.Key{Worker: "w1", ID: "m1"}
	m2 = follow.Key{Worker: "w1", ID: "m2"}

	readyRouter = follow.Source{Ready: true, Relays: true}
	staleRouter = follow.Source{Relays: true}
)

type rows = map[follow.Key]row

func at(sequence uint64) claim.Position { return claim.Position{Boot: 1, Sequence: sequence} }

func node(ready bool, has claim.Position) follow.Source {
	return follow.Source{Ready: ready, Positions: follow.Positions{"w1": has}}
}

// start returns an app that has some rows from a ready source.
func start(t *testing.T, position claim.Position, all rows) *app {
	a := (&reader{t: t}).add("web")
	a.list(readyRouter, position, all)
	return a
}

// list changes the source, which then lists some rows.
func (a *app) list(source follow.Source, position claim.Position, all rows) {
	a.SourceChanged()
	a.source = source
	a.listAgain(position, all)
}

func (a *app) listAgain(position claim.Position, all rows) {
	a.BeginList(a)
	for k, r := range all {
		a.Put(a, k, r, position)
	}
	a.EndList(a)
}

func (a *app) want(when string, want rows) {
	a.t.Helper()
	if !maps.Equal(a.rows, want) {
		a.t.Fatalf("%s: got %v, want %v", when, a.rows, want)
	}
}

func TestASourceThatIsBehindBringsNoMachineBack(t *testing.T) {
	a := start(t, at(1), rows{m1: serving(80)})
	a.Put(a, m2, serving(81), at(2))
	a.Gone(a, m1, at(3), true)
	a.list(node(true, at(1)), at(1), rows{m1: serving(80)})
	a.want("after the list of a node that lags", rows{m2: serving(81)})

	a.source.ReadyFor = patience.LostWrite
	a.Review()
	a.want("once its missing writes count as lost", rows{m1: serving(80)})
}

func TestADoubtAppliesOnceItsSourceHasCaughtUp(t *testing.T) {
	a := start(t, at(5), rows{m1: serving(81)})
	a.list(node(true, at(4)), at(4), rows{m1: serving(80)})
	a.want("while the node is behind the move", rows{m1: serving(81)})
	a.source = node(true, at(6)) // the machine has moved back, so the node sends no event
	a.Review()
	a.want("after its next status", rows{m1: serving(80)})
}

func TestARouterThatMayHaveMissedTwoMovesTakesTheAddressAway(t *testing.T) {
	a := start(t, at(5), rows{m1: serving(81)})
	a.list(staleRouter, at(4), rows{m1: serving(80)})
	a.want("with a router that cannot see the region", rows{m1: serving(81)})
	a.list(readyRouter, at(4), rows{m1: serving(80)})
	a.want("with one that can", rows{})
}

func TestASourceThatIsBehindOnlyTakesTrafficAway(t *testing.T) {
	suspect := row{80, follow.Suspect}
	a := start(t, at(5), rows{m1: serving(80)})
	a.list(node(true, at(4)), at(4), rows{m1: suspect})
	a.want("when its worker is down", rows{m1: suspect})
	a.Put(a, m1, serving(80), at(4))
	a.want("when it says that the worker is up", rows{m1: suspect})
	a.Gone(a, m1, at(4), true)
	a.want("after an end", rows{})
}

func TestAListThatIsNotReadyRemovesOnlyWhatItsPositionProves(t *testing.T) {
	withholding := node(false, at(6))
	withholding.Withholds = true
	for name, tc := range map[string]struct {
		source follow.Source
		stays  bool
	}{
		"no position":    {staleRouter, true},
		"an earlier one": {node(false, at(4)), true},
		"a later boot":   {node(false, claim.Position{Boot: 2, Sequence: 1}), true},
		"withheld rows":  {withholding, true},
		"a later one":    {node(false, at(6)), false},
	} {
		a := start(t, at(5), rows{m1: serving(80)})
		a.list(tc.source, at(0), nil)
		if _, stays := a.rows[m1]; stays != tc.stays {
			t.Errorf("%s: the machine stays: %v, want %v", name, stays, tc.stays)
		}
	}
}

func TestADisplacementOutlastsASourceAtTheSamePosition(t *testing.T) {
	displaced := row{80, follow.Displaced}
	a := start(t, at(5), rows{m1: displaced})
	a.list(readyRouter, at(5), rows{m1: {80, follow.Suspect}})
	a.want("at the same position", rows{m1: displaced})
	a.Put(a, m1, serving(80), at(6))
	a.want("after a write of its worker", rows{m1: serving(80)})
}

func TestPodsFollowTheCurrentReadySource(t *testing.T) {
	var none claim.Position
	a := start(t, none, rows{m1: serving(80)})
	a.list(staleRouter, none, rows{m1: serving(79), m2: serving(81)})
	a.want("after an old list", rows{m1: serving(80)})
	a.list(readyRouter, none, rows{m2: serving(81)})
	a.want("after a ready one", rows{m2: serving(81)})

	first := (&reader{t: t}).add("web")
	first.list(staleRouter, none, rows{m1: serving(80), m2: serving(81)})
	first.want("a reader that has nothing better", rows{m1: serving(80), m2: serving(81)})
}

func TestMarksOutliveTheirAppAndARestart(t *testing.T) {
	a := start(t, at(5), rows{m1: serving(80)})
	a.Drop(a, true)
	d := &varint.Reader{Rest: a.Append(nil, maps.All(map[fleet.App]*follow.Marks{}))}
	restarted := &reader{t: t}
	restarted.Memory = follow.Load(d)
	a = restarted.add("web")
	a.list(staleRouter, at(5), rows{m1: serving(80)})
	a.want("after the list of a router from before the end", rows{})
}

func TestMarksOfWorkersThatHaveGoneAreBounded(t *testing.T) {
	a := start(t, at(5), rows{m1: serving(80)})
	var last follow.Key
	for i := range 5000 {
		last = follow.Key{Worker: fleet.Worker(fmt.Sprint("spot", i)), ID: "m"}
		a.Put(a, last, serving(80), at(1))
		a.Gone(a, last, at(2), true)
	}
	if n := len(a.marks.Points()); n > 200 || a.marks.Of("w1") != at(5) || a.marks.Of(last.Worker) != at(2) {
		t.Errorf("%d marks; that of the running worker is %v, and the latest %v", n, a.marks.Of("w1"), a.marks.Of(last.Worker))
	}
}

func TestASuccessorDisplacesAMachineThatAnUnreadyNodeLacks(t *testing.T) {
	old := follow.Key{Worker: fleet.Worker(fleet.ShortLivedName("a", "key")), ID: "m1"}
	a := start(t, at(5), rows{old: serving(80)})
	a.list(follow.Source{}, at(0), nil)
	successor := fleet.Worker(fleet.ShortLivedName("b", "key"))
	other := a.add("billing")
	other.listAgain(at(1), rows{{Worker: successor, ID: "m2"}: serving(81)})
	a.want("while another app has another port", rows{old: serving(80)})
	other.listAgain(at(2), rows{{Worker: successor, ID: "m2"}: serving(80)})
	a.want("once it has the same", rows{})
}

func FuzzLoad(f *testing.F) {
	f.Add([]byte("\x03web\x01\x02w1\x01\x05\x01\x00"))
	f.Fuzz(func(t *testing.T, data []byte) {
		none := maps.All(map[fleet.App]*follow.Marks{})
		d := &varint.Reader{Rest: data}
		first := follow.Load(d)
		if d.Err != nil {
			return
		}
		encoded := first.Append(nil, none)
		second := follow.Load(&varint.Reader{Rest: encoded})
		if again := second.Append(nil, none); !bytes.Equal(again, encoded) {
			t.Errorf("%q became %q", encoded, again)
		}
	})
}
