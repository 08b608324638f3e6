package watch_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/evidence"
	"github.com/firebreak-dev/firebreak/internal/lab/memstore"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/internal/machines/machineindex"
	"github.com/firebreak-dev/firebreak/region/table"
	"github.com/firebreak-dev/firebreak/region/watch"
)

func want(t *testing.T, got []string, want ...string) {
	t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("events (-want +got):\n%s", diff)
	}
}

func TestAppWatchIsASnapshotAndThenChanges(t *testing.T) {
	n := start(t, &memstore.Disk{})
	n.put(mach("m1", "web"), mach("m2", "web"), mach("x", "api"))
	c := n.watch(app(1, "web"))
	got, _ := c.until(synced)
	want(t, got, "snapshot", "+m1", "+m2", "synced")

	n.put(mach("y", "api")) // no client here watches api
	m := mach("m1", "web")
	m.State = claim.Stopping
	n.put(m)
	got, _ = c.until(says("+m1 unroutable"))
	want(t, got, "+m1 unroutable")

	m.State, m.Why = claim.Ended, claim.Withdrawn
	n.put(m)
	got, _ = c.until(says("-m1"))
	want(t, got, "-m1")

	n.put(mach("m2", "api")) // now a machine of another app
	got, _ = c.until(says("-m2 elsewhere"))
	want(t, got, "-m2 elsewhere")
}

func TestHealthAndDrainingAreToldAgain(t *testing.T) {
	n := start(t, &memstore.Disk{})
	n.put(mach("m1", "web"))
	c := n.watch(app(1, "web"))
	c.until(synced)
	n.write(func(tx store.Tx) error {
		return tx.Put(table.Health, table.HealthRow{Worker: "w1", ID: "m1", Status: claim.Failing, Since: 1}.Row())
	})
	got, _ := c.until(says("+m1 unroutable"))
	want(t, got, "+m1 unroutable")
	n.write(func(tx store.Tx) error { return tx.Delete(table.Health, record.Of("w1"), record.Of("m1")) })
	got, _ = c.until(says("+m1"))
	want(t, got, "+m1")
	n.write(func(tx store.Tx) error {
		return tx.Put(table.Workers, table.Worker{Worker: "w1", State: table.WorkerDraining}.Row())
	})
	got, _ = c.until(says("+m1 suspect"))
	want(t, got, "+m1 suspect")
}

func TestSuspectContestedAndUnconfirmedAreToldAgain(t *testing.T) {
	n := start(t, &memstore.Disk{})
	n.put(mach("m1", "web"))
	c := n.watch(app(1, "web"))
	c.until(synced)
	n.hub.SetSuspects(map[fleet.Worker]evidence.Node{"w1": evidence.NodeDown})
	got, _ := c.until(says("+m1 suspect"))
	want(t, got, "+m1 suspect")
	n.hub.SetSuspects(nil)
	c.until(says("+m1"))
	n.hub.SetUnconfirmed(map[machineindex.Key]bool{{Worker: "w1", ID: "m1"}: true})
	got, _ = c.until(says("+m1 unconfirmed"))
	want(t, got, "+m1 unconfirmed")
	n.hub.SetUnconfirmed(nil)
	c.until(says("+m1"))

	other := mach("m1", "web")
	other.Worker = "w2"
	n.remote(record.Incarnation{Node: "w2", Boot: 1, Bits: 2}, 1, machineRecord(t, other))
	got, _ = c.until(says("+m1 contested"))
	second, _ := c.until(says("+m1 contested"))
	want(t, append(got, second...), "+m1 contested", "+m1 contested")
}

func TestTableAndKeyWatch(t *testing.T) {
	n := start(t, &memstore.Disk{})
	n.write(func(tx store.Tx) error {
		return tx.Put(table.Probe, store.Row{record.Of("w1"), record.Of(1)})
	})
	c := n.watch(
		&regionv1.WatchInterest{Id: 1, What: &regionv1.WatchInterest_Table{Table: table.Probe}},
		&regionv1.WatchInterest{Id: 2, What: &regionv1.WatchInterest_Key{Key: &regionv1.WatchKey{
			Table: table.Probe, Key: []*clusterv1.Value{{Kind: &clusterv1.Value_Text{Text: []byte("w9")}}}}}},
	)
	got := map[uint64][]string{} // the events of two interests may interleave
	for range 6 {
		ev := c.next()
		id := uint64(ev.GetInterest())
		got[id] = append(got[id], say(ev))
	}
	want(t, got[1], "snapshot", "row 1", "synced")
	want(t, got[2], "snapshot", "deleted", "synced")
	n.write(func(tx store.Tx) error {
		return tx.Put(table.Probe, store.Row{record.Of("w1"), record.Of(2)})
	})
	ev := c.next()
	if say(ev) != "row 2" || ev.GetInterest() != 1 {
		t.Errorf("event = %v of interest %d, want row 2 of the table's", say(ev), ev.GetInterest())
	}
	n.write(func(tx store.Tx) error { return tx.Delete(table.Probe, record.Of("w1")) })
	if ev := c.next(); say(ev) != "deleted" {
		t.Errorf("event = %v, want deleted", say(ev))
	}
}

func TestAWriteBeforeAWatchComesOnceThoughTheHubLags(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startWith(t, &memstore.Disk{}, func(store.Entry) { time.Sleep(time.Second) })
		put := func(value int) func(store.Tx) error {
			return func(tx store.Tx) error { return tx.Put(table.Probe, store.Row{record.Of("w1"), record.Of(value)}) }
		}
		n.write(put(1))
		if _, err := n.store.Update(t.Context(), put(2)); err != nil {
			t.Fatal(err)
		}
		c := n.watch(&regionv1.WatchInterest{Id: 1, What: &regionv1.WatchInterest_Table{Table: table.Probe}})
		got, _ := c.until(synced)
		time.Sleep(time.Minute)
		n.write(put(3))
		want(t, append(got, say(c.next())), "snapshot", "row 2", "synced", "row 3")
	})
}

// A watch of an invalid app, table or key is refused, and the other interests of the
// stream continue.
func TestRefusedInterestsSayWhyAndHarmNoOther(t *testing.T) {
	n := start(t, &memstore.Disk{})
	c := n.watch(app(1, "web"))
	c.until(synced)
	key := func(cols ...*clusterv1.Value) *regionv1.WatchInterest {
		return &regionv1.WatchInterest{Id: 2, What: &regionv1.WatchInterest_Key{Key: &regionv1.WatchKey{Table: table.Probe, Key: cols}}}
	}
	for _, tt := range []struct {
		i    *regionv1.WatchInterest
		want string
	}{
		{app(0, "web"), "another id"},
		{app(1, "web"), "already"},
		{app(2, ""), "empty"},
		{app(2, "No"), "lower-case"},
		{&regionv1.WatchInterest{Id: 2}, "an app, a table or a key"},
		{&regionv1.WatchInterest{Id: 2, What: &regionv1.WatchInterest_Table{Table: "sqlite_master"}}, "no replicated table"},
		{key(), "the key is empty"},
		{key(&clusterv1.Value{}, &clusterv1.Value{}), "has 1 columns"},
		{key(&clusterv1.Value{}), "NULL"},
	} {
		c.add(tt.i)
		if ev := c.next(); !strings.HasPrefix(say(ev), "refused: ") || !strings.Contains(say(ev), tt.want) {
			t.Errorf("%v: %s, want a refusal that says %q", tt.i, say(ev), tt.want)
		}
	}
	n.put(mach("m1", "web"))
	got, _ := c.until(says("+m1"))
	want(t, got, "+m1")
}

func TestStreamThatDoesNotSayWhoItIsIsRefused(t *testing.T) {
	n := start(t, &memstore.Disk{})
	c := &client{t: t, ctx: t.Context(), in: make(chan *regionv1.WatchRequest, 1)}
	c.in <- &regionv1.WatchRequest{Part: &regionv1.WatchRequest_Add{Add: app(1, "web")}}
	if err := n.srv.Serve(c); !errors.Is(err, watch.ErrHello) {
		t.Errorf("Serve = %v, want ErrHello", err)
	}
}

func TestRemovedInterestIsToldNothing(t *testing.T) {
	n := start(t, &memstore.Disk{})
	c := n.watch(app(1, "web"), app(2, "api"))
	c.until(synced)
	c.until(synced)
	c.say(&regionv1.WatchRequest{Part: &regionv1.WatchRequest_Remove{Remove: 1}})
	c.add(app(3, "third")) // once this is answered, the removal has been handled
	c.until(synced)
	n.put(mach("m1", "web"), mach("m2", "api"))
	got, _ := c.until(says("+m2"))
	want(t, got, "+m2")
}

func TestResumeTellsOnlyWhatChanged(t *testing.T) {
	for _, restart := range []bool{false, true} {
		t.Run(fmt.Sprintf("restart=%v", restart), func(t *testing.T) {
			n := start(t, &memstore.Disk{})
			n.put(mach("m1", "web"), mach("m2", "web"))
			c := n.watch(app(1, "web"))
			_, position := c.until(synced)
			c.end()

			n.put(mach("m3", "web"), mach("x", "api"))
			m := mach("m1", "web")
			m.State = claim.Stopping
			n.put(m)
			if restart {
				n.stop()
				n = start(t, n.disk)
			}
			c = n.watch(app(1, "web", position...))
			got, position := c.until(synced)
			if !restart {
				want(t, got, "+m3", "+m1 unroutable", "synced")
				c.end()
				c = n.watch(app(1, "web", position...))
				got, _ = c.until(synced)
				want(t, got, "synced")
				return
			}
			// x now belongs to another app, and the store does not keep the app before.
			// So the client gets either only this change or a new snapshot.
			slices.Sort(got)
			want(t, got, "+m1 unroutable", "+m2", "+m3", "resync", "snapshot", "synced")
		})
	}
}

func TestResumeOverARestartNeedsNoSnapshotIfNothingElseChanged(t *testing.T) {
	n := start(t, &memstore.Disk{})
	n.put(mach("m1", "web"), mach("m2", "web"))
	c := n.watch(app(1, "web"))
	_, position := c.until(synced)
	c.end()
	n.put(mach("m3", "web"))
	n.stop()
	n = start(t, n.disk)
	c = n.watch(app(1, "web", position...))
	got, _ := c.until(synced)
	want(t, got, "+m3", "synced")
}

// Readers see the end of a boot before the node has written it.
func TestResumeSendsAllMachinesOnlyAfterAReboot(t *testing.T) {
	startIn := func(boot string, disk *memstore.Disk) *node {
		return startConfigured(t, disk, func(c *watch.Config) {
			c.Worker = "w1"
			c.Boot = boot
		})
	}
	m := mach("m1", "web")
	m.Metadata = `{"firebreak":{"boot":"1"}}`
	for boot, words := range map[string][]string{"1": {"synced"}, "2": {"+m1", "synced"}} {
		n := startIn("", &memstore.Disk{}) // its positions name no boot
		n.put(m)
		c := n.watch(app(1, "web"))
		_, position := c.until(synced)
		c.end()
		n.stop()
		got, _ := startIn(boot, n.disk).watch(app(1, "web", position...)).until(synced)
		want(t, got, words...)
	}
}

func TestResumeTellsWhatIsGone(t *testing.T) {
	n := start(t, &memstore.Disk{})
	n.put(mach("m1", "web"), mach("m2", "web"))
	c := n.watch(app(1, "web"))
	_, position := c.until(synced)
	c.end()
	n.write(func(tx store.Tx) error { return tx.Delete(table.Machines, record.Of("w1"), record.Of("m1")) })
	n.put(mach("m2", "api"))
	c = n.watch(app(1, "web", position...))
	got, _ := c.until(synced)
	want(t, got, "-m1", "-m2 elsewhere", "synced")
}

func TestResumeTellsWhoBecameSuspectMeanwhile(t *testing.T) {
	n := start(t, &memstore.Disk{})
	n.put(mach("m1", "web"))
	c := n.watch(app(1, "web"))
	_, position := c.until(synced)
	c.end()
	n.hub.SetSuspects(map[fleet.Worker]evidence.Node{"w1": evidence.NodeDown})
	c = n.watch(app(1, "web", position...))
	got, _ := c.until(synced)
	want(t, got, "+m1 suspect", "synced")
}

func TestARestartThatTakesTooLongReachesOpenAndResumedWatches(t *testing.T) {
	n := start(t, &memstore.Disk{})
	n.put(mach("m1", "web"))
	n.hub.SetSuspects(map[fleet.Worker]evidence.Node{"w1": evidence.NodeRestarting})
	c := n.watch(app(1, "web"))
	c.until(says("+m1 suspect restarting"))
	_, position := c.until(synced)
	n.hub.SetSuspects(map[fleet.Worker]evidence.Node{"w1": evidence.NodeDown})
	c.until(says("+m1 suspect"))
	got, _ := n.watch(app(1, "web", position...)).until(synced)
	want(t, got, "+m1 suspect", "synced")
}

func TestPositionOffTheLineIsAResync(t *testing.T) {
	n := start(t, &memstore.Disk{})
	n.put(mach("m1", "web"))
	c := n.watch(app(1, "web"))
	_, position := c.until(synced)
	c.end()
	other := start(t, &memstore.Disk{}) // a store with the same name and another disk
	for i, p := range [][]byte{position, {1, 2, 3}, {9}} {
		c = other.watch(app(uint64(i)+1, "web", p...))
		got, _ := c.until(synced)
		want(t, got, "resync", "snapshot", "synced")
		c.end()
	}
}

// A client that does not read delays no other client and needs only a bounded queue.
// Later it receives the newest value of each key once.
func TestSlowClientIsToldTheNewestValueOfEachKey(t *testing.T) {
	n := start(t, &memstore.Disk{})
	n.put(mach("m1", "web"))
	slow := n.watch(app(1, "web"))
	slow.until(synced)
	for i := range 200 {
		m := mach("m1", "web")
		m.Image = fmt.Sprint(i)
		n.put(m)
	}
	seen := 0
	for {
		seen++
		if slow.next().GetMachine().GetImage() == "199" {
			break
		}
	}
	if seen > 5 {
		t.Errorf("%d events for one key of a slow client: want them told as one", seen)
	}
}

func TestSameAnswerIsNotToldTwice(t *testing.T) {
	n := start(t, &memstore.Disk{})
	n.put(mach("m1", "web"))
	c := n.watch(app(1, "web"))
	c.until(synced)
	// A row with the same id in another app makes the machine contested, and changes
	// nothing else for this app. A further state of that row changes nothing.
	w := record.Incarnation{Node: "w2", Boot: 1, Bits: 2}
	other := mach("m1", "api")
	other.Worker = "w2"
	n.remote(w, 1, machineRecord(t, other))
	c.until(says("+m1 contested"))
	other.Image = "new"
	n.remote(w, 2, machineRecord(t, other))
	n.put(mach("m2", "web"))
	got, _ := c.until(says("+m2"))
	want(t, got, "+m2")
}

func TestCountsAndEndsFollowTheFeed(t *testing.T) {
	n := start(t, &memstore.Disk{})
	_, changed := n.hub.Counts()
	n.put(mach("m1", "web"), mach("m2", "web"))
	<-changed
	counts, changed := n.hub.Counts()
	if counts["web"] != 2 || n.hub.Claims() != 2 {
		t.Errorf("counts = %v, claims %d", counts, n.hub.Claims())
	}
	m := mach("m1", "web")
	m.State = claim.Ended
	before := time.Now()
	n.put(m)
	<-changed
	if age := n.hub.NewestEnd("web"); age < 0 || age > time.Since(before) {
		t.Errorf("newest end of web = %v, want just now", age)
	}
}

// An app may lose its last machine while the hub is behind the feed and has to reload
// all rows.
func TestAppThatVanishesDuringAReloadCountsAsChanged(t *testing.T) {
	st, err := memstore.Open(memstore.Config{Fleet: "f", Cluster: "region/iad", Node: "w1", Tables: table.All(), Keep: 2})
	if err != nil {
		t.Fatal(err)
	}
	has, goOn := make(chan struct{}), make(chan struct{})
	hub, err := watch.New(watch.Config{Region: "iad", Store: st, OnEntry: func(store.Entry) {
		select {
		case has <- struct{}{}:
			<-goOn
		case <-goOn:
		}
	}})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- hub.Run(ctx) }()
	<-hub.Ready()
	n := &node{t: t, store: st, hub: hub}
	update := func(fn func(store.Tx) error) {
		if _, err := st.Update(t.Context(), fn); err != nil {
			t.Fatal(err)
		}
	}
	update(func(tx store.Tx) error { return tx.Put(table.Machines, mach("m1", "web").Row()) })
	<-has
	if got := hub.TakeChangedApps(9); !slices.Equal(got, []fleet.App{"web"}) {
		t.Errorf("touched at first: %q", got)
	}
	update(func(tx store.Tx) error { return tx.Delete(table.Machines, record.Of("w1"), record.Of("m1")) })
	for i := range 5 {
		update(func(tx store.Tx) error { return tx.Put(table.Machines, mach(fmt.Sprint("n", i), "api").Row()) })
	}
	close(goOn)
	n.settle()
	if got := hub.TakeChangedApps(9); !slices.Contains(got, "web") {
		t.Errorf("touched %q, and not the app that went", got)
	}
	cancel()
	if err := errors.Join(<-done, st.Close()); err != nil {
		t.Error(err)
	}
}

func TestOnlyAChangeOfItsRowSaysWhenAMachineWasCommitted(t *testing.T) {
	n := start(t, &memstore.Disk{})
	n.put(mach("old", "web"))
	c := n.watch(app(1, "web"))
	times := func(word string) (got *regionv1.ChangeTimes) {
		c.until(func(ev *regionv1.WatchResponse) bool { got = ev.GetTimes(); return say(ev) == word })
		return got
	}
	if got := times("+old"); got != nil {
		t.Errorf("a machine of the snapshot has the times %v", got)
	}
	c.until(synced)

	m := mach("new", "web")
	m.Worker = "w2"
	change := record.Changeset{Incarnation: record.Incarnation{Node: "w2", Boot: 5, Bits: 1}, Sequence: 1, Wall: 7000, Records: []record.Record{machineRecord(t, m)}}
	if _, err := n.store.Push(t.Context(), []record.Changeset{change}); err != nil {
		t.Fatal(err)
	}
	if got := times("+new"); got.GetCommittedUnixUs() != 7_000_500 || got.GetSentUnixUs() == 0 {
		t.Errorf("a change that was committed at 7000 ms has the times %v", got)
	}
	n.hub.SetSuspects(map[fleet.Worker]evidence.Node{"w2": evidence.NodeDown})
	if ev := c.next(); ev.GetMachine().GetId() != "new" || ev.GetTimes() != nil {
		t.Errorf("its worker became suspect: %v", ev)
	}
}
