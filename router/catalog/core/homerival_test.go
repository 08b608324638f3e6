package core_test

import (
	"maps"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/catalog/core"
)

func onSpot(host string) func(*regionv1.Machine) {
	return func(m *regionv1.Machine) {
		m.Worker = fleet.ShortLivedName(host, "key")
		m.Services = []*regionv1.Service{{Port: 80}}
	}
}

func TestAMachineThatNewHostsLackLosesItsSocketOnlyToAnotherConfirmedApp(t *testing.T) {
	for name, c := range map[string]struct {
		app   string
		rival *regionv1.Machine
		want  string
	}{
		"another app":     {"api", machine("2", "10.0.0.1", onSpot("b")), ""},
		"the same app":    {"web", machine("2", "10.0.0.1", onSpot("b")), "10.0.0.1"},
		"another address": {"api", machine("2", "10.0.0.2", onSpot("b")), "10.0.0.1"},
		"a dead node":     {"api", machine("2", "10.0.0.1", onSpot("b"), ofDeadNode), "10.0.0.1"},
		"a virtual host":  {"api", machine("2", "10.0.0.1", onSpot("a")), "10.0.0.1"},
	} {
		t.Run(name, func(t *testing.T) {
			h := coldHomed(t)
			h.loseRouter()
			h.watchMachines(true, machine("1", "10.0.0.1", onSpot("a")), machine("3", "10.0.0.3", onSpot("a")))
			h.pass(time.Minute)
			h.watchMachines(false)
			h.wantAt("10.0.0.1")
			h.Home.StepNode(core.NodeEvent{Kind: core.NodeChange, App: c.app, Rows: []core.NodeRow{{Machine: c.rival}}}, h.now)
			maps.Copy(h.apps, h.Ready())
			h.wantAt(c.want)
			h.watchMachines(false) // the rival has ended, or another node lacks it
			h.pass(time.Minute)
			h.wantAt(c.want)
		})
	}
}
