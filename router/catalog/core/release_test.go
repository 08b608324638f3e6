package core

import (
	"fmt"
	"strings"
	"testing"
	"time"

	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// testVersion returns a version from a word such as "up:80". "gone" has no port.
func testVersion(word string) version {
	state, port, _ := strings.Cut(word, ":")
	if state == "gone" {
		return version{}
	}
	m := &regionv1.Machine{
		Worker: "w1", Id: "m", Addresses: []string{"10.0.0.1"}, Services: []*regionv1.Service{{Name: port}},
		State: regionv1.MachineState_MACHINE_STATE_STARTED, Current: true,
	}
	switch state {
	case "up", "warning":
		m.Routable = true
		if state == "warning" {
			m.Health = regionv1.HealthStatus_HEALTH_STATUS_WARNING
		}
	case "failing":
		m.Health = regionv1.HealthStatus_HEALTH_STATUS_FAILING
	case "starting":
		m.State = regionv1.MachineState_MACHINE_STATE_STARTING
	case "stopping":
		m.State = regionv1.MachineState_MACHINE_STATE_STOPPING
	case "displaced":
		m.Current = false
		m.DisplacedBy = "other"
	}
	return new(Core).versionOf(m)
}

// testMachine returns a machine with changes such as "up:80@2", which arrived at second 2. A "!" holds one.
func testMachine(served, approved string, changes ...string) queued {
	m := queued{served: testVersion(served).data, approved: testVersion(approved).data}
	for _, text := range changes {
		text, held := strings.CutSuffix(text, "!")
		word, seconds, _ := strings.Cut(text, "@")
		arrived, _ := time.ParseDuration(seconds + "s")
		m.queue = append(m.queue, change{version: testVersion(word), arrived: arrived, due: arrived + applyAfter, held: held, heldAt: arrived})
	}
	return m
}

func TestReleaseLetsChangesThroughByTheRules(t *testing.T) {
	type machines = []queued
	m := testMachine
	at := func(seconds float64) veto { return veto{now: time.Duration(seconds * float64(time.Second))} }
	for _, c := range []struct {
		name     string
		machines machines
		veto     veto
		want     string // how many changes of each machine apply
	}{
		{"a new machine waits", machines{m("gone", "gone", "up:80@0")}, at(0.9), "[0]"},
		{"for a second", machines{m("gone", "gone", "up:80@0")}, at(1), "[1]"},
		{"or for go", machines{m("gone", "up:80", "up:80@0")}, at(0), "[1]"},
		{"go for another version does not count", machines{m("gone", "up:81", "up:80@0")}, at(0), "[0]"},
		{"go covers no later change", machines{m("gone", "up:81", "up:80@0", "up:81@0", "up:82@0")}, at(0), "[2]"},
		{"nor does the second of an earlier one", machines{m("gone", "gone", "up:80@0", "up:81@0.9")}, at(1), "[1]"},
		{"nothing waits without a router", machines{m("gone", "gone", "up:80@0")}, veto{noRouter: true}, "[1]"},
		{"but a hold lasts", machines{m("gone", "gone", "up:80@0!")}, veto{now: time.Hour, noRouter: true}, "[0]"},
		{"until go", machines{m("gone", "up:80", "up:80@0!")}, at(0), "[1]"},

		{"an end needs no verdict", machines{m("up:80", "up:80", "gone@0")}, at(0), "[1]"},
		{"nor does a failure", machines{m("up:80", "up:80", "failing:80@0")}, at(0), "[1]"},
		{"unless it brings a new port", machines{m("up:80", "up:80", "failing:81@0")}, at(0), "[0]"},
		{"a machine that starts needs one", machines{m("gone", "gone", "starting:80@0")}, at(0), "[0]"},

		{"an end waits for its replacement", machines{m("gone", "gone", "up:81@0"), m("up:80", "gone", "gone@0.1")}, at(0.5), "[0 0]"},
		{"and leaves with it", machines{m("gone", "gone", "up:81@0"), m("up:80", "up:80", "gone@0.1")}, at(1), "[1 1]"},
		{"the last machine waits for a later one too", machines{m("gone", "gone", "up:81@0.2"), m("up:80", "up:80", "gone@0.1")}, at(0.5), "[0 0]"},
		{"no other machine does", machines{m("gone", "gone", "up:81@0.2"), m("up:80", "up:80", "gone@0.1")}, veto{now: time.Second / 2, othersServe: true}, "[0 1]"},
		{"a change of a serving machine is no replacement", machines{m("up:81", "up:81", "warning:81@0"), m("up:80", "up:80", "gone@0.1")}, at(0.5), "[0 1]"},
		{"a failure waits for no replacement", machines{m("up:81", "up:81", "up:82@0"), m("up:80", "up:80", "failing:80@0.1")}, at(0.5), "[0 1]"},
		{"unless it leaves no machine", machines{m("gone", "gone", "up:81@0"), m("up:80", "up:80", "failing:80@0.1")}, at(0.5), "[0 0]"},
		{"a held replacement keeps no failed machine", machines{m("gone", "gone", "up:81@0!"), m("up:80", "up:80", "failing:80@0")}, at(0), "[0 1]"},
		{"it keeps a stopping one", machines{m("gone", "gone", "up:81@0!"), m("up:80", "up:80", "stopping:80@0")}, at(9), "[0 0]"},
		{"for ten seconds", machines{m("gone", "gone", "up:81@0!"), m("up:80", "up:80", "stopping:80@0")}, at(10), "[0 1]"},

		{"an eviction waits for no replacement", machines{m("gone", "gone", "up:81@0"), m("up:80", "up:80", "displaced:80@0")}, at(0), "[0 1]"},
		{"a denied app keeps its machines", machines{m("up:80", "up:80", "gone@0")}, veto{now: time.Hour, denied: true}, "[0]"},
		{"but for evicted ones", machines{m("up:80", "up:80", "displaced:80@0!")}, veto{denied: true}, "[1]"},
	} {
		if got := fmt.Sprint(release(c.machines, c.veto)); got != c.want {
			t.Errorf("%s: got %s, want %s", c.name, got, c.want)
		}
	}
}

func TestAQueueIsBoundedAndKeepsTheNewestVersion(t *testing.T) {
	var m machine
	var last version
	for port := range 100 {
		last = testVersion(fmt.Sprint("up:", port))
		m.enqueue(last, "", 0)
	}
	if len(m.queue) != maxQueue || m.queue[maxQueue-1].version != last {
		t.Errorf("%d changes wait", len(m.queue))
	}
}
