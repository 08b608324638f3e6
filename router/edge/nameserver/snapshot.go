package nameserver

import (
	"context"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
)

const (
	// fewMachines is the largest number of machines that an answer reads anew. A larger app has a snapshot.
	fewMachines = 32

	// A snapshot may outlast a change until it is agePerMachine old for each of its machines, and at most
	// patience.Snapshot. So an app that changes all the time spends only a small part of a core on each name.
	agePerMachine = 10 * time.Microsecond

	// partsPerMachine bounds a snapshot: its parts together list each machine at most so many times.
	partsPerMachine = 32

	forgetAfter = 30 * time.Second // an app without queries loses its snapshot after one to two such periods
)

// appView is the view of an app from which one answer is made.
type appView struct {
	catalog.View
	snapshot *snapshot // keeps what is derived from the Candidates; nil if they are few
	subset   subset    // of the snapshot's candidates
}

// subset says which of an app's candidates a view has.
type subset uint8

const (
	allMachines subset = iota
	homeMachines
	dialableMachines // those that need no proxy
)

// snapshots has the snapshots of the large apps that clients ask for. Safe for concurrent use.
type snapshots struct {
	lookup func(app string) (catalog.View, bool) // must not block

	mu   sync.Mutex // guards apps
	apps map[string]*largeApp
}

// largeApp is an app of more than fewMachines machines.
type largeApp struct {
	building sync.Mutex   // held by the one query that may build parts
	waiting  atomic.Int32 // datagrams that hold building, or wait for it

	// Guarded by snapshots.mu.
	view      catalog.View // the last one that has the snapshot's candidates
	snapshot  *snapshot
	lastsTill time.Time // until then, the snapshot is used although the app has changed
	asked     bool      // since the last sweep
}

func newSnapshots(lookup func(string) (catalog.View, bool)) *snapshots {
	return &snapshots{lookup: lookup, apps: map[string]*largeApp{}}
}

// view returns the view of an app. That of a large app may be a little outdated: see agePerMachine.
func (s *snapshots) view(name string, now time.Time) appView {
	s.mu.Lock()
	defer s.mu.Unlock()
	current, _ := s.lookup(name) // under the lock, so that no view replaces a newer one
	machines := len(current.Candidates)
	if machines <= fewMachines {
		delete(s.apps, name)
		return appView{View: current}
	}
	app := s.apps[name]
	if app == nil {
		app = &largeApp{}
		s.apps[name] = app
	}
	app.asked = true
	switch {
	case len(app.view.Candidates) == machines && &app.view.Candidates[0] == &current.Candidates[0]:
		app.view = current
	case !now.Before(app.lastsTill):
		app.view = current
		app.snapshot = &snapshot{app: app, room: partsPerMachine * machines, parts: map[partKey]part{}}
		app.lastsTill = now.Add(min(time.Duration(machines)*agePerMachine, patience.Snapshot))
	}
	return appView{View: app.view, snapshot: app.snapshot}
}

// refresh makes the next view of an app a current one.
func (s *snapshots) refresh(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if app := s.apps[name]; app != nil {
		app.lastsTill = time.Time{}
	}
}

func (s *snapshots) run(ctx context.Context) error {
	for backoff.Wait(ctx, forgetAfter) == nil {
		s.sweep()
	}
	return nil
}

// sweep drops the apps that have had no query since the last sweep.
func (s *snapshots) sweep() {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.apps, func(_ string, app *largeApp) bool { return !app.asked })
	for _, app := range s.apps {
		app.asked = false
	}
}

// snapshot keeps the parts that answers have derived from one list of candidates. A part is never
// modified. Safe for concurrent use.
type snapshot struct {
	app *largeApp

	mu    sync.Mutex // guards the fields below
	parts map[partKey]part
	room  int // for further parts, in machines
}

type part struct {
	value    any
	machines int // how many it counts for
}

// partKey identifies a part within its snapshot.
type partKey struct {
	kind   partKind
	subset subset
	name   name         // zero unless the part is of one name of an app
	pool   backend.Pool // zero unless it is of a name for pools
}

type partKind uint8

const (
	labelsPart partKind = iota
	needsPart
	targetsPart
	ipv4Part
	ipv6Part
	srvPart
)

// derive returns a part of a view. build makes it, and says how many machines it lists. If the snapshot
// lacks the part and x may not build it, derive defers x and returns the zero value.
func derive[T any](x *exchange, v appView, key partKey, build func() (T, int)) (value T) {
	if v.snapshot == nil {
		value, _ = build()
		return value
	}
	key.subset = v.subset
	if p, found := v.snapshot.get(key); found {
		return p.value.(T)
	}
	if !x.mayBuild {
		x.deferredTo = v.snapshot.app
		return value
	}
	value, machines := build()
	v.snapshot.put(key, part{value, max(machines, fewMachines)})
	return value
}

func (s *snapshot) get(key partKey) (part, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	p, found := s.parts[key]
	return p, found
}

// put adds a part. It drops random others to make room.
func (s *snapshot) put(key partKey, p part) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.room += s.parts[key].machines - p.machines
	delete(s.parts, key)
	for other, old := range s.parts {
		if s.room >= 0 {
			break
		}
		s.room += old.machines
		delete(s.parts, other)
	}
	s.parts[key] = p
}
