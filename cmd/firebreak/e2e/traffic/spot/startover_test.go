//go:build alone

package spot

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/dev/loopback"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

// It runs alone, because a host that gets no processor would expire.
func TestARegionWhoseHostsHaveAllVanishedStartsAgainByItself(t *testing.T) {
	w := newWorld(t)
	old := w.boot(0, "spot", &lease{ip: loopback.Host()})
	w.startEdge()
	w.awaitText("1 of 1 machines", "explain", "web")
	old.AwaitReady(t, "region")
	notes := w.Operator.Write(t, "schema/notes.sql", "CREATE TABLE notes (id TEXT NOT NULL PRIMARY KEY);")
	w.Operator.Run(t, "schema", "apply", filepath.Dir(notes), "--node", old.lease.ip+":7401")
	w.Operator.Observe(t, "", "status")
	// The router misses only tables that it has seen, and no command shows whether it has.
	harness.AwaitText(t, `"tables":`, func() string { return w.Operator.Read("router/roster.json") })

	old.kill()
	w.awaitText("its region is being drained", "explain", "web")
	w.boot(1, "spot", &lease{ip: loopback.Host()})
	w.boot(2, "spot", &lease{ip: loopback.Host()})
	w.awaitText("2 of 2 machines", "explain", "web")
	harness.AwaitCommands(t, "the region takes traffic again", func() error {
		if out := w.Operator.Observe(t, "", "explain", "web"); strings.Contains(out, "drained") {
			return errors.New(out)
		}
		return nil
	})
	w.awaitText("Region started again without its tables", "status")

	old.Start(t, "region", "worker") // the alarm's first remedy
	w.Operator.Observe(t, "", "status")
	w.Operator.Observe(t, "", "query", "SELECT * FROM notes")
}

// awaitText repeats a command that only reads, until it prints a text with any exit code.
func (w *world) awaitText(text string, args ...string) {
	w.t.Helper()
	harness.AwaitCommands(w.t, args[0]+" prints "+text, func() error {
		if r := w.Operator.Try(w.t, args...); !strings.Contains(r.Out+r.Err, text) {
			return errors.New(r.String())
		}
		return nil
	})
}
