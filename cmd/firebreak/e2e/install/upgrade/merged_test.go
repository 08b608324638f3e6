//go:build integration

package upgrade

import (
	"fmt"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

func TestAnUpgradedRouterMergesTheRowsOfOldNodes(t *testing.T) {
	previous, this := releases(t)
	t.Parallel()
	m := start(t, previous)
	m.run("", this, "machine", "publish", "m-1", "--app", "web", "--address", "10.0.0.7", "--socket", m.Socket(m.w1))
	m.restart(this, m.router)
	for _, cli := range []release{this, previous} {
		m.observe(`[["iad","m-1"]]`, cli, "query", "--json", "--merged",
			"SELECT region, id FROM fleet_current LEFT JOIN fleet_health USING (region, worker, id) WHERE app = 'web'")
	}
	m.observe(`[["iad",1]]`, previous, "query", "--json", "SELECT count(*) AS n FROM fleet_current", "--reduce", "SELECT region, n FROM rows")
	for want, args := range map[string][]string{
		"add --merged":      {"query", "SELECT region FROM fleet_current"},
		"raise the timeout": {"query", "--merged", "--timeout=2s", "SELECT count(*) FROM generate_series(1, 1e15)"},
	} {
		harness.AwaitCommands(t, "a query says "+want, func() error {
			if got := m.try(this, args...).String(); !strings.Contains(got, want) {
				return fmt.Errorf("%q: %s, want %q", args, got, want)
			}
			return nil
		})
	}
}
