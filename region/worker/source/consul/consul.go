// Package consul is the source whose machines are the services of the local Consul agent. Their
// health is the worst of their checks and of the node's checks.
//
// List asks only the agent, so it works while the agent has no servers. Watch learns of changes
// from blocking queries of the catalog, and from a poll of the agent.
//
// This package is not a supported API: any release may change it.
package consul

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"

	"github.com/firebreak-dev/firebreak/region/worker"
	"github.com/firebreak-dev/firebreak/region/worker/source/internal/agent"
	"github.com/firebreak-dev/firebreak/region/worker/source/internal/consulnomad"
)

// Config says how to reach the agent. The files are read again when they are used.
type Config = agent.Config

var program = agent.Program{
	Name: "Consul", HTTPPort: "8500", HTTPSPort: "8501",
	Policy: `agent_prefix "", node_prefix "" and service_prefix "", each with policy = "read"`,
}

type source struct {
	agent         *agent.Client
	atHostAddress bool // the agent's address is not used

	failed atomic.Bool // the daemon has seen an error since the last list, so the agent may have restarted
	shrank atomic.Bool // a list lacked something; if a slow reload was the cause, the poll may see no change

	watched bool // watch has run before; owned by watch

	// Owned by list.
	last      snapshot
	mark      agent.Mark // just before last was read; zero before the first list
	judge     judge
	converter consulnomad.Converter
}

// New returns the source. It does not ask the agent yet. A service without an address gets the
// agent's advertised address, or the host's if that is a loopback address.
func New(cfg Config) (worker.Source, error) { return newSource(cfg, false) }

// NewAtHostAddress is like [New], but a service without an address always gets the host's. Use it
// if an operator has said at which address proxies reach this host.
func NewAtHostAddress(cfg Config) (worker.Source, error) { return newSource(cfg, true) }

func newSource(cfg Config, atHostAddress bool) (worker.Source, error) {
	client, err := agent.New(program, cfg)
	if err != nil {
		return worker.Source{}, err
	}
	s := &source{agent: client, atHostAddress: atHostAddress}
	return worker.Source{Name: "consul", List: s.list, Watch: s.watch, Local: true, Verify: true}, nil
}

// errRestarted reports a restart during which no request failed. The daemon guards against a mass
// removal only after an error.
var errRestarted = errors.New("the Consul agent seems to have restarted, and has lost services or checks: " +
	"register them again if they should exist")

func (s *source) list(ctx context.Context) ([]worker.Machine, error) {
	self, err := s.self(ctx)
	mark := s.agent.Mark()
	var now snapshot
	if err == nil {
		now, err = s.readSettled(ctx)
	}
	reconnected := s.mark != 0 && !s.agent.ConnectedSince(s.mark)
	if err == nil && reconnected && !now.has(s.last) && !s.failed.Load() {
		err = errRestarted
	}
	if err != nil {
		s.failed.Store(true)
		return nil, err
	}
	if !now.has(s.last) {
		s.shrank.Store(true)
	}
	s.last, s.mark = now, mark
	// A reconnect does not extend the grace, or frequent ones would hide a failing check forever.
	wasAway := s.failed.Swap(false) || reconnected && len(s.judge.waiting) == 0
	s.judge.observe(now.checks, wasAway, self.DebugConfig.DiscardCheckOutput)
	address := self.address()
	if s.atHostAddress {
		address = ""
	}
	return s.converter.Machines(ctx, s.registrations(now, address)), nil
}

// registrations returns the services that can be machines, each with its checks and the node's.
// Those without an address get nodeAddress.
func (s *source) registrations(now snapshot, nodeAddress string) []consulnomad.Registration {
	checksOf := map[string][]check{} // by service id; the node's have none
	for _, c := range now.checks {
		checksOf[c.ServiceID] = append(checksOf[c.ServiceID], c)
	}
	var all []consulnomad.Registration
	for id, service := range now.services {
		if service.isMeshProxy() {
			continue
		}
		r := consulnomad.Registration{
			ID: id, Name: service.Service, Address: cmp.Or(service.Address, nodeAddress), Ports: service.ports(),
			Tags: service.Tags, Meta: service.Meta, Weights: service.Weights, Local: service.Address == "",
			Private: now.whyPrivate(id),
		}
		for _, c := range append(checksOf[id], checksOf[""]...) {
			if c.isMaintenance() {
				r.State = worker.Stopping
				continue
			}
			r.Checks = append(r.Checks, consulnomad.Check{Name: c.Name, Health: s.judge.health(c), Output: c.Output})
		}
		all = append(all, r)
	}
	markRivals(all)
	return all
}
