package corrosion_test

import (
	"context"
	"io"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/corrosiontest"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/fleettest"
	adminpb "github.com/firebreak-dev/firebreak/proto/firebreak/admin/v1"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region"
)

func TestCompareFailsWhileANodeMayHaveUnseenWrites(t *testing.T) {
	t.Parallel()
	fleet := fleettest.New(t)
	start := func(name string, seeds ...string) fleettest.Node {
		return fleet.Node("iad", name, func(cfg *region.Config) {
			cfg.Data = filepath.Join(fleet.Dir, name)
			cfg.Seeds = seeds
		})
	}
	w1 := start("w1")
	m := move{t: t, agent: corrosiontest.Start(t, corrosiontest.Config{Schema: corrosionSchema})}.at(w1.Socket)
	m.addHosts(1)
	m.once().ends(0)
	w2 := start("w2", w1.Gossip)
	passes := func(m move) {
		t.Helper()
		fleettest.Eventually(t, "the comparison passes", func() bool { return m.compare(back).err == nil })
	}
	atW2 := func(sql string) {
		t.Helper()
		if _, err := m.at(w2.Socket).client.Exec(t.Context(), &regionpb.ExecRequest{Statements: []*regionpb.Statement{{Sql: sql}}}); err != nil {
			t.Fatal(err)
		}
	}
	passes(m.at(w2.Socket))
	atW2("UPDATE hosts SET seen = 1") // after its restart, w1 knows w2 only by its writes
	atW2("UPDATE hosts SET seen = NULL")
	passes(m)

	w1.Stop()
	atW2("INSERT INTO hosts (id) VALUES ('unseen')")
	w2.Stop()
	w1 = start("w1")
	m = m.at(w1.Socket)
	m.compare(back).ends(1, "node w2 does not answer", "firebreak leave w2 --no-revoke", "node w1 is not ready")

	w2 = start("w2", w1.Gossip)
	fleettest.Eventually(t, "w2 is heard", func() bool {
		got := m.compare(back)
		got.ends(1)
		return strings.Contains(got.text, `"problems":[]`)
	})
	m.once(back).ends(0, "wrote 1")
	passes(m)

	w2.Stop()
	m.compare(back).ends(1, "node w2 ")
	fleettest.Eventually(t, "w2 is evicted", func() bool {
		_, err := m.admin.EvictWorker(t.Context(), &adminpb.EvictWorkerRequest{Worker: "w2"})
		return err == nil
	})
	passes(m)
}

// reporting is a node with one given peer and one withheld record.
type reporting struct {
	regionpb.RegionServiceClient
	adminpb.AdminServiceClient
	peer     *regionpb.Member
	withheld *adminpb.WithheldRecord
}

func (r *reporting) Status(context.Context, *regionpb.StatusRequest, ...grpc.CallOption) (*regionpb.StatusResponse, error) {
	return &regionpb.StatusResponse{Node: "w1", Fit: true, Withheld: 1, Members: []*regionpb.Member{r.peer}}, nil
}

func (r *reporting) ListWithheld(context.Context, *adminpb.ListWithheldRequest, ...grpc.CallOption) (adminpb.AdminService_ListWithheldClient, error) {
	return &withheldStream{record: r.withheld}, nil
}

type withheldStream struct {
	grpc.ClientStream
	record *adminpb.WithheldRecord
	sent   bool
}

func (s *withheldStream) Recv() (*adminpb.ListWithheldResponse, error) {
	if s.sent {
		return nil, io.EOF
	}
	s.sent = true
	return &adminpb.ListWithheldResponse{Records: []*adminpb.WithheldRecord{s.record}}, nil
}

func TestCompareCountsOnlyNodesAndRecordsThatCanHideAWrite(t *testing.T) {
	t.Parallel()
	m := startMove(t, corrosionSchema)
	m.once().ends(0)
	node := &reporting{RegionServiceClient: m.client, withheld: &adminpb.WithheldRecord{Table: "other"}}
	m.client = node
	m.admin = node

	node.peer = &regionpb.Member{Node: "w2", State: "expired", CaughtUp: new(false)}
	m.compare().ends(0, "only expired hosts have: w2")

	node.peer = &regionpb.Member{Node: "w2", State: "alive", Connected: true, CaughtUp: new(false)}
	m.compare().ends(1, "its writes have not reached w1 yet: raise --grace")
	m.compare(grace(time.Minute, func() { node.peer.CaughtUp = new(true) })).ends(0)

	node.withheld.Table = "hosts"
	m.compare().ends(1, "1 records that it cannot apply")
	node.withheld.Stub = true
	m.compare().ends(0)
}
