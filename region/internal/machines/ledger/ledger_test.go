package ledger_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/lab/memstore"
	"github.com/firebreak-dev/firebreak/region/internal/machines/ledger"
	"github.com/firebreak-dev/firebreak/region/machine"
	"github.com/firebreak-dev/firebreak/region/table"
	"github.com/firebreak-dev/firebreak/region/watch"
)

// region implements ledger.Peers.
type region struct {
	behind  error  // returned by Everywhere
	missing bool   // a live node has not received everything
	during  func() // called while the peers are asked
}

func (r *region) Begun(context.Context) error { return nil }

func (r *region) Everywhere(context.Context, record.Position) (bool, error) {
	if r.during != nil {
		r.during()
	}
	return !r.missing && r.behind == nil, r.behind
}

type world struct {
	t     *testing.T
	store *memstore.Store
	hub   *watch.Hub
	peers *region
	now   time.Time
	spoke []fleet.MachineID
	*ledger.Ledger
	*ledger.Remover
}

func newWorld(t *testing.T) *world {
	t.Helper()
	w := &world{t: t, peers: &region{}, now: time.Date(2026, 6, 1, 0, 0, 0, 0, time.UTC)}
	clock := func() time.Time { return w.now }
	var err error
	if w.store, err = memstore.Open(memstore.Config{Fleet: "f", Cluster: "region/iad", Node: "w1", Tables: table.All(), Now: clock}); err != nil {
		t.Fatal(err)
	}
	if w.hub, err = watch.New(watch.Config{Region: "iad", Store: w.store}); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- w.hub.Run(ctx) }()
	t.Cleanup(func() { cancel(); <-done; _ = w.store.Close() })
	w.Ledger, err = ledger.New(ledger.Config{
		Region: "iad", Worker: "w1", Store: w.store, Index: w.hub, Peers: w.peers, Now: clock,
		OnConfirmed: func(ids []fleet.MachineID) { w.spoke = append(w.spoke, ids...) },
	})
	if err != nil {
		t.Fatal(err)
	}
	w.Remover = ledger.NewRemover(w.Ledger)
	<-w.hub.Ready()
	return w
}

func in(id string, s claim.State) machine.Input {
	return machine.Input{Machine: table.Machine{Worker: "w1", ID: fleet.MachineID(id), App: "web", State: s}}
}

func ins(n int) []machine.Input {
	var out []machine.Input
	for i := range n {
		out = append(out, in(fmt.Sprintf("m%04d", i), claim.Started))
	}
	return out
}

func (w *world) publish(list ...machine.Input) ledger.Written {
	w.t.Helper()
	out, err := w.Publish(w.t.Context(), list)
	if err != nil {
		w.t.Fatal(err)
	}
	w.settleHub()
	return out
}

// settleHub waits until the index has everything that the store has.
func (w *world) settleHub() {
	w.t.Helper()
	snap, err := w.store.Snapshot(w.t.Context())
	if err != nil {
		w.t.Fatal(err)
	}
	defer snap.Close()
	if err := w.hub.WaitPosition(w.t.Context(), snap.Position()); err != nil {
		w.t.Fatal(err)
	}
}

// other applies a row of another worker.
func (w *world) other(worker string, version record.Sequence, m table.Machine) {
	w.t.Helper()
	m.Worker = fleet.Worker(worker)
	w.remote(record.Node(worker), version, table.Machines, m.Row())
}

func (w *world) remote(node record.Node, version record.Sequence, name string, row store.Row) {
	w.t.Helper()
	i := slices.IndexFunc(table.All(), func(s schema.Table) bool { return s.Name == name })
	r, err := table.All()[i].Record(row, "")
	if err != nil {
		w.t.Fatal(err)
	}
	c := record.Changeset{Incarnation: record.Incarnation{Node: node, Boot: 1, Bits: 1}, Sequence: version, Records: []record.Record{r}}
	if out, err := w.store.Push(w.t.Context(), []record.Changeset{c}); err != nil || out[0].Status != store.Applied {
		w.t.Fatalf("push: %+v, %v", out, err)
	}
	w.settleHub()
}

// row returns this worker's row of a machine.
func (w *world) row(id string) (table.Machine, bool) {
	w.t.Helper()
	var out table.Machine
	found := false
	w.scan(table.Machines, func(r store.Row) {
		if m, err := table.MachineOf(r); err == nil && m.ID == fleet.MachineID(id) {
			out, found = m, true
		}
	})
	return out, found
}

func (w *world) scan(name string, fn func(store.Row)) {
	w.t.Helper()
	snap, err := w.store.Snapshot(w.t.Context())
	if err != nil {
		w.t.Fatal(err)
	}
	defer snap.Close()
	if err := snap.Scan(name, []record.Value{record.Of("w1")}, func(r store.Row, _ record.Position, _ int64) error {
		fn(r)
		return nil
	}); err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) settle() (removed, waiting int) {
	w.t.Helper()
	w.settleHub()
	removed, waiting, err := w.RemoveEnded(w.t.Context())
	if err != nil {
		w.t.Fatal(err)
	}
	w.settleHub()
	return removed, waiting
}

func (w *world) withdraw(why claim.EndReason, ids ...fleet.MachineID) []fleet.MachineID {
	w.t.Helper()
	_, unknown, err := w.Withdraw(w.t.Context(), ids, why)
	if err != nil {
		w.t.Fatal(err)
	}
	w.settleHub()
	return unknown
}

func TestPublishTwiceIsOneWrite(t *testing.T) {
	w := newWorld(t)
	first := w.publish(in("a", claim.Started), in("b", claim.Started))
	second := w.publish(in("b", claim.Started), in("a", claim.Started))
	if first.Changed != 2 || len(second.Points) != 0 || second.Unchanged != 2 {
		t.Errorf("first %+v, second %+v", first, second)
	}
	if diff := cmp.Diff(first.Points, second.Standing); diff != "" {
		t.Errorf("standing (-first's points +got):\n%s", diff)
	}
	if diff := cmp.Diff([]fleet.MachineID{"a", "b", "b", "a"}, w.spoke); diff != "" {
		t.Errorf("spoken for (-want +got):\n%s", diff)
	}
}

func TestHealthIsWrittenWithItsTimeOfChange(t *testing.T) {
	w := newWorld(t)
	healthy := in("a", claim.Started)
	healthy.Health = claim.Passing
	w.publish(healthy)
	since := w.now.UnixMilli()
	w.now = w.now.Add(time.Minute)
	if out := w.publish(healthy); out.Changed != 0 {
		t.Errorf("the same health again changed %d rows", out.Changed)
	}
	w.scan(table.Health, func(r store.Row) {
		if h, _ := table.HealthOf(r); h.Since != since {
			t.Errorf("since = %d, want %d", h.Since, since)
		}
	})
	if _, err := w.SetHealth(t.Context(), []table.HealthRow{{ID: "a", Status: claim.Failing}, {ID: "none", Status: claim.Failing}}); err == nil {
		t.Error("health of a machine that does not run is taken")
	}
	w.withdraw(claim.Withdrawn, "a")
	w.scan(table.Health, func(r store.Row) { t.Errorf("health row %v of an ended machine", r) })
}

func TestPublishIsAllOrNothing(t *testing.T) {
	w := newWorld(t)
	w.other("w2", 1, table.Machine{ID: "gone", App: "web", State: claim.Ended, Why: claim.Destroyed, Epoch: 1})
	_, err := w.Publish(t.Context(), []machine.Input{in("a", claim.Started), in("gone", claim.Starting)})
	var destroyed *ledger.DestroyedError
	if !errors.As(err, &destroyed) || destroyed.By != "w2" {
		t.Fatalf("publish = %v, want a DestroyedError by w2", err)
	}
	if _, ok := w.row("a"); ok {
		t.Error("the other machine of the refused list was written")
	}
	// A list is also refused before its first part is written.
	list := append(ins(1500), in("gone", claim.Starting))
	if _, err := w.PublishList(t.Context(), list); !errors.As(err, &destroyed) {
		t.Errorf("publish list = %v, want a DestroyedError", err)
	}
	if _, ok := w.row("m0000"); ok {
		t.Error("the first part of a refused list was written")
	}
	// A machine that runs already is published nevertheless.
	w.publish(in("gone", claim.Started))
}

// The row of a running copy is written even if it is hidden. The result names it, so
// that the daemon stops the copy.
func TestPublishNamesWhatIsHidden(t *testing.T) {
	w := newWorld(t)
	w.other("w3", 1, table.Machine{ID: "taken", App: "web", State: claim.Started, Epoch: 2})
	w.other("w2", 1, table.Machine{ID: "gone", App: "web", State: claim.Ended, Why: claim.Destroyed, Epoch: claim.DestroyEpoch})
	out := w.publish(in("a", claim.Started), in("gone", claim.Started), in("taken", claim.Started))
	if !slices.Equal(out.Destroyed, []fleet.MachineID{"gone"}) || !slices.Equal(out.Hidden, []fleet.MachineID{"taken"}) || out.Changed != 3 {
		t.Errorf("published %+v, want gone and taken named", out)
	}
	if out := w.publish(in("gone", claim.Stopping)); len(out.Destroyed) > 0 {
		t.Errorf("a copy that stops is named: %v", out.Destroyed)
	}
}

// A changeset has at most 1 MiB and 1,000 records. The error names the first machine
// beyond the limit.
func TestPublishOverTheCapIsRefusedAndAListIsSplit(t *testing.T) {
	w := newWorld(t)
	var limit *ledger.LimitError
	if _, err := w.Publish(t.Context(), ins(1001)); !errors.As(err, &limit) {
		t.Errorf("1,001 machines = %v, want a LimitError", err)
	}
	out, err := w.PublishList(t.Context(), ins(2001))
	if err != nil || len(out.Points) != 3 || out.Changed != 2001 {
		t.Errorf("2,001 machines as a list: %d changesets, %d rows, %v", len(out.Points), out.Changed, err)
	}
	var wide []machine.Input
	for _, m := range ins(100) {
		m.Machine.Image = string(slices.Repeat([]byte("x"), 60<<10))
		wide = append(wide, m)
	}
	if out, err = w.PublishList(t.Context(), wide); err != nil || out.Changed != 100 || len(out.Points) < 6 {
		t.Errorf("100 wide rows: %d changesets, %d rows, %v", len(out.Points), out.Changed, err)
	}
}

func TestWithdraw(t *testing.T) {
	w := newWorld(t)
	w.peers.missing = true
	w.publish(in("a", claim.Started))
	if unknown := w.withdraw(claim.Withdrawn, "a", "b", "a"); !slices.Equal(unknown, []fleet.MachineID{"b"}) {
		t.Errorf("unknown = %v", unknown)
	}
	if unknown := w.withdraw(claim.Failed, "a"); unknown != nil {
		t.Errorf("withdrawn again: unknown = %v", unknown)
	}
	if m, _ := w.row("a"); m.Why != claim.Withdrawn {
		t.Errorf("why = %v, want the first", m.Why)
	}
	w.withdraw(claim.Destroyed, "a")
	if m, _ := w.row("a"); m.Why != claim.Destroyed {
		t.Errorf("why = %v, want destroyed: nobody undoes that", m.Why)
	}
}

// A list that ends most machines of a worker needs `allow_shrink`. The error contains
// both numbers.
func TestShrinkingListsMustSaySo(t *testing.T) {
	w := newWorld(t)
	if _, err := w.Reconcile(t.Context(), nil, false); err != nil {
		t.Errorf("an empty list that ends nothing: %v", err)
	}
	w.publish(ins(30)...)
	var shrink *ledger.ShrinkError
	for _, tt := range []struct {
		keep    int
		refused bool
	}{{0, true}, {14, true}, {15, false}} {
		_, err := w.Reconcile(t.Context(), ins(tt.keep), false)
		if errors.As(err, &shrink) != tt.refused {
			t.Errorf("a list of %d of 30: %v, want refused %v", tt.keep, err, tt.refused)
		}
	}
	if r, err := w.Reconcile(t.Context(), ins(5), false); err != nil || len(r.Ended) != 10 {
		t.Errorf("10 ends of 15: %d ended, %v; want them free", len(r.Ended), err)
	}
	if r, err := w.Reconcile(t.Context(), nil, true); err != nil || len(r.Ended) != 5 {
		t.Errorf("an empty list with allow_shrink: %d ended, %v", len(r.Ended), err)
	}
}

func TestRefusedListWritesNothing(t *testing.T) {
	w := newWorld(t)
	w.publish(ins(30)...)
	list := []machine.Input{in("new", claim.Started)}
	if _, err := w.Reconcile(t.Context(), list, false); err == nil {
		t.Fatal("a list that ends 30 is taken")
	}
	if _, ok := w.row("new"); ok {
		t.Error("new is there")
	}
}

func TestReconcileTwiceWritesNothing(t *testing.T) {
	w := newWorld(t)
	w.publish(ins(5)...)
	for range 2 {
		r, err := w.Reconcile(t.Context(), ins(5), false)
		if err != nil || len(r.Written.Points) != 0 || r.Written.Unchanged != 5 {
			t.Errorf("reconcile = %+v, %v; want no changeset", r.Written, err)
		}
	}
}

func TestEndsThatEveryNodeHasAreRemoved(t *testing.T) {
	for _, tt := range []struct {
		name  string
		setup func(*world)
		after time.Duration
		goes  bool
	}{
		{"an end at epoch 1", func(w *world) {}, 0, true},
		{"not while a live node lacks it", func(w *world) { w.peers.missing = true }, 9 * time.Minute, false},
		{"in ten minutes though a live node lacks it", func(w *world) { w.peers.missing = true }, 10 * time.Minute, true},
		{"in ten minutes though a live node does not answer", func(w *world) { w.peers.behind = errors.New("w2 does not answer") }, 10 * time.Minute, true},
		{"whoever else claims the machine", func(w *world) {
			w.other("w2", 1, table.Machine{ID: "a", App: "web", State: claim.Started, Epoch: 2})
		}, 0, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			w := newWorld(t)
			w.publish(in("a", claim.Started), in("b", claim.Started))
			w.withdraw(claim.Withdrawn, "a")
			tt.setup(w)
			w.settleHub()
			_, _, _ = w.RemoveEnded(t.Context()) // RemoveEnded fails if a node does not answer, and continues in the next round
			w.now = w.now.Add(tt.after)
			w.settle()
			if _, there := w.row("a"); there == tt.goes {
				t.Errorf("the row of a is there: %v, want %v", there, !tt.goes)
			}
			if _, there := w.row("b"); !there {
				t.Error("the row of b, which runs, is gone")
			}
		})
	}
}

func has(w *world, id string) bool {
	_, ok := w.row(id)
	return ok
}

func TestSetWorkerKeepsOtherFields(t *testing.T) {
	w := newWorld(t)
	set := func(change func(*table.Worker)) {
		if _, err := w.SetWorker(t.Context(), change); err != nil {
			t.Fatal(err)
		}
	}
	set(func(r *table.Worker) { r.Locality, r.Gateway = "us-east", "10.0.0.1:7000" })
	set(func(r *table.Worker) { r.State = table.WorkerDraining })
	w.scan(table.Workers, func(r store.Row) {
		got, _ := table.WorkerOf(r)
		if diff := cmp.Diff(table.Worker{Worker: "w1", Locality: "us-east", Gateway: "10.0.0.1:7000", State: table.WorkerDraining}, got); diff != "" {
			t.Errorf("worker (-want +got):\n%s", diff)
		}
	})
}

// Every node has received the earlier end. The new end waits for a round of its own.
func TestMachineThatEndedAnewWhileOthersWereAskedStays(t *testing.T) {
	w := newWorld(t)
	w.publish(in("a", claim.Started))
	w.withdraw(claim.Withdrawn, "a")
	w.peers.during = func() {
		w.peers.during = nil
		w.publish(in("a", claim.Started))
		w.withdraw(claim.Failed, "a")
	}
	if removed, _ := w.settle(); removed != 0 || !has(w, "a") {
		t.Errorf("%d rows were removed, a is there: %v", removed, has(w, "a"))
	}
	if removed, _ := w.settle(); removed != 1 {
		t.Errorf("%d rows were removed in the next round, want 1", removed)
	}
}

// overdrawn is a store whose node has exceeded its write budget.
type overdrawn struct{ store.Store }

func (o overdrawn) Update(ctx context.Context, fn func(store.Tx) error) (store.Commit, error) {
	c, err := o.Store.Update(ctx, fn)
	c.Delayed = time.Second
	return c, err
}

func TestPublishTellsHowLongItWasDelayed(t *testing.T) {
	w := newWorld(t)
	slow, err := ledger.New(ledger.Config{Region: "iad", Worker: "w1", Store: overdrawn{w.store}, Index: w.hub, Peers: w.peers, Now: func() time.Time { return w.now }})
	if err != nil {
		t.Fatal(err)
	}
	out, err := slow.SetWorker(t.Context(), func(row *table.Worker) { row.Locality = "us-east" })
	if err != nil || out.Delayed != time.Second {
		t.Errorf("%+v, %v: want a delay of a second", out, err)
	}
}

// The id stays reserved for a day, whatever state the daemon publishes, and longer
// while another worker claims it.
func TestDestroyedIDDoesNotStartAgainForADay(t *testing.T) {
	w := newWorld(t)
	w.publish(in("job", claim.Started), in("other", claim.Started))
	w.withdraw(claim.Destroyed, "job")
	settle := func() {
		t.Helper()
		if _, _, err := w.RemoveEnded(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	refused := func(when string) {
		t.Helper()
		for _, s := range []claim.State{claim.Starting, claim.Started} {
			var destroyed *ledger.DestroyedError
			if _, err := w.Publish(t.Context(), []machine.Input{in("job", s)}); !errors.As(err, &destroyed) {
				t.Errorf("%s, published as %v: %v, want a DestroyedError", when, s, err)
			}
		}
	}
	settle()
	refused("at once")
	w.now = w.now.Add(24*time.Hour - time.Minute)
	settle()
	refused("after almost a day")
	w.other("w2", 1, table.Machine{ID: "job", App: "web", State: claim.Started, Epoch: 1})
	w.now = w.now.Add(time.Hour)
	settle()
	refused("while another worker claims it")
	w.other("w2", 2, table.Machine{ID: "job", App: "web", State: claim.Ended, Why: claim.Withdrawn, Epoch: 1})
	w.now = w.now.Add(time.Hour)
	settle()
	if _, ok := w.row("job"); ok {
		t.Fatal("the row of a destroyed machine is never removed")
	}
	w.publish(in("job", claim.Started))
}

// If a list contains a destroyed machine, the others are published.
func TestListIsTakenWithoutWhatWasDestroyed(t *testing.T) {
	w := newWorld(t)
	w.publish(in("job", claim.Started))
	w.withdraw(claim.Destroyed, "job")
	r, err := w.Reconcile(t.Context(), []machine.Input{in("job", claim.Started), in("new", claim.Started)}, false)
	if err != nil || !slices.Equal(r.Destroyed, []fleet.MachineID{"job"}) || r.Written.Changed != 1 {
		t.Fatalf("reconcile = %+v, %v; want new written and job named", r, err)
	}
	if got := w.StopRequired(); !slices.Equal(got, r.Destroyed) {
		t.Errorf("refused = %v", got)
	}
	w.withdraw(claim.Withdrawn, "job")
	if got := w.StopRequired(); len(got) > 0 {
		t.Errorf("refused = %v after a withdrawal", got)
	}
}
