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

	"github.com/google/renameio/v2"

	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
)

const (
	lastTargets = "targets.last-good" // in the data directory
	maxServices = 100                 // services that are remembered
)

// targetCache keeps the last known Prometheus targets of each region. The targets of a
// region that does not answer stay in the list, also after a restart of the router. Safe
// for concurrent use.
type targetCache struct {
	path  string // empty: keep the targets in memory only
	write func(data []byte) error
	log   *slog.Logger

	mu      sync.Mutex                     // guards the fields below
	targets map[string]map[string][]target // service → region → targets
	writing bool                           // a request is writing the file
	changed bool                           // the targets changed since it started to write
}

// newTargetCache reads the targets of the previous run. If that fails, it starts empty.
func newTargetCache(dir string, log *slog.Logger) *targetCache {
	k := &targetCache{log: log, targets: map[string]map[string][]target{}}
	if dir == "" {
		return k
	}
	k.path = filepath.Join(dir, lastTargets)
	k.write = func(data []byte) error { return renameio.WriteFile(k.path, data, 0o600) }
	data, err := os.ReadFile(k.path)
	if errors.Is(err, fs.ErrNotExist) {
		return k
	}
	if err == nil {
		err = json.Unmarshal(data, &k.targets)
	}
	if err != nil {
		log.Warn("targets of before not read: regions are asked anew", "path", k.path, "err", err)
		k.targets = map[string]map[string][]target{}
	}
	return k
}

// merge stores the targets that were found and returns them, with the last known targets of
// regions that did not answer. unknown lists the regions that did not answer and have no last
// known targets.
func (k *targetCache) merge(service string, found map[string][]target, parts []coverage.Part) (out []target, unknown []string) {
	out, unknown, changed := k.update(service, found, parts)
	if changed && k.path != "" {
		k.save()
	}
	return out, unknown
}

func (k *targetCache) update(service string, found map[string][]target, parts []coverage.Part) (_ []target, unknown []string, changed bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	last, now, out := k.targets[service], map[string][]target{}, []target{}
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
	if last == nil && len(k.targets) >= maxServices {
		clear(k.targets)
	}
	k.targets[service] = now
	return out, unknown, true
}

// save writes the file. Only one request at a time does so, and it writes again if the
// targets changed meanwhile. The others return at once, so a hung disk delays only one
// request.
func (k *targetCache) save() {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.changed = true; k.writing {
		return
	}
	k.writing = true
	for k.changed {
		k.changed = false
		data, err := json.Marshal(k.targets)
		k.mu.Unlock()
		if err == nil {
			err = k.write(data)
		}
		if err != nil {
			k.log.Warn("targets not written: after a restart those of silent regions are not known", "path", k.path, "err", err)
		}
		k.mu.Lock()
	}
	k.writing = false
}
