package poolstream

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint/poolwire"
	poolv1 "github.com/firebreak-dev/firebreak/proto/firebreak/pool/v1"
	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
)

// pool is one pool of one client.
type pool struct {
	name, app string
	selector  endpoint.Selector
	ofRoute   bool
	ofTrial   bool

	// What the client has.
	head      *poolv1.Pool // the fields that every message repeats, without the age; nil before the first message
	stale     time.Time    // see staleSince
	endpoints []poolwire.Entry
	asleep    []poolwire.Entry
}

func (p *pool) isSent() bool { return p.head != nil }

// indexedView is a view in which each of an app's many pools finds its machines quickly.
type indexedView struct {
	view          catalog.View
	awake, asleep *endpoint.HostIndex
}

func newIndexedView(view catalog.View) indexedView {
	return indexedView{view, endpoint.NewHostIndex(view.Candidates), endpoint.NewHostIndex(view.Asleep)}
}

// update adds the pool's changes to u.
func (p *pool) update(u *update, indexed indexedView, locality string) {
	view := indexed.view
	if !p.maySend(view) {
		return
	}
	targets := indexed.awake.Select(p.selector, locality)
	endpoints := slices.AppendSeq(make([]poolwire.Entry, 0, len(targets)), poolwire.Endpoints(targets))
	asleep := slices.Collect(poolwire.Asleep(indexed.asleep.Serving(p.selector.Host), p.selector, locality))
	head := &poolv1.Pool{
		Name: p.name, App: p.app, Regions: poolwire.Regions(targets), Complete: view.Covered,
		NoMachines: view.Complete && !backend.HasMachines(view) && !p.ofRoute,
	}
	if p.ofTrial {
		head.App = p.name // a client may keep its pools by app
	}
	if len(targets) == 0 {
		head.Idle = idleAwake(view)
	}
	change := poolChange{replace: !p.isSent(), endpoints: diff(p.endpoints, endpoints), asleep: diff(p.asleep, asleep)}
	p.endpoints = endpoints
	p.asleep = asleep
	stale := staleSince(view)
	if change.isEmpty() && proto.Equal(head, p.head) && !differ(stale, p.stale) {
		return
	}
	p.head = head
	p.stale = stale
	change.head = proto.CloneOf(head)
	change.head.AgeMs = (view.Age + time.Millisecond - 1).Milliseconds() // zero only if it is current
	u.changePool(change)
}

// idleAwake counts the machines that are awake, and in no pool of the app.
func idleAwake(view catalog.View) uint32 {
	idle := int(view.Idle) + len(view.Endpoints) - len(view.Asleep)
	for i := range view.Candidates {
		if !view.Candidates[i].Gone {
			idle--
		}
	}
	return uint32(max(0, idle))
}

// maySend reports whether a view may replace what the client has, perhaps from an earlier stream.
func (p *pool) maySend(view catalog.View) bool {
	switch {
	case backend.Known(view), p.ofTrial: // the pool of a trial replaces none that has traffic
		return true
	case view.Whole:
		return p.isSent() || len(view.Asleep) > 0 // a client that has machines must hear that the last one ended
	}
	return p.ofRoute && (p.isSent() || len(view.Candidates) > 0) // its route does not wait either
}

// staleSince returns when a view was last current, or zero if it still is. Unlike its age, that stays the same.
func staleSince(view catalog.View) time.Time {
	if view.Age == 0 {
		return time.Time{}
	}
	return time.Now().Add(-view.Age)
}

// differ reports whether two results of staleSince differ by more than the delay of reading a clock.
func differ(a, b time.Time) bool { return a.Sub(b).Abs() > time.Second }

// listChange turns one list of a pool into another.
type listChange struct {
	removed []poolwire.Key
	changed []*poolwire.Entry // also the new ones
}

func (c listChange) isEmpty() bool { return len(c.removed)+len(c.changed) == 0 }

// diff compares two lists. It is quickest if they have the same order.
func diff(before, after []poolwire.Entry) (change listChange) {
	for len(before) > 0 && len(after) > 0 && before[0].Equal(&after[0]) {
		before, after = before[1:], after[1:]
	}
	for len(before) > 0 && len(after) > 0 && before[len(before)-1].Equal(&after[len(after)-1]) {
		before, after = before[:len(before)-1], after[:len(after)-1]
	}
	left := make(map[poolwire.Key]*poolwire.Entry, len(before))
	for i := range before {
		left[before[i].Key] = &before[i]
	}
	for i := range after {
		e := &after[i]
		if old := left[e.Key]; old == nil || !old.Equal(e) {
			change.changed = append(change.changed, e)
		}
		delete(left, e.Key)
	}
	for i := range before {
		if left[before[i].Key] != nil {
			change.removed = append(change.removed, before[i].Key)
		}
	}
	return change
}
