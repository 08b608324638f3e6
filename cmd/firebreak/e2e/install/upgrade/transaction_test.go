//go:build integration

package upgrade

import (
	"testing"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

func TestThePreviousReleaseGetsALargeTransactionAndItsFileOpensWhole(t *testing.T) {
	previous, this := releases(t)
	t.Parallel()
	m := start(t, previous)
	m.restart(this, m.w1)
	newer := m.Socket(m.w1)
	shows := func(want string, nodes ...devfleet.Node) {
		t.Helper()
		for _, n := range nodes {
			m.selects("<"+want+">", this, n, "SELECT printf('<%d rows>', count(*)) FROM t")
		}
	}
	m.run("", this, "schema", "apply", write(t, "t.sql", "CREATE TABLE t (id INTEGER NOT NULL PRIMARY KEY, v BLOB);"), "--socket", newer)

	// These are more bytes than the queue of pushes holds, so some come by a sync.
	m.run("5000 rows affected", this, "exec", "--socket", newer, "--timeout", harness.Patience.String(),
		"WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s LIMIT 5000) REPLACE INTO t SELECT i, zeroblob(2000) FROM s")
	shows("5000 rows", m.w1, m.w2)
	m.run("rows affected", this, "exec", "DELETE FROM t WHERE id > 2500", "--socket", newer, "--timeout", harness.Patience.String())
	shows("2500 rows", m.w1, m.w2)

	m.check(m.Stop(t.Context(), m.w1)) // so w2 has nothing but its file
	m.check(m.Kill(t.Context(), m.w2))
	m.Install(this.firebreak, m.w2)
	m.check(m.Start(t.Context(), m.w2))
	shows("2500 rows", m.w2)
}
