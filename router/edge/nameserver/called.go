package nameserver

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/host/file/statefile"
	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
)

const (
	calledFile    = "called-apps" // has one name a line
	maxCalled     = 10_000
	maxCalledFile = 1 << 20 // bytes
	keepCalledFor = 24 * time.Hour
	sweepEvery    = 10 * time.Second
)

// calledApps keeps the apps in the catalog that containers have looked up. The edge does not see
// their requests, and a client may keep an address for ever. So an app stays until it has had neither
// a query nor a machine for a day. Safe for concurrent use.
type calledApps struct {
	catalog *catalog.Client
	file    statefile.File // its Path is empty for none
	saved   string         // content of the file; owned by run

	mu   sync.Mutex // guards apps and their fields
	apps map[string]*calledApp
}

type calledApp struct {
	release   func()
	usedAt    time.Time // when it last had a query or a machine
	delivered bool      // queries need not wait for the proxy

	proxiedUntil time.Time // before it, foreign machines do not make the app direct
}

func openCalledApps(c *catalog.Client, dir string, log *slog.Logger) *calledApps {
	called := &calledApps{catalog: c, apps: map[string]*calledApp{}}
	if dir == "" {
		return called
	}
	called.file = statefile.File{Path: filepath.Join(dir, calledFile), Report: func(err error) {
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			log.Warn("cannot keep the list of apps that containers call over a restart", "err", err)
		}
	}}
	data, err := statefile.Read(called.file.Path, maxCalledFile)
	called.file.Report(err)
	called.saved = string(data)
	for app := range strings.FieldsSeq(called.saved) {
		called.add(app, time.Now())
		view, _ := c.Lookup(app)
		called.noteHome(app, needOf(endpoint.HomeOf(view.Candidates)), time.Now())
	}
	return called
}

// add records a query for an app, and reports whether it can be answered at once. Beyond maxCalled,
// the catalog watches an app only as after Get.
func (c *calledApps) add(name string, now time.Time) (delivered bool) {
	view, _ := c.catalog.Lookup(name)
	release, err := c.catalog.Hold(name)
	if err != nil {
		return true
	}
	c.mu.Lock()
	app := c.apps[name]
	added := app == nil && len(c.apps) < maxCalled
	if app == nil {
		app = &calledApp{release: release, delivered: view.Whole}
	}
	if added {
		c.apps[name] = app
	}
	app.usedAt = now
	delivered = app.delivered
	c.mu.Unlock()
	if !added {
		release()
	}
	return delivered
}

func (c *calledApps) setDelivered(name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if app := c.apps[name]; app != nil {
		app.delivered = true
	}
}

func (c *calledApps) run(ctx context.Context) error {
	ticker := time.NewTicker(sweepEvery)
	defer ticker.Stop()
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case <-ticker.C:
		}
		text := strings.Join(c.sweep(time.Now()), "\n")
		if c.file.Path != "" && text != c.saved && c.file.Write([]byte(text)) {
			c.saved = text
		}
	}
	return nil
}

// sweep drops the unused apps, and returns the others, sorted. If the set is full, it drops all
// without machines, so that invented names do not keep real ones out.
func (c *calledApps) sweep(now time.Time) []string {
	var dropped []*calledApp
	running := map[string]catalog.View{}
	c.mu.Lock()
	full := len(c.apps) >= maxCalled
	for name, app := range c.apps {
		if view, _ := c.catalog.Lookup(name); backend.HasMachines(view) { // it takes no lock
			app.usedAt = now
			running[name] = view
		} else if full || now.Sub(app.usedAt) >= keepCalledFor {
			dropped = append(dropped, app)
			delete(c.apps, name)
		}
	}
	names := slices.Sorted(maps.Keys(c.apps))
	c.mu.Unlock()
	for name, view := range running { // without the lock, which queries need, because an app may be large
		c.noteHome(name, needOf(endpoint.HomeOf(view.Candidates)), now)
	}
	for _, app := range dropped {
		app.release()
	}
	return names
}
