package region_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// confirm confirms manually that the machines listed by the node run. It returns their
// number.
func (n *node) confirm() uint64 {
	n.t.Helper()
	s, err := n.daemon.Reconcile(minute(n.t))
	if err != nil {
		n.t.Fatal(err)
	}
	err = s.Send(&regionv1.ReconcileRequest{Part: &regionv1.ReconcileRequest_Options{Options: &regionv1.ReconcileOptions{Confirm: true}}})
	if err != nil {
		n.t.Fatal(err)
	}
	r, err := s.CloseAndRecv()
	if err != nil {
		n.t.Fatal(err)
	}
	return r.GetWritten().GetUnchanged()
}

func TestARefusedListIsAnAlarmUntilOneIsTaken(t *testing.T) {
	t.Parallel()
	n := newCluster(t, "w1").nodes["w1"]
	n.publish(mach("m1", "web"), mach("m2", "web"))
	for name, list := range map[string][]*regionv1.Machine{
		"empty": nil, "not valid": {mach("", "web")},
	} {
		if _, err := n.reconcile(false, list...); status.Code(err) != codes.FailedPrecondition && status.Code(err) != codes.InvalidArgument {
			t.Errorf("a list that is %s: %v", name, err)
		}
		if !n.warns("rejected the last full machine list from worker w1") {
			t.Errorf("no alarm after a list that is %s", name)
		}
		if _, err := n.reconcile(false, mach("m1", "web"), mach("m2", "web")); err != nil {
			t.Fatal(err)
		}
		if n.warns("rejected the last full machine list") {
			t.Error("the alarm stays after a list was taken")
		}
	}
}

// A daemon may remove the address of a machine. A person who typed the list has usually
// forgotten it.
func TestKeepAddressesRefusesAListThatRemovesThem(t *testing.T) {
	t.Parallel()
	n := newCluster(t, "w1").nodes["w1"]
	n.publish(mach("m1", "web"))
	bare := mach("m1", "web")
	bare.Addresses = nil
	send := func(keep bool) error {
		s, err := n.daemon.Reconcile(minute(t))
		if err != nil {
			t.Fatal(err)
		}
		_ = s.Send(&regionv1.ReconcileRequest{Part: &regionv1.ReconcileRequest_Options{Options: &regionv1.ReconcileOptions{KeepAddresses: keep}}})
		_ = s.Send(&regionv1.ReconcileRequest{Part: &regionv1.ReconcileRequest_Machine{Machine: bare}})
		_, err = s.CloseAndRecv() // if a send failed, this returns the reason
		return err
	}
	if err := send(true); status.Code(err) != codes.FailedPrecondition || len(n.list("web")[0].GetAddresses()) != 1 {
		t.Errorf("with keep_addresses: %v", err)
	}
	if err := send(false); err != nil || len(n.list("web")[0].GetAddresses()) != 0 {
		t.Errorf("as a daemon sends it: %v", err)
	}
}

func TestABulkRemovalIsAnAlarmUntilItIsUndoneOrConfirmed(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "w1")
	var all []*regionv1.Machine
	var ids []string
	for i := range 12 {
		all = append(all, mach(fmt.Sprint("m", i), "web"))
		ids = append(ids, fmt.Sprint("m", i))
	}
	all[1].Metadata = `{"note":"<1 & new>"}`
	ended := func(by string) bool {
		return c.nodes["w1"].warns("of the 12 machines of worker w1", by, "through the node's socket", "firebreak machine publish -f /", "firebreak machine confirm")
	}
	c.nodes["w1"].publish(all...)
	if _, err := c.nodes["w1"].reconcile(true, all[0]); err != nil {
		t.Fatal(err)
	}
	eventually(t, "a list that ended 11 of 12 machines is an alarm", func() bool { return ended("a reconcile with allow_shrink") })
	rows, err := os.ReadFile(filepath.Join(c.dir, "w1", "ended.ndjson"))
	if want := `{"id":"m1","app":"web","state":"started","services":[{"name":"http","port":80}],"addresses":["10.0.0.1"],"metadata":{"note":"<1 & new>"}}`; err != nil ||
		bytes.Count(rows, []byte("\n")) != 11 || !bytes.HasPrefix(rows, []byte(want)) {
		t.Errorf("the machines that ended: %s, %v", rows, err)
	}
	c.nodes["w1"].stop()
	c.start("w1")
	eventually(t, "the alarm is there after a restart", func() bool { return ended("") })
	c.nodes["w1"].publish(all...)
	eventually(t, "the alarm ends once the machines are back", func() bool { return !ended("") })

	c.nodes["w1"].withdraw(ids...)
	eventually(t, "one withdrawal is an alarm too", func() bool { return ended("one withdrawal") })
	if c.nodes["w1"].confirm(); ended("") {
		t.Error("the alarm stays after it was confirmed")
	}
}

// If several calls each end some machines, there is one alarm, and all ended machines
// can be published again.
func TestABulkRemovalInSeveralCallsLosesNoMachine(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "w1")
	n := c.nodes["w1"]
	var all []*regionv1.Machine
	for i := range 40 {
		all = append(all, mach(fmt.Sprintf("m%02d", i), "web"))
	}
	n.publish(all...)
	ends := func(list []*regionv1.Machine, told string) {
		t.Helper()
		if _, err := n.reconcile(true, list...); err != nil {
			t.Fatal(err)
		}
		eventually(t, told, func() bool { return n.warns(told) })
	}
	ends(all[:15], "removed 25 of the 40 machines")
	n.publish(all[39])
	eventually(t, "one is back", func() bool { return n.status().GetOwnMachines() == 16 })
	ends([]*regionv1.Machine{all[0], all[39]}, "removed 38 of the 40 machines")
	rows, err := os.ReadFile(filepath.Join(c.dir, "w1", "ended.ndjson"))
	if err != nil || bytes.Count(rows, []byte("\n")) != 38 || bytes.Contains(rows, []byte(`"m00"`)) || bytes.Contains(rows, []byte(`"m39"`)) {
		t.Errorf("the machines that ended: %s, %v", rows, err)
	}
}

// After a restart, hand-overs wait for the daemon's list. Without a daemon, a person
// confirms the node's rows instead.
func TestWhatANodeListsCanBeConfirmedByHand(t *testing.T) {
	t.Parallel()
	n := newCluster(t, "w1").nodes["w1"]
	n.publish(mach("m", "web"), mach("other", "web"))
	if n.status().GetListed() {
		t.Fatal("listed before anybody has")
	}
	if got := n.confirm(); got != 2 || !n.status().GetListed() || len(n.list("web")) != 2 {
		t.Errorf("%d machines confirmed, listed: %v", got, n.status().GetListed())
	}
}

// Operators use this number to see which machines a host would take along.
func TestStatusCountsTheMachinesOfItsOwnWorker(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "w1", "w2")
	c.nodes["w1"].publish(mach("m1", "web"), mach("m2", "web"))
	c.nodes["w2"].publish(mach("m3", "web"))
	for name, own := range map[string]uint64{"w1": 2, "w2": 1} {
		eventually(t, name+" counts", func() bool {
			s := c.nodes[name].status()
			return s.GetMachines() == 3 && s.GetOwnMachines() == own
		})
	}
}
