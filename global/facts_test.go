package global_test

import (
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/presence"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/lab/store/diskfault"
	adminv1 "github.com/firebreak-dev/firebreak/proto/firebreak/admin/v1"
	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
)

// wantStatus waits until the status of a node is as wanted.
func (w *world) wantStatus(n *running, what string, ok func(*globalv1.StatusResponse) bool) {
	w.t.Helper()
	client := globalv1.NewDirectoryServiceClient(w.operator(n))
	eventually(w.t, what, func() error {
		s, err := client.Status(w.t.Context(), &globalv1.StatusRequest{})
		if err == nil && !ok(s) {
			err = fmt.Errorf("status: %v", s)
		}
		return err
	})
}

func TestANodeWithAFullDiskServesAgainOnlyWhenItHasCaughtUp(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	disk := diskfault.MountTmpfs(t, filepath.Join(w.dir, "g2"))
	good := w.start("g1")
	full := w.start("g2", good.Addresses().Gossip)
	w.addRegion(good, "iad")
	g := w.report(good, "iad", "iad-1", nil)
	g.presence(g.record("web", 1, nowMs()))
	w.wantClass([]*running{full}, "web", "iad", 1)
	follower := w.router(full)
	follower.until(synced)

	free, err := disk.Fill()
	if err != nil {
		t.Fatal(err)
	}
	var records []presence.Record
	for i := range 300 {
		records = append(records, g.record(fmt.Sprint("app-", i), 1, nowMs()))
	}
	g.presence(records...)
	w.wantStatus(full, "it says that it cannot write", func(s *globalv1.StatusResponse) bool {
		return !s.GetServing() && s.GetFacts().GetDisk().GetWriteError() != "" && slices.Contains(s.GetAlarmKinds(), "disk")
	})
	_ = follower.stream.Send(&globalv1.WatchRequest{Token: 1}) // the watch may have ended already
	for err == nil {
		_, err = follower.stream.Recv()
	}
	if !strings.Contains(err.Error(), "cannot write") {
		t.Errorf("the router's watch ends with %v", err)
	}

	if err := free(); err != nil {
		t.Fatal(err)
	}
	w.wantStatus(full, "it serves again", (*globalv1.StatusResponse).GetServing)
	if class, err := w.lookup(full, "app-299", "iad"); class != 1 {
		t.Errorf("it serves without the last app: %v", err)
	}
}

func TestTheLastNodeGoesOnServingWhenAllDisksAreFull(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	disk1 := diskfault.MountTmpfs(t, filepath.Join(w.dir, "g1"))
	disk2 := diskfault.MountTmpfs(t, filepath.Join(w.dir, "g2"))
	g1 := w.start("g1")
	g2 := w.start("g2", g1.Addresses().Gossip)
	w.wantStatus(g1, "g1 serves", (*globalv1.StatusResponse).GetServing)
	w.wantStatus(g2, "g2 serves", (*globalv1.StatusResponse).GetServing)

	if _, err := disk2.Fill(); err != nil {
		t.Fatal(err)
	}
	w.wantStatus(g2, "g2 stops serving", func(s *globalv1.StatusResponse) bool { return !s.GetServing() })
	if _, err := disk1.Fill(); err != nil {
		t.Fatal(err)
	}
	var since int64 // when g1 first said that it cannot write
	w.wantStatus(g1, "g1 cannot write for two seconds", func(s *globalv1.StatusResponse) bool {
		if !s.GetServing() {
			t.Fatalf("g1 does not serve: %s", s.GetNotServingBecause())
		}
		if since == 0 && s.GetFacts().GetDisk().GetWriteError() != "" {
			since = nowMs()
		}
		return since > 0 && nowMs()-since > 2000
	})
}

func TestStatusListsTheRoutersThatFollow(t *testing.T) {
	w := newWorld(t)
	n := w.start("g1")
	w.wantStatus(n, "it serves", (*globalv1.StatusResponse).GetServing)
	for sent, want := range map[string]string{
		"r1.example.com:7601": "r1.example.com:7601", "[::]:7601": net.JoinHostPort("127.0.0.1", "7601"), "": "", "no port": "",
	} {
		stream, err := globalv1.NewDirectoryServiceClient(w.dial(n, identity.ID{Role: identity.Router, Name: "r1"})).Watch(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if err := stream.Send(&globalv1.WatchRequest{Router: "another", Address: sent}); err != nil {
			t.Fatal(err)
		}
		w.wantStatus(n, "r1 follows from "+want, func(s *globalv1.StatusResponse) bool {
			all := s.GetFollowers()
			return len(all) == 1 && all[0].GetName() == "r1" && all[0].GetAddress() == want
		})
		if err := stream.CloseSend(); err != nil {
			t.Fatal(err)
		}
		w.wantStatus(n, "nobody follows", func(s *globalv1.StatusResponse) bool { return len(s.GetFollowers()) == 0 })
	}
}

func TestStatusListsAnEvictedNodeUntilItIsBack(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	g1 := w.start("g1")
	g2 := w.start("g2", g1.Addresses().Gossip)
	is := func(heard uint32, evicted ...string) func(*globalv1.StatusResponse) bool {
		return func(s *globalv1.StatusResponse) bool {
			return s.GetFacts().GetGossip().GetHeard() == heard && slices.Equal(s.GetEvicted(), evicted)
		}
	}
	w.wantStatus(g1, "g1 hears g2", is(1))
	g2.stop()
	admin := adminv1.NewAdminServiceClient(w.operator(g1))
	eventually(t, "evict g2", func() error {
		_, err := admin.EvictWorker(t.Context(), &adminv1.EvictWorkerRequest{Worker: "g2"})
		return err
	})
	w.wantStatus(g1, "g2 is evicted", is(0, "g2"))
	g2 = w.start("g2", g1.Addresses().Gossip)
	w.wantStatus(g1, "g2 is back", is(1))
	w.wantStatus(g2, "g2 has not crashed", func(s *globalv1.StatusResponse) bool { return is(1)(s) && s.GetFacts().GetCrashes() == 0 })
}
