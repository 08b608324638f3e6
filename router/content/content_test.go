package content_test

import (
	"testing"

	"google.golang.org/protobuf/proto"

	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/content"
)

func machine(change func(*regionv1.Machine)) *regionv1.Machine {
	m := &regionv1.Machine{
		Worker: "w1", Id: "m1", App: "web", Current: true, Routable: true, State: regionv1.MachineState_MACHINE_STATE_STARTED,
		Addresses: []string{"10.0.0.1"}, Services: []*regionv1.Service{{Name: "http", Port: 80}}, Metadata: `{"firebreak":{"weight":2},"team":"a"}`,
	}
	if change != nil {
		change(m)
	}
	return m
}

// Routers and proxies of different releases compare digests.
func TestTheDigestOfARowNeverChanges(t *testing.T) {
	if got, want := content.DigestOf(machine(nil)), content.Digest(0x172d3c03); got != want {
		t.Errorf("got %#x, want %#x", got, want)
	}
}

func TestOnlyNewContentOrFirstTrafficNeedsATrial(t *testing.T) {
	serving := content.DigestOf(machine(nil))
	for name, tc := range map[string]struct {
		change  func(*regionv1.Machine)
		covered bool
	}{
		"it stops":            {func(m *regionv1.Machine) { m.Routable = false }, true},
		"its node is down":    {func(m *regionv1.Machine) { m.Suspect = true }, true},
		"its check warns":     {func(m *regionv1.Machine) { m.Metadata = `{"firebreak":{"weight":2,"result":"slow"},"team":"a"}` }, true},
		"it is drained":       {func(m *regionv1.Machine) { m.Metadata = `{"firebreak":{"weight":2,"drained":true},"team":"a"}` }, true},
		"it has moved":        {func(m *regionv1.Machine) { m.Services[0].Port = 81 }, false},
		"another weight":      {func(m *regionv1.Machine) { m.Metadata = `{"firebreak":{"weight":3},"team":"a"}` }, false},
		"a user's \"result\"": {func(m *regionv1.Machine) { m.Metadata = `{"firebreak":{"weight":2},"result":"x","team":"a"}` }, false},
	} {
		if got := serving.Covers(content.DigestOf(machine(tc.change))); got != tc.covered {
			t.Errorf("%s: covered is %v, want %v", name, got, tc.covered)
		}
	}
	starting := content.DigestOf(machine(func(m *regionv1.Machine) { m.Routable = false }))
	if starting.Covers(serving) || !starting.Same(serving) {
		t.Error("the trial of a machine that is starting covers its traffic, or is of other content")
	}
}

func TestAStandInHasTheOldContentAndTheNewState(t *testing.T) {
	passed := machine(nil)
	proven := content.DigestOf(passed)
	newest := machine(func(m *regionv1.Machine) {
		m.Suspect = true
		m.Image = "bad"
		m.Metadata = `{"firebreak":{"drained":true},"bad":1}`
		m.Addresses = []string{"10.0.0.2", "10.0.0.1"}
		m.Services = append(m.Services, &regionv1.Service{Name: "bad", Port: 81})
	})
	want := machine(func(m *regionv1.Machine) {
		m.Suspect = true
		m.Metadata = `{"firebreak":{"weight":2,"drained":true},"team":"a"}`
	})
	if got := content.StandIn(passed, proven, newest); !proto.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	if got := content.StandIn(passed, proven, machine(func(m *regionv1.Machine) { m.Services[0].Port = 81 })); got != nil {
		t.Errorf("a machine that has moved keeps its old port: %v", got)
	}
	starting := machine(func(m *regionv1.Machine) { m.Routable = false })
	if got := content.StandIn(starting, content.DigestOf(starting), machine(nil)); got != nil {
		t.Errorf("a row that no pool has had takes traffic: %v", got)
	}
}
