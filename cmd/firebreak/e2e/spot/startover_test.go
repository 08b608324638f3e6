//go:build alone

package spot

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/lab/exectest"
	"github.com/firebreak-dev/firebreak/internal/lab/loopback"
)

// It runs alone, because a host that gets no processor would expire.
func TestARegionWhoseHostsHaveAllVanishedStartsAgainByItself(t *testing.T) {
	w := newWorld(t)
	old := w.boot(0, "spot", &lease{ip: loopback.Host()})
	w.startEdge()
	w.awaitText("1 of 1 machines", "explain", "web")
	schema := t.TempDir()
	w.write(filepath.Join(schema, "notes.sql"), "CREATE TABLE notes (id TEXT NOT NULL PRIMARY KEY);")
	w.await("schema", "apply", schema, "--node", old.lease.ip+":7401")
	w.await("status")

	old.kill()
	w.awaitText("its region is being drained", "explain", "web")
	w.boot(1, "spot", &lease{ip: loopback.Host()})
	w.boot(2, "spot", &lease{ip: loopback.Host()})
	w.awaitText("2 of 2 machines", "explain", "web")
	slowly.Until(t, "the region takes traffic again", func() error {
		if out := w.await("explain", "web"); strings.Contains(out, "drained") {
			return errors.New(out)
		}
		return nil
	})
	w.awaitText("Region started again without its tables", "status")

	w.start(old.dir, "region") // the alarm's first remedy
	w.start(old.dir, "worker")
	w.await("status")
	w.await("query", "SELECT * FROM notes")
}

// awaitText repeats a command until it prints a text.
func (w *world) awaitText(text string, args ...string) {
	w.t.Helper()
	slowly.Until(w.t, args[0]+" prints "+text, func() error {
		if r := exectest.Run(w.t, w.command(args...)); !strings.Contains(r.Out+r.Err, text) {
			return errors.New(r.String())
		}
		return nil
	})
}
