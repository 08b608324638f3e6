package poolstream

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	poolv1 "github.com/firebreak-dev/firebreak/proto/firebreak/pool/v1"
	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
)

const (
	maxNamed = 10_000  // pools that one stream follows by name
	maxAdded = 100_000 // names in one request; this bounds the refusals
	maxName  = 2048    // bytes; a tag may have 1,024
)

// mirror knows what one client has, and makes the updates that keep it equal to the catalog. Not safe for
// concurrent use.
type mirror struct {
	catalog *catalog.Client
	routes  *routes // nil unless the client follows them

	pools  map[string]map[string]*pool // by app, and then by name
	named  map[string]func()           // by the name of a pool: ends the catalog's watch of its app
	trial  map[*pool]time.Time         // the pools that only a trial needs, and when a check last named them
	cursor catalog.Cursor              // the client has the changes up to here
	stale  time.Time                   // since when the whole catalog was outdated at the last update; zero if it was not

	// For the next update.
	next  *update
	dirty map[string]struct{} // apps
}

func newMirror(c *catalog.Client, followRoutes bool) *mirror {
	m := &mirror{
		catalog: c, pools: map[string]map[string]*pool{}, named: map[string]func(){}, trial: map[*pool]time.Time{},
		next: &update{}, dirty: map[string]struct{}{},
	}
	if followRoutes {
		m.routes = &routes{}
	}
	return m
}

// close ends the catalog's watches.
func (m *mirror) close() {
	for _, release := range m.named {
		release()
	}
}

// request applies the names of a request.
func (m *mirror) request(req *poolv1.WatchPoolsRequest) error {
	if len(req.GetAddPools()) > maxAdded {
		return status.Errorf(codes.InvalidArgument, "the request adds %d pools, and a stream follows at most %d", len(req.GetAddPools()), maxNamed)
	}
	added := slices.Sorted(slices.Values(req.GetAddPools()))
	for _, name := range req.GetRemovePools() {
		_, returns := slices.BinarySearch(added, name)
		if release := m.named[name]; release != nil && !returns {
			release()
			delete(m.named, name)
			app, _, _ := backend.SplitName(name)
			m.removePool(app, name)
		}
	}
	for _, name := range req.GetAddPools() {
		if err := m.follow(name); err != nil {
			m.next.refuse(name, err)
		}
	}
	return nil
}

// follow adds a pool that the client has named.
func (m *mirror) follow(name string) error {
	switch {
	case m.named[name] != nil:
		return nil
	case len(name) > maxName:
		return fmt.Errorf("the name is over the limit of %d bytes", maxName)
	case len(m.named) >= maxNamed:
		return fmt.Errorf("pool limit reached (%d): remove the pools that you no longer use", maxNamed)
	}
	app, tag, service := backend.SplitName(name)
	if err := fleet.App(app).Check(); err != nil {
		return err
	}
	if target, _, _ := strings.Cut(name, "/"); strings.HasSuffix(name, "/") || target != app && target != app+"+"+tag { // SplitName drops a port
		return errors.New("want APP, APP/SERVICE, APP+TAG or APP+TAG/SERVICE")
	}
	release, err := m.catalog.Hold(app)
	if err != nil {
		return err
	}
	m.named[name] = release
	m.addPool(&pool{name: name, app: app, selector: endpoint.Parse(service).Tagged(tag)})
	return nil
}

func (m *mirror) addPool(p *pool) {
	if m.pools[p.app] == nil {
		m.pools[p.app] = map[string]*pool{}
	}
	m.pools[p.app][p.name] = p
	m.dirty[p.app] = struct{}{}
}

func (m *mirror) removePool(app, name string) {
	delete(m.pools[app], name)
	if len(m.pools[app]) == 0 {
		delete(m.pools, app)
	}
	m.next.removePool(name)
}

// update returns what the client lacks, and assumes that it arrives.
func (m *mirror) update() *update {
	m.markChanges()
	if m.routes != nil {
		m.updateRoutes()
	}
	for _, app := range slices.Sorted(maps.Keys(m.dirty)) {
		view, _ := m.catalog.Lookup(app)
		indexed := newIndexedView(view)
		for _, name := range slices.Sorted(maps.Keys(m.pools[app])) {
			m.pools[app][name].update(m.next, indexed, m.catalog.Locality())
		}
	}
	u := m.next
	m.next = &update{}
	m.dirty = map[string]struct{}{}
	return u
}

// markChanges marks the apps that have changed since the last update.
func (m *mirror) markChanges() {
	apps, all, next := m.catalog.ChangedApps(m.cursor)
	m.cursor = next
	noApp, _ := m.catalog.Lookup("") // its age is that of the catalog, which is part of every app's age
	if stale := staleSince(noApp); all || differ(stale, m.stale) {
		m.stale = stale
		apps = slices.Collect(maps.Keys(m.pools))
	}
	for _, app := range apps {
		if m.pools[app] != nil {
			m.dirty[app] = struct{}{}
		}
	}
}
