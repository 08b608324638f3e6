//go:build integration

package proxies

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/fault/link"
	"github.com/firebreak-dev/firebreak/internal/dev/realproxy"
	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	"github.com/firebreak-dev/firebreak/internal/testkit/testapp"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

const hello = "/lab.Machine/Hello" // the path of an ordinary call of gRPC

// stage is a fleet with one edge, all examples, and machines that can fail.
type stage struct {
	*world
	relay  *link.Relay // between the router, and the edge and the Go proxy
	fronts []*front
	rows   []*regionv1.Machine // published last
	casts  int
}

func newStage(t *testing.T) *stage {
	s := &stage{world: newWorld(t, devfleet.Spec{Regions: []fleet.Region{"iad"}, Workers: 1, Globals: 1, Routers: 1})}
	program := harness.Build(t, "deploy/examples/proxy")
	var err error
	s.relay, err = link.OpenRelay(t.Context(), s.Plan().Addresses(devfleet.Router)[0], 0)
	s.must(err)
	s.background(func(ctx context.Context) error { s.relay.Run(ctx); return nil })
	kinds := installed(t)
	s.startHost(realproxy.Config{Proxies: kinds, Routers: []string{s.relay.Addr()}})
	for kind := range kinds {
		f := &front{kind: kind, app: fleet.App(kind), addr: s.host.Addr(kind)}
		if kind == realproxy.HAProxyDNS { // its example names its apps
			f.app = "api"
		}
		s.fronts = append(s.fronts, f)
	}
	s.change(0, start("web-1", "web")) // for realproxy.NamedRoute
	addr, err := s.host.StartGo(t.Context(), program, "go")
	s.must(err)
	s.fronts = append(s.fronts, &front{kind: goProxy, app: "go", addr: addr})
	if call := s.proxyless(); call != nil {
		s.fronts = append(s.fronts, &front{kind: proxyless, app: "rpc", call: call})
	}
	return s
}

// role describes one machine of an app.
type role struct {
	host    int // machines with the same number share an IP address
	health  regionv1.HealthStatus
	drops   bool
	refuses bool
	traits  trait.Traits
}

func on(host int) role { return role{host: host} }

// publish replaces the machines of every front's app, as a deployment does: it starts the new
// ones, waits for their trial, and then marks the old ones as stopping. The old ones still answer.
func (s *stage) publish(roles ...role) {
	s.t.Helper()
	old := s.rows
	for _, row := range old {
		row.State = regionv1.MachineState_MACHINE_STATE_STOPPING
	}
	s.rows, s.casts = nil, s.casts+1
	for _, f := range s.fronts {
		f.former, f.machines = append(f.former, f.machines...), nil
		for i, r := range roles {
			id := fleet.MachineID(fmt.Sprintf("%s-%d-%d", f.app, s.casts, i))
			m, err := testapp.Open(judge.Machine{App: f.app, Region: "iad", ID: id}, fmt.Sprintf("127.33.%d.%d", s.casts, r.host))
			s.must(err)
			if s.background(m.Run); r.drops {
				s.must(m.DropPackets())
			} else if r.refuses {
				m.Kill()
			}
			f.machines = append(f.machines, m)
			metadata, err := trait.Set("", r.traits)
			s.must(err)
			s.rows = append(s.rows, &regionv1.Machine{
				Id: string(id), App: string(f.app), State: regionv1.MachineState_MACHINE_STATE_STARTED, Health: r.health,
				Addresses: []string{m.Addr.Addr().String()}, Services: []*regionv1.Service{{Name: "http", Port: uint32(m.Addr.Port())}},
				Metadata: metadata,
			})
		}
	}
	s.send(s.rows)
	if len(old) > 0 {
		s.awaitTrial()
		s.send(old)
	}
}

func (s *stage) send(rows []*regionv1.Machine) {
	s.t.Helper()
	_, err := s.Daemon(s.Plan().Guests[0]).Publish(s.t.Context(), &regionv1.PublishRequest{Machines: rows})
	s.must(err)
}

// awaitTrial waits until the router sends the healthy ones of the new machines to every proxy. These
// proxies have no home, so they would otherwise get the stops first.
func (s *stage) awaitTrial() {
	s.t.Helper()
	s.eventually(func() string {
		for _, row := range s.rows {
			s.catalog.Watch(row.GetApp())
		}
		for _, row := range s.rows {
			view, _ := s.catalog.Lookup(row.GetApp())
			isIt := func(e catalog.Endpoint) bool { return e.Machine == row.GetId() }
			if row.GetHealth() == regionv1.HealthStatus_HEALTH_STATUS_UNSPECIFIED && !slices.ContainsFunc(view.Endpoints, isIt) {
				return row.GetId() + " has not passed its trial"
			}
		}
		return ""
	})
}

// await waits until every front has heard of its machines. Requests may fail until then.
func (s *stage) await() {
	s.t.Helper()
	for _, f := range s.fronts {
		s.eventually(func() string {
			got, _, err := f.send(s.t.Context(), judge.Request{})
			if !slices.ContainsFunc(f.machines, func(m *testapp.Machine) bool { return m.Machine == got }) {
				return fmt.Sprintf("%s has not reached its new machines: %s %v", f.kind, got, err)
			}
			return ""
		})
	}
}

// step runs a function for all fronts at once.
func (s *stage) step(name string, do func(*front) error) {
	begun := time.Now()
	var g sync.WaitGroup
	for _, f := range s.fronts {
		g.Go(func() {
			if err := do(f); err != nil {
				s.t.Errorf("%s: %s: %v", name, f.kind, err)
			}
		})
	}
	g.Wait()
	s.t.Logf("%4.1f s: %s", time.Since(begun).Seconds(), name)
}
