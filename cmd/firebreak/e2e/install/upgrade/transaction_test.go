//go:build integration

package upgrade

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

func TestThePreviousReleaseGetsALargeTransactionAndOpensItsFile(t *testing.T) {
	previous, this := releases(t)
	t.Parallel()
	m := start(t, previous)
	m.restart(this, m.w1)
	newer := m.Socket(m.w1)
	shows := func(want string, nodes ...devfleet.Node) {
		t.Helper()
		for _, n := range nodes {
			m.selects("<"+want+">", this, n, "SELECT printf('<%d rows, %d changed>', count(*), total(n)) FROM t")
		}
	}
	m.run("", this, "schema", "apply", write(t, "t.sql", "CREATE TABLE t (id INTEGER NOT NULL PRIMARY KEY, n INTEGER, v BLOB);"), "--socket", newer)

	// These are more bytes than the queue of pushes holds, so some come by a sync.
	m.run("5000 rows affected", this, "exec", "--socket", newer, "--timeout", harness.Patience.String(),
		"WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s LIMIT 5000) REPLACE INTO t SELECT i, 0, zeroblob(2000) FROM s")
	shows("5000 rows, 0 changed", m.w1, m.w2)

	body := "[" + strings.Repeat(`"INSERT INTO t (id, n) SELECT max(id) + 1, 1 FROM t",`, 1199) + `"UPDATE t SET n = 1 WHERE id = 1"]`
	m.check(post("http://"+m.w1.HTTP+"/v1/transactions", body))
	m.check(m.Stop(t.Context(), m.w2)) // so w1 has nothing but its file
	m.check(m.Kill(t.Context(), m.w1))
	m.Install(previous.firebreak, m.w1)
	m.check(m.Start(t.Context(), m.w1))
	shows("6199 rows, 1200 changed", m.w1)

	m.check(m.Start(t.Context(), m.w2))
	shows("6199 rows, 1200 changed", m.w2)
	m.restart(this, m.w1)
	m.run("rows affected", this, "exec", "DELETE FROM t", "--socket", newer, "--timeout", harness.Patience.String())
	shows("0 rows, 0 changed", m.w1, m.w2)
}

// post returns an error unless a request succeeds.
func post(url, body string) error {
	resp, err := http.Post(url, "application/json", strings.NewReader(body))
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if text, err := io.ReadAll(resp.Body); err != nil || resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s: %w", resp.Status, text, err)
	}
	return nil
}
