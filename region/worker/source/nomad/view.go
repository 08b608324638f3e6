package nomad

import (
	"context"
	"net/http"
	"net/url"
	"reflect"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/region/worker/source/internal/agent"
	"github.com/firebreak-dev/firebreak/region/worker/source/internal/consulnomad"
)

// The pace of requests.
const (
	// The client registers services a moment before or after the servers see a change of their
	// allocation. So the pause between two reads starts short after each change, and then grows.
	firstServicesPause = 50 * time.Millisecond
	lastServicesPause  = 10 * time.Minute

	// A stopped allocation loses its registrations one by one, as its shutdown delays end.
	stoppingServicesPause = 250 * time.Millisecond

	// The time of a result has whole seconds, so the next result comes at some time in a second. A
	// check that passes is read at the end of that second, and any other throughout it.
	pauseUntilHealthy = 25 * time.Millisecond
	pauseWhileHealthy = 500 * time.Millisecond
	pauseWhileOverdue = time.Second // the pause grows up to this while a result does not come

	pausePerRequest = 2 * time.Millisecond // bounds the average at 500 requests a second
)

// view is what is known of the node's allocations. It is not safe for concurrent use.
type view struct {
	agent    *agent.Client
	entries  map[string]*entry // by allocation id
	requests int               // of the last refresh
}

// entry is an allocation that has services and has not ended.
type entry struct {
	allocation
	group  group
	blocks []block

	instances map[string]instance // by the id of their registration
	results   map[string]result   // by the id of their check
	described []consulnomad.Registration

	servicesDue, resultsDue time.Time
	servicesPause           time.Duration
}

// instance is a registration with its block.
type instance struct {
	service
	block        block
	deregistered bool // Nomad has removed it, and its task is about to stop or restart
}

// update takes all allocations of the node. Call refresh afterwards.
func (v *view) update(allocations []allocation) {
	entries := map[string]*entry{}
	for _, a := range allocations {
		g := a.group()
		blocks := g.blocks()
		if a.ended() || len(blocks) == 0 {
			continue
		}
		e := v.entries[a.ID]
		if e == nil {
			e = &entry{}
		}
		if e.ID == "" || e.ModifyIndex != a.ModifyIndex {
			a.Job.TaskGroups = nil // free the job's other groups
			e.allocation, e.group, e.blocks = a, g, blocks
			e.servicesDue, e.resultsDue, e.servicesPause = time.Time{}, time.Time{}, firstServicesPause
		}
		entries[a.ID] = e
	}
	v.entries = entries
}

// refresh reads all that is due, and reports whether that has changed a registration.
func (v *view) refresh(ctx context.Context, now time.Time) (differs bool, _ error) {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(agent.Parallel)
	var changed atomic.Bool
	v.requests = 0
	for _, e := range v.entries {
		if e.due().After(now) {
			continue
		}
		v.requests++
		group.Go(func() error {
			before := e.described
			err := e.refresh(ctx, v.agent, now)
			if !reflect.DeepEqual(before, e.described) {
				changed.Store(true)
			}
			return err
		})
	}
	err := group.Wait()
	return changed.Load(), err
}

// pause returns the time until the next refresh.
func (v *view) pause(now time.Time) time.Duration {
	pause := lastServicesPause
	for _, e := range v.entries {
		pause = min(pause, e.due().Sub(now))
	}
	return max(pause, pauseUntilHealthy, time.Duration(v.requests)*pausePerRequest)
}

func (v *view) registrations() []consulnomad.Registration {
	var all []consulnomad.Registration
	for _, e := range v.entries {
		all = append(all, e.described...)
	}
	return all
}

func (e *entry) due() time.Time {
	if e.resultsDue.Before(e.servicesDue) {
		return e.resultsDue
	}
	return e.servicesDue
}

func (e *entry) refresh(ctx context.Context, client *agent.Client, now time.Time) error {
	path := url.PathEscape(e.ID)
	query := "?namespace=" + url.QueryEscape(e.Namespace)
	if !e.servicesDue.After(now) {
		var services []service
		if err := get(ctx, client, "/v1/allocation/"+path+"/services"+query, &services); err != nil {
			return err
		}
		e.setServices(services)
		e.servicesDue, e.servicesPause = now.Add(e.servicesPause), min(2*e.servicesPause, e.longestServicesPause())
	}
	if e.hasChecks() {
		e.results = nil
		if err := get(ctx, client, "/v1/client/allocation/"+path+"/checks"+query, &e.results); err != nil {
			return err
		}
	}
	e.described = e.describe()
	e.resultsDue = e.nextResult(now)
	return nil
}

func (e *entry) longestServicesPause() time.Duration {
	for _, in := range e.instances {
		if e.DesiredStatus != "run" && !in.deregistered {
			return stoppingServicesPause
		}
	}
	return lastServicesPause
}

// get leaves out empty if the allocation is unknown: the client has not received it yet, or it has
// been collected as garbage.
func get(ctx context.Context, client *agent.Client, path string, out any) error {
	if err := client.Get(ctx, path, out); agent.Status(err) != http.StatusNotFound {
		return err
	}
	return nil
}

// setServices takes the allocation's registrations. One that has gone stays as deregistered while
// the job has its block.
func (e *entry) setServices(services []service) {
	instances := map[string]instance{}
	replaced := map[string]bool{}
	for _, s := range services {
		// After an update in place, a registration can outlive its block for a moment.
		if b, ok := blockOf(e.blocks, e.ID, s); ok {
			instances[s.ID], replaced[b.key()] = instance{service: s, block: b}, true
		}
	}
	for id, old := range e.instances {
		if b, ok := blockOf(e.blocks, e.ID, old.service); ok && !replaced[b.key()] {
			instances[id] = instance{service: old.service, block: b, deregistered: true}
		}
	}
	e.instances = instances
}
