// Package nomad is the source whose machines are the services of the local Nomad client's
// allocations, in all namespaces. Their health is the worst of their checks. Nomad has only the
// services with provider = "nomad"; the others are in Consul.
//
// A service with a check is published as Nomad's own discovery has it: it runs while it is
// registered, and its checks say whether it is healthy. Nothing else vouches for a service without a
// check, so that one also follows the states of its tasks.
//
// Three parts of Nomad's API describe a machine:
//
//   - The node's allocations say what should run. They come from one blocking query.
//   - An allocation's registrations have the names, addresses and tags. A blocking query for each
//     would load the servers, so they are read after the allocation has changed, and then ever
//     more rarely.
//   - An allocation's check results are known only to the client, and have no blocking query. They
//     are read when the next result is due.
//
// Watch keeps a view of all three, and List returns that view. Without a Watch, List reads them all.
//
// This package is not a supported API: any release may change it.
package nomad

import (
	"context"
	"errors"
	"net/url"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/region/worker"
	"github.com/firebreak-dev/firebreak/region/worker/source/internal/agent"
	"github.com/firebreak-dev/firebreak/region/worker/source/internal/consulnomad"
)

// Config says how to reach the agent. The files are read again when they are used.
type Config = agent.Config

var program = agent.Program{
	Name: "Nomad", HTTPPort: "4646", HTTPSPort: "4646",
	Policy: `agent and node with policy = "read", and namespace "*" with capabilities = ["read-job"]`,
}

// probePath asks for a namespace that does not exist. The answer is 403 unless the token may read
// namespaces of any name. Nomad filters the list of allocations without saying so.
const probePath = "/v1/services?namespace=firebreak-acl-probe"

type source struct {
	agent   *agent.Client
	watched atomic.Pointer[watched] // nil while watch has no view

	converter consulnomad.Converter // owned by list
}

// watched is the view of watch.
type watched struct {
	path          string // of the allocations
	registrations []consulnomad.Registration
}

// errNewNode reports a restart during which no request failed. After it, the daemon starts a new watch.
var errNewNode = errors.New("the Nomad agent has restarted with a new node ID: check that it keeps its data directory")

// New returns the source. It does not ask the agent yet.
func New(cfg Config) (worker.Source, error) {
	client, err := agent.New(program, cfg)
	if err != nil {
		return worker.Source{}, err
	}
	s := &source{agent: client}
	return worker.Source{Name: "nomad", List: s.list, Watch: s.watch, Local: true, Verify: true}, nil
}

func (s *source) list(ctx context.Context) ([]worker.Machine, error) {
	path, err := s.allocationsPath(ctx) // also shows that the agent answers, and accepts the token
	if err != nil {
		return nil, err
	}
	if w := s.watched.Load(); w != nil {
		if w.path != path {
			return nil, errNewNode
		}
		return s.converter.Machines(ctx, w.registrations), nil
	}
	body, err := s.agent.Read(ctx, path)
	if err != nil {
		return nil, err
	}
	allocations, err := s.decode(ctx, body)
	if err != nil {
		return nil, err
	}
	v := view{agent: s.agent}
	v.update(allocations)
	if _, err := v.refresh(ctx, time.Now()); err != nil {
		return nil, err
	}
	return s.converter.Machines(ctx, v.registrations()), nil
}

// allocationsPath returns the path of the allocations of the agent's node.
func (s *source) allocationsPath(ctx context.Context) (string, error) {
	var self struct {
		Stats struct {
			Client struct {
				NodeID string `json:"node_id"`
			}
		}
	}
	if err := s.agent.Get(ctx, "/v1/agent/self", &self); err != nil {
		return "", err
	}
	if self.Stats.Client.NodeID == "" {
		return "", errors.New("the configured agent is not a Nomad client: set the key 'address' to the Nomad client on this host")
	}
	return "/v1/node/" + url.PathEscape(self.Stats.Client.NodeID) + "/allocations", nil
}

// decode returns the allocations in an answer, unless ACLs may have hidden some.
func (s *source) decode(ctx context.Context, body []byte) (allocations []allocation, _ error) {
	if _, err := s.agent.Read(ctx, probePath); err != nil {
		return nil, err
	}
	err := s.agent.Decode(body, &allocations)
	return allocations, err
}

// watch keeps the view until the agent or the servers cannot be asked.
func (s *source) watch(ctx context.Context, changed func()) error {
	defer s.watched.Store(nil)
	path, err := s.allocationsPath(ctx)
	if err == nil {
		updates := make(chan []allocation)
		group, ctx := errgroup.WithContext(ctx)
		group.Go(func() error { return s.follow(ctx, path, updates) })
		group.Go(func() error { return s.keepView(ctx, path, updates, changed) })
		err = group.Wait()
	}
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// follow sends the node's allocations after each change.
func (s *source) follow(ctx context.Context, path string, updates chan<- []allocation) error {
	return s.agent.Follow(ctx, path, func(body []byte) error {
		allocations, err := s.decode(ctx, body)
		if err != nil {
			return err
		}
		select {
		case updates <- allocations:
		case <-ctx.Done():
		}
		return nil
	})
}

// keepView applies updates to a view, refreshes it when that is due, and publishes its changes.
func (s *source) keepView(ctx context.Context, path string, updates <-chan []allocation, changed func()) error {
	v := view{agent: s.agent}
	var due <-chan time.Time
	for {
		updated := false
		select {
		case <-ctx.Done():
			return ctx.Err()
		case allocations := <-updates:
			v.update(allocations)
			updated = true
		case <-due:
		}
		differs, err := v.refresh(ctx, time.Now())
		if err != nil {
			return err
		}
		if updated || differs {
			s.watched.Store(&watched{path, v.registrations()})
			changed()
		}
		due = time.After(v.pause(time.Now()))
	}
}
