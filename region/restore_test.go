package region_test

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/fleet/evidence"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region"
)

var anOperator = identity.ID{Fleet: "acme", Role: identity.Operator, Name: "op"}

// listedBySource returns a machine of web on a port of its own.
func listedBySource(id string, port uint32) *regionv1.Machine {
	m := publishedByHand(id, port)
	m.Metadata = `{"firebreak":{"source":"docker"}}`
	return m
}

func publishedByHand(id string, port uint32) *regionv1.Machine {
	m := mach(id, "web")
	m.Services[0].Port = port
	return m
}

// awaitKept waits until the node has so many machines of web, and exactly these have the verdict Kept.
func (n *node) awaitKept(all int, ids string) {
	n.t.Helper()
	eventually(n.t, n.name+" keeps "+ids, func() bool {
		var kept []string
		machines := n.list("web")
		for _, m := range machines {
			if evidence.Judge(evidence.Of(m)).Verdict() == evidence.Kept && m.GetUnconfirmed() {
				kept = append(kept, m.GetId())
			}
		}
		slices.Sort(kept)
		return len(machines) == all && strings.Join(kept, " ") == ids
	})
}

// reseedInPlace makes a node begin generation 2 with the database that it has, and stop for that.
func (n *node) reseedInPlace() {
	n.t.Helper()
	request := &regionv1.ReseedRequest{Generation: &clusterv1.Generation{Number: 2, Bits: 8}, Back: &clusterv1.Generation{Number: 1, Bits: 7}}
	if _, err := n.dial(anOperator).Reseed(minute(n.t), request, grpc.WaitForReady(true)); err != nil {
		n.t.Fatal(err)
	}
	if err := <-n.done; !errors.Is(err, region.ErrRestart) {
		n.t.Fatalf("the node ended with %v", err)
	}
	n.cancel = nil
}

func (n *node) setHealth(id string, status regionv1.HealthStatus) {
	n.t.Helper()
	request := &regionv1.SetHealthRequest{Health: []*regionv1.Health{{Id: id, Status: status}}}
	if _, err := n.daemon.SetHealth(minute(n.t), request); err != nil {
		n.t.Fatal(err)
	}
}

func (n *node) confirmByHand() {
	n.t.Helper()
	n.confirmWith(&regionv1.ReconcileOptions{Confirm: true})
}

func (n *node) confirmWith(options *regionv1.ReconcileOptions) {
	n.t.Helper()
	stream, err := n.daemon.Reconcile(minute(n.t))
	if err == nil {
		err = stream.Send(&regionv1.ReconcileRequest{Part: &regionv1.ReconcileRequest_Options{Options: options}})
	}
	if err == nil {
		_, err = stream.CloseAndRecv()
	}
	if err != nil {
		n.t.Fatal(err)
	}
}

func TestAfterAReseedEveryNodeKnowsWhichMachinesWaitToBeConfirmed(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "w1", "w2", "w3")
	w1, w2, w3 := c.nodes["w1"], c.nodes["w2"], c.nodes["w3"]
	w1.publish(listedBySource("a", 1), listedBySource("b", 2), publishedByHand("hand", 3))
	w2.publish(publishedByHand("own", 4))
	w3.publish(listedBySource("lost", 5))
	w1.awaitKept(5, "")
	w2.awaitKept(5, "")
	w3.stop() // for good
	w1.reseedInPlace()
	w2.reseedInPlace()

	t.Log("a node knows it of workers that have not returned")
	w1 = c.start("w1")
	w1.awaitKept(5, "a b hand lost own")
	w2 = c.start("w2")

	t.Log("a publication confirms one machine, a person all of a worker")
	w1.publish(listedBySource("a", 1))
	w2.awaitKept(5, "b hand lost own")
	w2.confirmByHand()
	w1.awaitKept(5, "b hand lost")

	t.Log("so does a passing check, and no other result")
	w1.setHealth("hand", regionv1.HealthStatus_HEALTH_STATUS_FAILING)
	w1.awaitKept(5, "b hand lost")
	w1.setHealth("hand", regionv1.HealthStatus_HEALTH_STATUS_PASSING)
	w2.awaitKept(5, "b lost")
	rows, _, err := w2.query(`SELECT id FROM fleet_current WHERE instr(metadata, '"restored":true')`)
	if err != nil || len(rows) != 1 || rows[0][0] != "b" {
		t.Errorf("SQL has the trait on %v, %v", rows, err)
	}

	t.Log("a restart forgets nothing, and marks nothing again")
	w1.stop()
	w1 = c.start("w1")
	w1.publish(publishedByHand("later", 6))
	w1.awaitKept(6, "b lost")

	t.Log("a new node learns it from the others")
	cfg := c.config("w4")
	cfg.Generation.Number = 2
	cfg.Generation.Bits = 8
	c.startWith("w4", cfg).awaitKept(6, "b lost")

	t.Log("another app displaces the machine of a worker that stays away")
	other := publishedByHand("other", 5)
	other.App = "api"
	w2.publish(other)
	eventually(t, "it is displaced", func() bool {
		return slices.ContainsFunc(w2.list("web"), func(m *regionv1.Machine) bool { return m.GetId() == "lost" && m.GetSuspect() && evidence.IsGone(m) })
	})
}

func TestARestoreMakesOnlyAbsentWorkersAndEmptyDisksWait(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "w1", "w2")
	w1, w2 := c.nodes["w1"], c.nodes["w2"]
	w1.publish(listedBySource("here", 1))
	w2.publish(listedBySource("away", 2))
	w1.awaitKept(2, "")
	w2.stop()
	operator := w1.dial(anOperator)
	for _, step := range []regionv1.RecoverStep{regionv1.RecoverStep_RECOVER_STEP_HOLD, regionv1.RecoverStep_RECOVER_STEP_RELEASE} {
		if _, err := operator.Recover(minute(t), &regionv1.RecoverRequest{Step: step}, grpc.WaitForReady(true)); err != nil {
			t.Fatal(err)
		}
	}
	w1.awaitKept(2, "away")

	if err := os.RemoveAll(filepath.Join(c.dir, "w2")); err != nil {
		t.Fatal(err)
	}
	w2 = c.start("w2")
	w2.publish(listedBySource("new", 3))
	w1.awaitKept(3, "away")
	w2.publish(listedBySource("away", 2))
	w1.awaitKept(3, "")
}

// The daemon of the built-in sources knows nothing of the machines that were published by hand.
func TestAMachinePublishedByHandWaitsForAPersonAfterAReseed(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "w1")
	w1 := c.nodes["w1"]
	w1.publish(listedBySource("docker", 1), publishedByHand("runs", 2), publishedByHand("ended", 3))
	w1.reseedInPlace()
	w1 = c.start("w1")
	w1.awaitKept(3, "docker ended runs")

	stream, err := w1.daemon.Instructions(minute(t), &regionv1.InstructionsRequest{Exclusive: true})
	if err == nil {
		_, err = stream.Recv()
	}
	if err != nil {
		t.Fatal(err)
	}
	w1.publish(listedBySource("docker", 1))
	w1.confirmWith(&regionv1.ReconcileOptions{Confirm: true, Compared: true})
	w1.awaitKept(3, "ended runs")
	alarm := func() string {
		for _, text := range w1.status().GetAlarms() {
			if strings.Contains(text, "machine confirm") {
				return text
			}
		}
		return ""
	}
	if text := alarm(); !strings.Contains(text, "ended") || strings.Contains(text, "docker") {
		t.Errorf("after the daemon's list, the alarm is %q", text)
	}

	w1.withdraw("ended")
	w1.confirmByHand()
	w1.awaitKept(2, "")
	eventually(t, "the alarm ends", func() bool { return alarm() == "" })
}
