package web

import (
	"encoding/json"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"sync"

	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/host/file/statefile"
)

const (
	lastTargets = "targets.last-good" // in the data directory
	maxServices = 100                 // services that are remembered
)

// targetCache keeps the last known Prometheus targets of each region. The targets of a
// region that does not answer stay in the list, also after a restart of the router. Safe
// for concurrent use.
type targetCache struct {
	file *statefile.Writer // nil keeps the targets in memory only

	mu      sync.Mutex                     // guards targets, and orders the offers to file
	targets map[string]map[string][]target // service → region → targets
}

// newTargetCache reads the targets of the previous run. If that fails, it starts empty.
func newTargetCache(dir string, log *slog.Logger) *targetCache {
	c := &targetCache{targets: map[string]map[string][]target{}}
	if dir == "" {
		return c
	}
	path := filepath.Join(dir, lastTargets)
	file := statefile.File{Path: path, Report: func(err error) {
		if err != nil {
			log.Warn("cannot save Prometheus targets; after a restart, targets in unreachable regions will be unknown", "path", path, "err", err)
		}
	}}
	c.file = &statefile.Writer{Write: file.Write}
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return c
	}
	if err == nil {
		err = json.Unmarshal(data, &c.targets)
	}
	if err != nil {
		log.Warn("cannot read saved Prometheus targets; querying the regions again", "path", path, "err", err)
		c.targets = map[string]map[string][]target{}
	}
	return c
}

// merge stores the targets that were found and returns them, with the last known targets of
// regions that did not answer. unknown lists the regions that did not answer and have no last
// known targets.
func (c *targetCache) merge(service string, found map[string][]target, parts []coverage.Part) (out []target, unknown []string) {
	out, unknown, writes := c.update(service, found, parts)
	if writes { // only the request that starts a write waits, so a hung disk delays only one
		<-c.file.Idle()
	}
	return out, unknown
}

func (c *targetCache) update(service string, found map[string][]target, parts []coverage.Part) (_ []target, unknown []string, writes bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	last, now, out := c.targets[service], map[string][]target{}, []target{}
	for _, p := range parts {
		region := string(p.Region)
		had, known := last[region]
		switch {
		case p.State.Covered():
			now[region] = found[region]
		case known:
			now[region] = had
		default:
			unknown = append(unknown, region)
		}
		out = append(out, now[region]...)
	}
	if reflect.DeepEqual(last, now) {
		return out, unknown, false
	}
	if last == nil && len(c.targets) >= maxServices {
		clear(c.targets)
	}
	c.targets[service] = now
	if c.file == nil {
		return out, unknown, false
	}
	data, _ := json.Marshal(c.targets) // cannot fail for strings
	return out, unknown, c.file.Offer(data)
}
