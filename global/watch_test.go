package global_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/dev/loopback"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport/wire"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
)

// router follows the directory of a node.
type router struct {
	t       *testing.T
	stream  globalv1.DirectoryService_WatchClient
	classes map[string]uint32 // by region/app
	braked  map[string]bool
}

func (w *world) router(n *running) *router {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(w.t.Context(), streamFor)
	w.t.Cleanup(cancel)
	r := &router{t: w.t, classes: map[string]uint32{}, braked: map[string]bool{}}
	conn := w.dial(n, identity.ID{Role: identity.Router, Name: "r1"})
	eventually(w.t, "watch the directory", func() error {
		stream, err := globalv1.NewDirectoryServiceClient(conn).Watch(ctx)
		if err != nil {
			return err
		}
		if err := stream.Send(&globalv1.WatchRequest{Router: "r1"}); err != nil {
			return err
		}
		m, err := stream.Recv()
		if err == nil && m.GetSnapshot().GetFleet() != fleetName {
			w.t.Fatalf("a watch begins with %v", m)
		}
		r.stream = stream
		return err
	})
	return r
}

// until receives messages until done returns true.
func (r *router) until(done func(*globalv1.WatchResponse) bool) {
	r.t.Helper()
	for {
		m, err := r.stream.Recv()
		if err != nil {
			r.t.Fatalf("watch: %v", err)
		}
		if e := m.GetEntry(); e != nil {
			if e.GetRank() == nil {
				r.t.Errorf("entry without a rank: %v", e)
			}
			if p := e.GetPresence(); p != nil {
				r.classes[e.GetRegion()+"/"+p.GetApp()] = p.GetClass()
				r.braked[e.GetRegion()+"/"+p.GetApp()] = e.GetHeld()
			}
		}
		if done(m) {
			return
		}
	}
}

func synced(m *globalv1.WatchResponse) bool { return m.GetSynced() != nil }

func TestAWatchBeginsWholeAndFollowsWithinASecond(t *testing.T) {
	w := newWorld(t)
	nodes := w.trio()
	w.addRegion(nodes[0], "iad")
	w.addRegion(nodes[0], "ams")
	g := w.report(nodes[0], "iad", "iad-1", nil)
	var records []appreport.Record
	for i := range 600 { // more than entriesPerRegion
		records = append(records, g.record(fmt.Sprintf("app-%d", i), 1, nowMs()))
	}
	g.presence(records...)
	g.accepted()
	w.wantApps(nodes[2], "iad", 600)

	r := w.router(nodes[2])
	r.until(synced)
	if len(r.classes) != 600 {
		t.Fatalf("%d apps before synced, want 600", len(r.classes))
	}
	g.presence(g.record("late", 2, nowMs()))
	r.until(func(*globalv1.WatchResponse) bool { return r.classes["iad/late"] == 2 })
}

func TestATokenIsAnsweredWithEveryRegionsConfirmations(t *testing.T) {
	w := newWorld(t)
	g1 := w.start("g1")
	w.addRegion(g1, "iad")
	begin := time.Now()
	g := w.report(g1, "iad", "iad-1", nil)
	token := next(g, (*globalv1.ReportResponse).GetToken).GetToken()
	digest := []byte("0123456789abcdef")
	g.confirmed(&globalv1.Confirmation{
		Region: "iad", Reporter: "iad-1", Generation: wire.EncodeGeneration(generation), Boot: 5, Token: token,
		Algorithm: 1, Digest: digest, OfferedWithdrawals: 2, Withheld: 3, Alone: true,
	})
	r := w.router(g1)
	if err := r.stream.Send(&globalv1.WatchRequest{Token: 77}); err != nil {
		t.Fatal(err)
	}
	r.until(func(m *globalv1.WatchResponse) bool {
		c := m.GetConfirmations()
		if c == nil {
			return false
		}
		got := c.GetConfirmations()
		if c.GetToken() != 77 || len(got) != 1 || string(got[0].GetDigest()) != string(digest) || got[0].GetBoot() != 5 ||
			got[0].GetOfferedWithdrawals() != 2 || got[0].GetWithheld() != 3 || !got[0].GetAlone() || got[0].GetAgeMs() < 0 || got[0].GetAgeMs() > time.Since(begin).Milliseconds() {
			t.Errorf("token 77 was answered with %v", c)
		}
		return true
	})
}

// A router that never reads delays no other router. The node stores its position and no
// queue for it.
func TestAStuckRouterHoldsUpNobody(t *testing.T) {
	w := newWorld(t)
	g1 := w.start("g1")
	w.addRegion(g1, "iad")
	stuck := w.router(g1) // reads no more messages
	r := w.router(g1)
	r.until(synced)
	g := w.report(g1, "iad", "iad-1", nil)
	classes := []appreport.Class{1, 2, 3}
	timestamp := nowMs() - 100_000
	for round := range 15 {
		var records []appreport.Record
		for i := range 400 {
			records = append(records, g.record(fmt.Sprintf("%s-%050d", "app", i), classes[round%3], timestamp+int64(round)))
		}
		g.presence(records...)
		if got := g.accepted(); got != 400 {
			t.Fatalf("round %d: %d accepted, want 400", round, got)
		}
	}
	g.presence(g.record("last", 1, nowMs()))
	r.until(func(*globalv1.WatchResponse) bool { return r.classes["iad/last"] == 1 })
	// When the router reads again, it continues at its position.
	stuck.until(func(*globalv1.WatchResponse) bool { return stuck.classes["iad/last"] == 1 })
	if len(stuck.classes) != 401 {
		t.Errorf("the stuck router learned of %d apps, want 401", len(stuck.classes))
	}
	for app, class := range r.classes {
		if stuck.classes[app] != class {
			t.Errorf("%s: the stuck router has class %d, the other %d", app, stuck.classes[app], class)
		}
	}
}

func TestNobodyIsServedBeforeTheNodeCaughtUp(t *testing.T) {
	w := newWorld(t)
	nobody, err := loopback.Free()
	if err != nil {
		t.Fatal(err)
	}
	lonely := w.start("g1", nobody)
	_, err = w.lookup(lonely, "web", "iad")
	if status.Code(err) != codes.Unavailable {
		t.Errorf("lookup at a node that has met no peer: %v, want Unavailable", err)
	}
	out, err := globalv1.NewDirectoryServiceClient(w.operator(lonely)).Status(t.Context(), &globalv1.StatusRequest{})
	if err != nil || out.GetServing() || out.GetNotServingBecause() == "" {
		t.Errorf("status of it: %v, %v, want not serving and why", out, err)
	}
}

func TestARestartedNodeCatchesUpBeforeItServes(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	nodes := w.trio()
	w.addRegion(nodes[0], "iad")
	g := w.report(nodes[0], "iad", "iad-1", nil)
	g.presence(g.record("old", 1, nowMs()))
	g.accepted()
	w.wantClass(nodes, "old", "iad", 1)
	nodes[2].stop()
	w.addRegion(nodes[0], "nrt") // a whole region is added while the node is down
	n := w.report(nodes[0], "nrt", "nrt-1", nil)
	n.presence(n.record("far", 2, nowMs()))
	n.accepted()
	g.presence(g.record("new", 4, nowMs()), g.record("old", 0, nowMs()))
	g.accepted()
	w.wantClass(nodes[:2], "far", "nrt", 2) // g3 receives it from the nodes that it meets
	w.wantClass(nodes[:2], "new", "iad", 4)
	w.wantClass(nodes[:2], "old", "iad", 0)

	again := w.start("g3", nodes[0].Addresses().Gossip)
	var got uint32
	eventually(t, "g3 serves", func() (err error) {
		got, err = w.lookup(again, "new", "iad")
		return err
	})
	if got != 4 {
		t.Errorf("the first answer after its restart gives class %d, want 4: it served before it had caught up", got)
	}
	w.wantClass([]*running{again}, "far", "nrt", 2)
	w.wantClass([]*running{again}, "old", "iad", 0)
}

func TestARouterThatAsksForItGetsPackedEntries(t *testing.T) {
	const apps = 600
	w := newWorld(t)
	n := w.start("g1")
	w.addRegion(n, "iad")
	g := w.report(n, "iad", "iad-1", nil)
	var records []appreport.Record
	for i := range apps {
		records = append(records, g.record(fmt.Sprintf("app-%d", i), 1, nowMs()))
	}
	g.presence(records...)
	g.accepted()
	w.router(n) // returns once the node serves

	stream, err := globalv1.NewDirectoryServiceClient(w.dial(n, identity.ID{Role: identity.Router, Name: "r2"})).Watch(t.Context())
	if err == nil {
		err = stream.Send(&globalv1.WatchRequest{Router: "r2", Packed: true})
	}
	entries, bytes := 0, 0
	for m := (*globalv1.WatchResponse)(nil); err == nil && !synced(m); {
		if m, err = stream.Recv(); m.GetPackedEntries() != nil {
			var some []*globalv1.DirectoryEntry
			some, err = wire.UnpackEntries(m.GetPackedEntries())
			entries, bytes = entries+len(some), bytes+len(m.GetPackedEntries())
		}
	}
	if err != nil || entries != apps+1 || bytes > 20*apps { // one is the generation
		t.Errorf("%d packed entries in %d bytes: %v", entries, bytes, err)
	}
}
