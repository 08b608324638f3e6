package region_test

import (
	"context"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/worker"
)

// boot starts the only node of a cluster in a boot of its host.
func (c *cluster) boot(id string) *node {
	c.t.Helper()
	if n := c.nodes["w1"]; n != nil {
		n.stop()
	}
	cfg := c.config("w1")
	cfg.Boot = id
	return c.startWith("w1", cfg)
}

// awaitStates waits until the machines of web are as described, sorted by id.
func (n *node) awaitStates(want string) {
	n.t.Helper()
	eventually(n.t, want, func() bool {
		var got []string
		for _, m := range n.list("web") {
			state := claim.StateOf(m).String()
			if claim.Sleeps(m) {
				state = "asleep"
			}
			got = append(got, m.GetId()+" "+state)
		}
		slices.Sort(got)
		return strings.Join(got, ", ") == want
	})
}

func webWith(id, metadata string) *regionv1.Machine {
	m := mach(id, "web")
	m.Metadata = metadata
	return m
}

func TestABootEndsWhatADaemonHasPublishedUntilItSaysSoAgain(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	own := webWith("own", `{"team":"shop"}`)
	fixed := webWith("fixed", `{"firebreak":{"fixed":true}}`)
	sleeper := webWith("sleeper", `{"firebreak":{"asleep":true}}`)
	sleeper.State = regionv1.MachineState_MACHINE_STATE_STOPPING
	const serves = "fixed started, own started, sleeper asleep"
	const isOver = "fixed started, own stopping, sleeper asleep"
	w1 := c.boot("1")
	w1.publish(own, fixed, sleeper)

	t.Log("a restart of the node is no boot, and an equal list writes nothing")
	w1 = c.boot("1")
	w1.awaitStates(serves)
	if written := w1.publish(own, fixed, sleeper); written.GetChanged() != 0 {
		t.Errorf("written: %v", written)
	}

	t.Log("an equal publication brings it back")
	w1 = c.boot("2")
	w1.awaitStates(isOver)
	w1.publish(own)
	w1.awaitStates(serves)

	t.Log("so does an equal list")
	w1 = c.boot("3")
	w1.awaitStates(isOver)
	if _, err := w1.reconcile(false, own, fixed, sleeper); err != nil {
		t.Fatal(err)
	}
	w1.awaitStates(serves)

	t.Log("so does the node's own row with another state")
	w1 = c.boot("4")
	w1.awaitStates(isOver)
	row := func() *regionv1.Machine {
		all := w1.list("web")
		return all[slices.IndexFunc(all, func(m *regionv1.Machine) bool { return m.GetId() == "own" })]
	}
	w1.publish(webWith("own", row().GetMetadata()))
	w1.awaitStates(serves)
	if got := row().GetMetadata(); got != `{"firebreak":{"boot":"4"},"team":"shop"}` {
		t.Errorf("its metadata: %s", got)
	}

	t.Log("a shutdown ends it too")
	if _, err := w1.daemon.EndBoot(minute(t), &regionv1.EndBootRequest{Shutdown: true}); err != nil {
		t.Fatal(err)
	}
	w1.awaitStates(isOver)

	t.Log("a machine that could not end with a boot is refused")
	_, err := w1.daemon.Publish(minute(t), &regionv1.PublishRequest{Machines: []*regionv1.Machine{webWith("odd", `{"`+trait.Key+`":1}`)}})
	if status.Code(err) != codes.InvalidArgument || !strings.Contains(err.Error(), "rename your key") {
		t.Errorf("a user's value in place of the traits: %v", err)
	}
}

func TestABootEndsTheMachinesOfADaemonInGo(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	list := func(context.Context) ([]worker.Machine, error) {
		return []worker.Machine{{ID: "own", App: "web"}, {ID: "fixed", App: "web", Fixed: true}}, nil
	}
	for _, boot := range []string{"1", "2", "3"} {
		w1 := c.boot(boot)
		if boot != "1" {
			w1.awaitStates("fixed started, own stopping")
		}
		daemon, err := worker.New(worker.Config{Node: w1.daemon, Sources: []worker.Source{{List: list, Trusted: true}}})
		if err != nil {
			t.Fatal(err)
		}
		ctx, stop := context.WithCancel(t.Context())
		done := make(chan error)
		go func() { done <- daemon.Run(ctx) }()
		w1.awaitStates("fixed started, own started")
		stop()
		if err := <-done; err != nil {
			t.Fatal(err)
		}
	}
}
