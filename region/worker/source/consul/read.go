package consul

import (
	"context"
	"maps"
	"net/http"
	"net/netip"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/region/worker"
	"github.com/firebreak-dev/firebreak/region/worker/source/internal/agent"
	"github.com/firebreak-dev/firebreak/region/worker/source/internal/consulnomad"
)

const (
	servicesPath = "/v1/agent/services"
	checksPath   = "/v1/agent/checks"

	// probePath asks for a service that does not exist. The answer is 403 unless the token may
	// read services of any name.
	probePath = "/v1/agent/health/service/name/firebreak-acl-probe"
)

// self is what the agent says about itself.
type self struct {
	Config      struct{ NodeName string }
	DebugConfig struct{ DiscardCheckOutput bool }
	Member      struct{ Addr string } // the advertised address, which the catalog has for the node
}

// address returns the address of a service that has none, as Consul's DNS does. Other hosts cannot
// reach an agent that advertises loopback, so the result is then empty, which means the host's.
func (s self) address() string {
	if ip, err := netip.ParseAddr(s.Member.Addr); err != nil || ip.Unmap().IsLoopback() {
		return ""
	}
	return s.Member.Addr
}

type service struct {
	Kind, Service string
	Address       string
	Port          int
	Ports         []namedPort // since Consul 1.22
	Tags          []string
	Meta          map[string]string
	Weights       *consulnomad.Weights
	Proxy         destination
	Connect       struct{ Native bool }
}

type namedPort struct {
	Name    string
	Port    int
	Default bool
}

// ports returns the service's ports, the default first. Consul answers a query that names no port
// with the default. So that port is also published as "http", unless a port has this name.
func (s service) ports() []worker.Service {
	var named []worker.Service
	standard := s.Port
	for _, p := range s.Ports {
		port := worker.Service{Name: p.Name, Port: p.Port}
		if p.Default {
			standard = p.Port
			named = slices.Insert(named, 0, port)
		} else {
			named = append(named, port)
		}
	}
	if slices.ContainsFunc(s.Ports, func(p namedPort) bool { return consulnomad.IsDefaultPort(p.Name) }) {
		return named
	}
	return append(consulnomad.Port(standard), named...)
}

// snapshot has the agent's services and checks, by their ids.
type snapshot struct {
	services map[string]service
	checks   map[string]check
	meshed   map[destination]bool // also by sidecars that are too new to be among the services
}

// has reports whether s has every service and check of o.
func (s snapshot) has(o snapshot) bool {
	return countMissing(s.services, o.services) == 0 && countMissing(s.checks, o.checks) == 0
}

// lacksMany reports whether s lacks several services of o, or its only one.
func (s snapshot) lacksMany(o snapshot) bool {
	lacking := countMissing(s.services, o.services)
	return lacking > 1 || lacking == 1 && len(o.services) == 1
}

// countMissing returns how many keys of the second map the first lacks.
func countMissing[V any](m, of map[string]V) (n int) {
	for key := range of {
		if _, ok := m[key]; !ok {
			n++
		}
	}
	return n
}

// self fails with 403 if ACLs are on and the token is missing. The lists would just be empty.
func (s *source) self(ctx context.Context) (self, error) {
	var answer self
	err := s.agent.Get(ctx, "/v1/agent/self", &answer)
	return answer, err
}

// readSettled is read, but it confirms removals: `consul reload` removes all services and checks
// from the agent, and then adds them again one by one. Two equal reads confirm the removal of
// one service among others. A larger removal must last for a second, because a reload can stall.
func (s *source) readSettled(ctx context.Context) (snapshot, error) {
	now, err := s.read(ctx)
	for _, millis := range []time.Duration{40, 40, 40, 80, 160, 320, 320} {
		if err != nil || now.has(s.last) {
			break
		}
		if err := backoff.Wait(ctx, millis*time.Millisecond); err != nil {
			return now, err
		}
		before := now
		if now, err = s.read(ctx); now.has(before) && before.has(now) && !now.lacksMany(s.last) {
			break
		}
	}
	return now, err
}

// read returns the services that the agent had both before and after it listed its checks. Any
// other service would seem to have no checks, and count as healthy. Watch reports it afterwards.
func (s *source) read(ctx context.Context) (snapshot, error) {
	var before map[string]service
	var now snapshot
	if err := s.agent.Get(ctx, servicesPath, &before); err != nil {
		return now, err
	}
	if err := s.agent.Get(ctx, checksPath, &now.checks); err != nil {
		return now, err
	}
	if err := s.agent.Get(ctx, servicesPath, &now.services); err != nil {
		return now, err
	}
	now.meshed = destinations(now.services)
	maps.DeleteFunc(now.services, func(id string, _ service) bool {
		_, ok := before[id]
		return !ok
	})
	// Before Consul 1.11, no header says that ACLs have filtered a list.
	if _, err := s.agent.Read(ctx, probePath); agent.Status(err) == http.StatusForbidden || agent.Status(err) == 0 {
		return now, err
	}
	return now, nil
}
