package global_test

import (
	"fmt"
	"net"
	"slices"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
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
