//go:build integration

package proxies

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/real"
	"github.com/firebreak-dev/firebreak/internal/dev/realproxy"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

// world is the fleet of `firebreak dev --processes`, and a host at its edge.
type world struct {
	*real.World
	t       *testing.T
	binary  string
	dir     string
	catalog *catalog.Client
	host    *realproxy.Host
}

func newWorld(t *testing.T, spec devfleet.Spec) *world {
	t.Parallel()
	w := &world{t: t, binary: harness.Build(t, "cmd/firebreak"), dir: t.TempDir()}
	f, err := real.Open(real.Config{Spec: spec, Processes: true, Binary: w.binary, Guest: true})
	w.must(err)
	t.Cleanup(func() { w.must(f.Close()) })
	w.must(f.StartAll(t.Context()))
	w.World, err = real.NewWorld(t.Context(), real.WorldConfig{Fleet: f})
	w.must(err)
	w.catalog, err = catalog.New(catalog.Config{Routers: f.Plan().Addresses(devfleet.Router), TLS: f.EdgeTLS()})
	w.must(err)
	w.background(w.Run)
	w.background(w.catalog.Run)
	return w
}

// background runs a function until the test ends.
func (w *world) background(run func(context.Context) error) {
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error)
	go func() { ended <- run(ctx) }()
	w.t.Cleanup(func() { cancel(); w.must(<-ended) })
}

// startHost starts an edge with its proxies. If the test fails, it prints their logs.
// The files of an edge with a name are in the directory of that name.
func (w *world) startHost(cfg realproxy.Config) {
	cfg.Fleet, cfg.Binary, cfg.Dir = w.Fleet, w.binary, filepath.Join(w.dir, cfg.Name)
	w.t.Cleanup(func() {
		logs, _ := filepath.Glob(filepath.Join(cfg.Dir, "*", "log"))
		for _, path := range append(logs, filepath.Join(cfg.Dir, "log")) {
			if text, _ := os.ReadFile(path); w.t.Failed() {
				w.t.Logf("%s:\n%s", path, text[max(0, len(text)-2500):])
			}
		}
	})
	var err error
	w.host, err = realproxy.Start(w.t.Context(), cfg)
	w.must(err)
	w.t.Cleanup(w.host.Close)
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) write(name, text string) string {
	path := filepath.Join(w.dir, name)
	w.must(os.WriteFile(path, []byte(text), 0o600))
	return path
}

// change starts or ends machines on a worker, and waits until its node knows.
func (w *world) change(worker int, changes ...devfleet.Change) {
	w.t.Helper()
	w.must(w.Offer(w.t.Context(), worker, changes...))
	w.must(w.Daemons[w.Plan().Places()[worker]].Idle(w.t.Context()))
}

func start(id fleet.MachineID, app fleet.App) devfleet.Change {
	return devfleet.Change{ID: id, App: app}
}

// eventually waits until why returns "".
func (w *world) eventually(why func() string) {
	w.t.Helper()
	harness.Await(w.t, "the expected state", func() error {
		if text := why(); text != "" {
			return errors.New(text)
		}
		return nil
	})
}
