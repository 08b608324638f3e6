package nameserver

import (
	"cmp"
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
	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
)

const (
	// calledFile has a line NAME for each called app, and a line NAME=NEED for each app that the home has run.
	calledFile    = "called-apps"
	maxCalled     = 10_000
	maxHomeApps   = 50_000
	maxCalledFile = 8 << 20 // bytes
	keepCalledFor = 24 * time.Hour
	sweepEvery    = 10 * time.Second
)

// calledApps keeps the apps in the catalog that containers have looked up. The edge does not see
// their requests, and a client may keep an address for ever. So an app stays until it has had neither
// a query nor a machine for a day.
//
// It also remembers what the home's last machines of an app needed: for ever if they were dialed, and
// otherwise while the app is called. Safe for concurrent use.
type calledApps struct {
	catalog *catalog.Client
	file    statefile.File // its Path is empty for none
	save    chan struct{}  // of size 1: homes has changed

	mu    sync.Mutex // guards the maps, and the fields of apps
	apps  map[string]*calledApp
	homes map[string]proxyNeed
}

type calledApp struct {
	release   func()
	usedAt    time.Time // when it last had a query or a machine
	delivered bool      // queries need not wait for the proxy
}

func openCalledApps(c *catalog.Client, dir string, log *slog.Logger) *calledApps {
	called := &calledApps{catalog: c, save: make(chan struct{}, 1), apps: map[string]*calledApp{}, homes: map[string]proxyNeed{}}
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
	for line := range strings.FieldsSeq(string(data)) {
		if app, need, isHome := strings.Cut(line, "="); isHome {
			called.homes[app] = proxyNeed(need)
		} else {
			called.add(app, time.Now())
		}
	}
	called.noteHomes(c.Apps()) // those of the last-good file, before any news replaces them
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

// noteHome records what the home's machines of an app need, if there are any. It returns what the last ones needed.
func (c *calledApps) noteHome(name string, need proxyNeed) proxyNeed {
	c.mu.Lock()
	defer c.mu.Unlock()
	last := c.homes[name]
	matters := need == dialed || last == dialed || c.apps[name] != nil
	switch {
	case last == noMachines && len(c.homes) >= maxHomeApps:
		return cmp.Or(need, proxied) // the home may have run it
	case need != noMachines && need != last && matters:
		c.homes[name] = need
		wakeup.Send(c.save)
	}
	return cmp.Or(need, last)
}

func (c *calledApps) noteHomes(apps []string) {
	for _, app := range apps {
		view, _ := c.catalog.Lookup(app)
		c.noteHome(app, needOf(endpoint.HomeOf(view.Candidates)))
	}
}

// followHome notes each change, because a database may run and stop before anybody looks it up.
func (c *calledApps) followHome(ctx context.Context) error {
	var cursor catalog.Cursor
	for ctx.Err() == nil {
		changed := c.catalog.Changed()
		apps, all, next := c.catalog.ChangedApps(cursor)
		if all {
			apps = c.catalog.Apps()
		}
		c.noteHomes(apps)
		cursor = next
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
	return nil
}

func (c *calledApps) run(ctx context.Context) error {
	saver := statefile.Saver{File: c.file, Every: sweepEvery, Wake: c.save, Content: func(bool) []byte {
		lines := c.sweep(time.Now())
		if c.file.Path == "" {
			return nil
		}
		return []byte(strings.Join(lines, "\n") + "\n")
	}}
	return saver.Run(ctx)
}

// sweep drops the unused apps, and returns the lines of the file. If the set is full, it drops all
// without machines, so that invented names do not keep real ones out.
func (c *calledApps) sweep(now time.Time) []string {
	var dropped []*calledApp
	c.mu.Lock()
	full := len(c.apps) >= maxCalled
	for name, app := range c.apps {
		if view, _ := c.catalog.Lookup(name); backend.HasMachines(view) { // it takes no lock
			app.usedAt = now
		} else if full || now.Sub(app.usedAt) >= keepCalledFor {
			dropped = append(dropped, app)
			delete(c.apps, name)
		}
	}
	lines := slices.Collect(maps.Keys(c.apps))
	for name, need := range c.homes {
		if need == dialed || c.apps[name] != nil {
			lines = append(lines, name+"="+string(need))
		} else {
			delete(c.homes, name)
		}
	}
	c.mu.Unlock()
	for _, app := range dropped {
		app.release()
	}
	slices.Sort(lines)
	return lines
}
