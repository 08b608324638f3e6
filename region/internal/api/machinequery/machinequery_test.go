package machinequery_test

import (
	"context"
	"slices"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/evidence"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/region/internal/api/machinequery"
	"github.com/firebreak-dev/firebreak/region/internal/machines/machineindex"
	"github.com/firebreak-dev/firebreak/region/machine"
	"github.com/firebreak-dev/firebreak/region/table"
)

// index has the machine m1 on both workers. The node of w2 is down.
type index struct{}

var keys = []machineindex.Key{{Worker: "w1", ID: "m1"}, {Worker: "w2", ID: "m1"}}

func (index) HasSeveralRows(fleet.MachineID) bool { return len(keys) > 1 }

func (index) MachineKeys(fleet.MachineID) []machineindex.Key { return slices.Clone(keys) }
func (index) NodeState(w fleet.Worker) evidence.Node {
	return map[fleet.Worker]evidence.Node{"w2": evidence.NodeDown}[w]
}
func (index) Unconfirmed(k machineindex.Key) bool { return k.Worker == "w1" }

func (index) RestoredWorkers([]machineindex.Key) map[fleet.Worker]bool { return nil }

func (index) Drains(fleet.Worker) machineindex.Drains { return machineindex.Drains{} }

func (index) DisplacedBy(machineindex.Key) fleet.MachineID { return "" }

func (index) Origin(k machineindex.Key) (machineindex.Key, machine.Facts, bool) {
	return k, machine.Facts{}, false
}

// rows is a store with one snapshot, which has the rows of each table.
type rows struct {
	store.Store
	snapshot snapshot
}

type snapshot struct {
	store.Snapshot
	tables map[string][]store.Row
}

func (r rows) Snapshot(context.Context) (store.Snapshot, error) { return r.snapshot, nil }
func (snapshot) Tables() []schema.Table                         { return table.All() }
func (snapshot) Close() error                                   { return nil }

func (s snapshot) Scan(name string, prefix []record.Value, fn func(store.Row, record.Position, int64) error) error {
	for _, row := range s.tables[name] {
		if !slices.EqualFunc(row[:len(prefix)], prefix, record.Value.Equal) {
			continue
		}
		if err := fn(row, record.Position{}, 0); err != nil {
			return err
		}
	}
	return nil
}

func (s snapshot) Lookup(name string, keys []record.Value, fn func(int, store.Row) error) (err error) {
	for i := 0; 2*i < len(keys) && err == nil; i++ {
		err = s.Scan(name, keys[2*i:][:2], func(row store.Row, _ record.Position, _ int64) error { return fn(i, row) })
	}
	return err
}

// newReader returns a reader of a region in which w2 has taken m1 over from w1, which drains.
func newReader() *machinequery.Reader {
	machine := func(w fleet.Worker, epoch uint64) store.Row {
		return table.Machine{Worker: w, ID: "m1", App: "web", State: claim.Started, Epoch: epoch}.Row()
	}
	return &machinequery.Reader{Region: "iad", Index: index{}, Store: rows{snapshot: snapshot{tables: map[string][]store.Row{
		table.Machines: {machine("w1", 1), machine("w2", 2)},
		table.Workers:  {table.Worker{Worker: "w1", State: table.WorkerDraining}.Row()},
	}}}}
}

func TestAMachineIsJudgedBesideItsOtherClaims(t *testing.T) {
	type facts struct{ Found, Current, Draining, Suspect, Unconfirmed bool }
	for key, want := range map[machineindex.Key]facts{
		keys[0]:                  {Found: true, Draining: true, Suspect: true, Unconfirmed: true},
		keys[1]:                  {Found: true, Current: true, Suspect: true},
		{Worker: "w3", ID: "m1"}: {},
	} {
		machines, err := newReader().Machines(t.Context(), []machineindex.Key{key})
		if err != nil {
			t.Fatal(err)
		}
		m := machines[0]
		if got := (facts{m != nil, m.GetCurrent(), m.GetDraining(), m.GetSuspect(), m.GetUnconfirmed()}); got != want {
			t.Errorf("%v: got %+v, want %+v", key, got, want)
		}
	}
}

func TestAKeyOfAnEarlierTableFindsNoRow(t *testing.T) {
	r := newReader()
	all, err := r.Keys(t.Context(), table.Machines)
	if err != nil || len(all) != 2 {
		t.Fatalf("%d keys, %v", len(all), err)
	}
	short, _ := record.EncodeKey(record.Of("w1"))
	got, _, err := r.Rows(t.Context(), table.Machines, []record.Key{all[1], short})
	if err != nil || got[0][0].Data != "w2" || got[1] != nil {
		t.Errorf("got %v, %v", got, err)
	}
}

// restoredIndex says that the rows of w1 are from a checkpoint.
type restoredIndex struct{ index }

func (restoredIndex) RestoredWorkers([]machineindex.Key) map[fleet.Worker]bool {
	return map[fleet.Worker]bool{"w1": true}
}

func TestANodeReadsItsMachinesOfAnEarlierBootAsGone(t *testing.T) {
	metadata, err := trait.Edit("{}", func(t *trait.Traits) { t.Boot = "1" })
	if err != nil {
		t.Fatal(err)
	}
	row := table.Machine{Worker: "w1", ID: "m1", App: "web", State: claim.Started, Epoch: 1, Addresses: []string{"10.0.0.1"}, Metadata: metadata}.Row()
	for name, test := range map[string]struct {
		reader machinequery.Reader
		isGone bool
	}{
		"the same boot":  {machinequery.Reader{Worker: "w1", Boot: "1", Index: index{}}, false},
		"a later boot":   {machinequery.Reader{Worker: "w1", Boot: "2", Index: index{}}, true},
		"another host":   {machinequery.Reader{Worker: "w2", Boot: "2", Index: index{}}, false},
		"a restored row": {machinequery.Reader{Worker: "w1", Boot: "2", Index: restoredIndex{}}, false},
	} {
		r := test.reader
		r.Region = "iad"
		r.Store = rows{snapshot: snapshot{tables: map[string][]store.Row{table.Machines: {row}}}}
		machines, err := r.Machines(t.Context(), keys[:1])
		if err != nil {
			t.Fatal(err)
		}
		if m := machines[0]; evidence.IsGone(m) != test.isGone || m.GetRoutable() == test.isGone {
			t.Errorf("%s: got %v, want it gone: %v", name, m, test.isGone)
		}
	}
}
