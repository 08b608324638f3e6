package region_test

import (
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// Routers reach only the gateways of a region, so a gateway also returns the status of
// the other nodes.
func TestStatusIncludesTheOtherNodes(t *testing.T) {
	c := newCluster(t, "w1", "w2")
	w1, w2 := c.nodes["w1"], c.nodes["w2"]
	var all *regionv1.StatusResponse
	eventually(t, "w1 hears of w2", func() bool {
		var err error
		all, err = w1.daemon.Status(minute(t), &regionv1.StatusRequest{Nodes: true})
		return err == nil && len(all.GetNodes()) == 1
	})
	if got := all.GetNodes()[0]; got.GetNode() != "w2" || got.GetGrpc() != w2.addr.GRPC || got.GetDatabaseBytes() == 0 || got.GetDiskFreeBytes() == 0 || len(got.GetMembers()) > 0 {
		t.Errorf("w1 says of w2: %v", got)
	}
	eventually(t, "w1 tells all of w2", func() bool {
		got, err := w1.daemon.Status(minute(t), &regionv1.StatusRequest{Node: "w2"})
		return err == nil && got.GetNode() == "w2" && len(got.GetMembers()) == 1 && got.GetChanges() > 0
	})
	if _, err := w1.daemon.Status(minute(t), &regionv1.StatusRequest{Node: "w3"}); status.Code(err) != codes.NotFound {
		t.Errorf("asked for a node that there is not: %v", err)
	}
	w2.stop()
	if _, err := w1.daemon.Status(minute(t), &regionv1.StatusRequest{Node: "w2"}); status.Code(err) != codes.Unavailable {
		t.Errorf("asked for a node that is down: %v", err)
	}
}

// Otherwise a restart would remove a dead node from status and end its alarm.
func TestANodeThatIsDownStaysAMemberOverRestarts(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "w1", "w2")
	c.together()
	c.nodes["w2"].publish(mach("m2", "web"))
	eventually(t, "w1 has a row of w2", func() bool { return has(c.nodes["w1"], "m2") })
	c.nodes["w2"].stop()
	c.nodes["w1"].stop()
	members := c.start("w1").status().GetMembers()
	if len(members) != 1 || members[0].GetNode() != "w2" || members[0].GetState() == "alive" {
		t.Errorf("w1 knows %v", members)
	}
}
