package router

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// directoryChange says that a region's status for an app may have changed; an empty app
// means any app.
type directoryChange struct {
	region fleet.Region
	app    fleet.App
}

// notifier collects changes of the directory for one client watch and wakes it. The changes
// are a set, so their number is bounded. Safe for concurrent use.
type notifier struct {
	wakeup  chan struct{} // of size 1: a wake-up that is pending covers later ones
	allApps bool          // the client watches every app

	batchDue atomic.Bool                         // the canaries have a batch for the client
	report   atomic.Pointer[routerv1.EdgeReport] // what the client last said of itself; nil if nothing

	mu      sync.Mutex // guards the fields below
	apps    map[fleet.App]struct{}
	changes map[directoryChange]struct{}
}

func newNotifier(allApps bool) *notifier {
	return &notifier{wakeup: make(chan struct{}, 1), allApps: allApps, apps: map[fleet.App]struct{}{}, changes: map[directoryChange]struct{}{}}
}

// wake wakes the watch without blocking.
func (n *notifier) wake() {
	select {
	case n.wakeup <- struct{}{}:
	default:
	}
}

func (n *notifier) addApp(app fleet.App) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.apps[app] = struct{}{}
}

func (n *notifier) removeApp(app fleet.App) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.apps, app)
}

func (n *notifier) appCount() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return len(n.apps)
}

// maxNewApps is the number of waiting changes from which on new apps are noted as a change
// of their whole region. It bounds the changes of a client that watches all apps and reads
// nothing.
const maxNewApps = 1000

// add adds a change if it concerns a watched app.
func (n *notifier) add(p directoryChange) {
	n.mu.Lock()
	_, wanted := n.apps[p.app]
	if !wanted && n.allApps {
		if wanted = true; len(n.changes) >= maxNewApps {
			p.app = ""
		}
	}
	if wanted || p.app == "" {
		n.changes[p] = struct{}{}
	}
	n.mu.Unlock()
	if wanted || p.app == "" {
		n.wake()
	}
}

func (n *notifier) takeChanges() []directoryChange {
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(n.changes) == 0 {
		return nil
	}
	out := slices.Collect(maps.Keys(n.changes))
	clear(n.changes)
	return out
}

// notifiers are the notifiers of all client watches. Safe for concurrent use.
type notifiers struct {
	mu  sync.RWMutex // guards all
	all map[*notifier]struct{}
}

func newNotifiers() *notifiers { return &notifiers{all: map[*notifier]struct{}{}} }

func (w *notifiers) add(n *notifier) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.all[n] = struct{}{}
}

func (w *notifiers) remove(n *notifier) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.all, n)
}

// notify passes a change on to every watch.
func (w *notifiers) notify(region fleet.Region, app fleet.App) {
	for _, n := range w.list() {
		n.add(directoryChange{region, app})
	}
}

func (w *notifiers) list() []*notifier {
	w.mu.RLock()
	defer w.mu.RUnlock()
	return slices.Collect(maps.Keys(w.all))
}

func (w *notifiers) count() int {
	w.mu.RLock()
	defer w.mu.RUnlock()
	return len(w.all)
}
