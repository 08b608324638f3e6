package region_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

func TestPublishedMachineIsSeenOnEveryNode(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "w1", "w2", "w3")
	c.together()
	w := c.nodes["w1"].publish(mach("m1", "web"))
	if len(w.GetPoints()) != 1 || w.GetChanged() != 1 {
		t.Fatalf("written = %v, want one changeset of one row", w)
	}
	for _, n := range c.nodes {
		got := n.list("web", w.GetPoints()...)
		if len(got) != 1 || got[0].GetWorker() != "w1" || !got[0].GetRoutable() || got[0].GetSuspect() || got[0].GetEpoch() != 1 {
			t.Errorf("%s: machines = %v", n.name, got)
		}
		rows, end, err := n.query(`SELECT worker, id, app FROM fleet_current`)
		if err != nil || len(rows) != 1 || rows[0][1] != "m1" {
			t.Errorf("%s: fleet_current = %v, %v", n.name, rows, err)
		}
		if end.GetCoverage().GetState() != clusterv1.CoverageState_COVERAGE_STATE_LIVE || end.GetRows() != 1 {
			t.Errorf("%s: end = %v, want live", n.name, end)
		}
	}
	again := c.nodes["w1"].publish(mach("m1", "web"))
	if len(again.GetPoints()) != 0 || again.GetUnchanged() != 1 || len(again.GetStanding()) != 1 {
		t.Errorf("the same again = %v, want no changeset and the one that stands", again)
	}
}

// A client sees its own write at once when it reads from the same node, without waiting
// for a point.
func TestANodeShowsItsOwnWritesAtOnce(t *testing.T) {
	t.Parallel()
	n := newCluster(t, "w1").nodes["w1"]
	for i := range 50 {
		id := fmt.Sprintf("m%d", i)
		n.publish(mach(id, "web"))
		if got := len(n.list("web")); got != i+1 {
			t.Fatalf("%d of %d machines", got, i+1)
		}
		if got, err := n.daemon.GetMachine(minute(t), &regionv1.GetMachineRequest{Id: id}); err != nil || len(got.GetClaims()) != 1 {
			t.Fatalf("%s: %v, %v", id, got, err)
		}
	}
}

// A scope of a later version is refused with an error that lists the known ones.
func TestWaitNamesTheNodesThatLackAPoint(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "w1", "w2", "w3")
	c.together()
	w := c.nodes["w1"].publish(mach("m1", "web"))
	resp, err := c.nodes["w2"].daemon.Wait(minute(t), &regionv1.WaitRequest{Points: w.GetPoints(), Scope: regionv1.WaitScope_WAIT_SCOPE_REGION, TimeoutMs: 60_000})
	if err != nil || !resp.GetReached() {
		t.Errorf("wait for the region = %v, %v", resp, err)
	}
	next := w.GetPoints()[0]
	next.Version += 1000
	eventually(t, "each node says in time that it lacks two points", func() bool {
		resp, err = c.nodes["w2"].daemon.Wait(minute(t), &regionv1.WaitRequest{
			Points: []*clusterv1.Point{next, {Node: "nobody", Version: 1}}, Scope: regionv1.WaitScope_WAIT_SCOPE_REGION, TimeoutMs: 600})
		if err != nil || resp.GetReached() {
			t.Fatalf("wait for what is not there = %v, %v", resp, err)
		}
		return len(resp.GetLacks()) == 6
	})
	for _, l := range resp.GetLacks() {
		want := "gap"
		if l.GetPoint().GetNode() == "nobody" {
			want = "unknown writer"
		}
		if l.GetReason() != want {
			t.Errorf("%s lacks %v: %q, want %q", l.GetNode(), l.GetPoint(), l.GetReason(), want)
		}
	}
	_, err = c.nodes["w2"].daemon.Wait(minute(t), &regionv1.WaitRequest{Points: w.GetPoints(), Scope: 9})
	if status.Code(err) != codes.InvalidArgument || !strings.Contains(err.Error(), "scope 9") {
		t.Errorf("a scope of a newer version is answered as if it were known: %v", err)
	}
}

func TestWithdrawnMachineIsRemovedEverywhereOnceSettled(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "w1", "w2", "w3")
	c.together()
	n := c.nodes["w1"]
	n.publish(mach("m1", "web"), mach("m2", "web"))
	resp := n.withdraw("m1", "never")
	if len(resp.GetUnknown()) != 1 || resp.GetUnknown()[0] != "never" {
		t.Errorf("unknown = %v, want [never]", resp.GetUnknown())
	}
	for _, o := range c.nodes {
		eventually(t, "the row is gone on "+o.name, func() bool {
			rows, _, err := o.query(`SELECT id FROM fleet_machines`)
			return err == nil && len(rows) == 1 && rows[0][0] == "m2"
		})
	}
}

func TestReconcileIsIdempotentAndHealsDrift(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "w1", "w2")
	c.together()
	n := c.nodes["w1"]
	n.publish(mach("m1", "web"), mach("m2", "web"))
	resp, err := n.reconcile(false, mach("m2", "web"), mach("m3", "api"))
	if err != nil || !slices.Equal(resp.GetEnded(), []string{"m1"}) {
		t.Fatalf("reconcile = %v, %v; want m1 ended", resp, err)
	}
	eventually(t, "m1 has ended", func() bool {
		rows, _, err := n.query(`SELECT id FROM fleet_machines`)
		return err == nil && len(rows) == 2
	})
	resp, err = n.reconcile(false, mach("m2", "web"), mach("m3", "api"))
	if err != nil || len(resp.GetWritten().GetPoints()) != 0 || resp.GetWritten().GetUnchanged() != 2 || len(resp.GetEnded()) != 0 {
		t.Errorf("the same list again = %v, %v; want no changeset", resp, err)
	}
	if _, err := n.reconcile(false); status.Code(err) != codes.FailedPrecondition {
		t.Errorf("empty list = %v, want a refusal", err)
	}
	if resp, err = n.reconcile(true); err != nil || len(resp.GetEnded()) != 2 {
		t.Errorf("empty list with allow_shrink = %v, %v; want both ended", resp, err)
	}
}

// An empty text, a comment alone, two statements and a NUL byte are refused. A query
// that exceeds its time, rows or bytes fails with RESOURCE_EXHAUSTED and names the
// limit.
func TestQueriesThatWriteOrNeverEndAreRefusedAndHarmNothing(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "w1")
	n := c.nodes["w1"]
	n.publish(mach("m1", "web"))
	for _, sql := range []string{
		`DELETE FROM fleet_machines`, `INSERT INTO fleet_probe VALUES ('w1', 1)`, `UPDATE fleet_machines SET app = 'x'`,
		`ATTACH DATABASE '/tmp/x' AS x`, `SELECT load_extension('x')`, `PRAGMA journal_mode = DELETE`, `DROP VIEW fleet_current`,
		`SELECT`, ``, `;`, `-- nothing`, `/* nothing */`, "\x00", `SELECT 1; DELETE FROM fleet_machines`, `VACUUM INTO '/tmp/x'`,
	} {
		if _, _, err := n.query(sql); status.Code(err) != codes.InvalidArgument {
			t.Errorf("%s: %v, want INVALID_ARGUMENT", sql, err)
		}
	}
	s, err := n.daemon.Query(minute(t), &regionv1.QueryRequest{
		Sql: `WITH RECURSIVE n(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM n) SELECT count(*) FROM n`, TimeoutMs: 300})
	if err != nil {
		t.Fatal(err)
	}
	for err == nil {
		_, err = s.Recv()
	}
	if status.Code(err) != codes.ResourceExhausted {
		t.Errorf("a query that never ends = %v, want RESOURCE_EXHAUSTED", err)
	}
	eventually(t, "a caller that waits for less hears why it got nothing", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		s, err := n.daemon.Query(ctx, &regionv1.QueryRequest{Sql: `WITH RECURSIVE n(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM n) SELECT count(*) FROM n`})
		for err == nil {
			_, err = s.Recv()
		}
		return strings.Contains(err.Error(), "the caller's deadline has passed")
	})
	if rows, _, err := n.query(`SELECT id FROM fleet_machines`); err != nil || len(rows) != 1 {
		t.Errorf("afterwards: %v, %v", rows, err)
	}
}

// A client that does not read must not occupy the readers of the store.
func TestReadersThatDoNotReadHoldUpNobody(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "w1")
	n := c.nodes["w1"]
	n.publish(mach("m1", "web"))
	for range 4 { // as many as the store has readers
		eventually(t, "it runs; nothing more of it is read", func() bool {
			s, err := n.daemon.Query(minute(t), &regionv1.QueryRequest{TimeoutMs: 700,
				Sql: `WITH RECURSIVE n(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM n) SELECT x, hex(zeroblob(100000)) FROM n`})
			if err == nil {
				_, err = s.Recv()
			}
			return err == nil
		})
	}
	if rows, _, err := n.query(`SELECT id FROM fleet_machines`); err != nil || len(rows) != 1 {
		t.Errorf("a query beside them = %v, %v", rows, err)
	}
}

func TestWhoMayWrite(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "w1")
	n := c.nodes["w1"]
	n.publish(mach("m1", "web"))
	operator := n.dial(identity.ID{Fleet: "acme", Role: identity.Operator, Name: "op"})
	if _, err := operator.Publish(minute(t), &regionv1.PublishRequest{Machines: []*regionv1.Machine{mach("m2", "web")}}); err != nil {
		t.Errorf("operator: %v", err)
	}
	for _, id := range []identity.ID{
		{Fleet: "acme", Role: identity.Router, Name: "r1"},
		{Fleet: "acme", Role: identity.Client, Name: "c1"},
		{Fleet: "acme", Role: identity.Node, Region: "iad", Name: "w2"},
	} {
		caller := n.dial(id)
		if _, err := caller.Publish(minute(t), &regionv1.PublishRequest{Machines: []*regionv1.Machine{mach("m3", "web")}}); status.Code(err) != codes.PermissionDenied {
			t.Errorf("%v publishes: %v, want PERMISSION_DENIED", id, err)
		}
		if _, err := caller.GetMachine(minute(t), &regionv1.GetMachineRequest{Id: "m1"}); err != nil {
			t.Errorf("%v reads: %v", id, err)
		}
	}
	foreign := n.dial(identity.ID{Fleet: "acme", Role: identity.Node, Region: "ams", Name: "w2"})
	if _, err := foreign.GetMachine(minute(t), &regionv1.GetMachineRequest{Id: "m1"}); err == nil {
		t.Error("a node of another region is answered")
	}
}

// If one machine of a list is invalid, none is written.
func TestBadListsAreRefusedWholeAndNameTheirLine(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "w1")
	n := c.nodes["w1"]
	n.publish(mach("keep", "web"))
	var list []*regionv1.Machine
	for i := range 10 {
		list = append(list, mach(fmt.Sprintf("m%d", i), "web"))
	}
	list[2].Addresses = []string{"host.example.com"}
	s, err := n.daemon.PublishStream(minute(t))
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range list {
		if err := s.Send(&regionv1.PublishStreamRequest{Machine: m}); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			t.Fatal(err)
		}
	}
	_, err = s.CloseAndRecv()
	if status.Code(err) != codes.InvalidArgument || !strings.Contains(err.Error(), "machine 3") || !strings.Contains(err.Error(), "host.example.com") {
		t.Errorf("bad line 3 = %v", err)
	}
	if _, err := n.reconcile(false, list...); status.Code(err) != codes.InvalidArgument || !strings.Contains(err.Error(), "machine 3") {
		t.Errorf("reconcile with a bad line 3 = %v", err)
	}
	list[2] = mach("m7", "web")
	if _, err := n.reconcile(true, list...); status.Code(err) != codes.InvalidArgument || !strings.Contains(err.Error(), "machine 8") {
		t.Errorf("an id twice = %v", err)
	}
	other := mach("theirs", "web")
	other.Worker = "w9"
	if _, err := n.daemon.Publish(minute(t), &regionv1.PublishRequest{Machines: []*regionv1.Machine{mach("a", "web"), other}}); status.Code(err) != codes.PermissionDenied || !strings.Contains(err.Error(), "w9") {
		t.Errorf("another worker's row = %v", err)
	}
	if rows, _, err := n.query(`SELECT id FROM fleet_machines`); err != nil || len(rows) != 1 {
		t.Errorf("rows = %v, %v; want only keep", rows, err)
	}
}

func TestLargeStreamIsWrittenInParts(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "w1", "w2")
	c.together()
	n := c.nodes["w1"]
	s, err := n.daemon.PublishStream(minute(t))
	if err != nil {
		t.Fatal(err)
	}
	const count = 2500
	for i := range count {
		m := mach(fmt.Sprintf("m%05d", i), "web")
		m.Health = regionv1.HealthStatus_HEALTH_STATUS_PASSING
		if err := s.Send(&regionv1.PublishStreamRequest{Machine: m}); err != nil {
			t.Fatal(err)
		}
	}
	resp, err := s.CloseAndRecv()
	if err != nil || resp.GetWritten().GetChanged() != 2*count || len(resp.GetWritten().GetPoints()) != 5 {
		t.Fatalf("written = %v changed in %d changesets, %v", resp.GetWritten().GetChanged(), len(resp.GetWritten().GetPoints()), err)
	}
	if got := c.nodes["w2"].list("web", resp.GetWritten().GetPoints()...); len(got) != count {
		t.Errorf("w2 lists %d machines, want %d", len(got), count)
	}
}
