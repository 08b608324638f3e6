//go:build integration

package upgrade

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/lab"
)

// A gateway on an empty disk lacks the users' tables until a peer has filled it.
func TestAGatewayOnAnEmptyDiskFailsNoQuery(t *testing.T) {
	previous, this := releases(t)
	for _, pair := range [][2]release{{previous, this}, {this, previous}} {
		router, gateway := pair[0], pair[1]
		t.Run(router.name+" router", func(t *testing.T) {
			t.Parallel()
			m := start(t, router)
			m.prints("", this, "schema", "apply", write(t, "notes.sql", "CREATE TABLE notes (k TEXT NOT NULL PRIMARY KEY);"), "--socket", m.Socket(m.w1))
			for _, n := range [][2]lab.Node{{m.w1, m.w2}, {m.w2, m.w1}} { // the router prefers one of them
				emptied, peer := n[0], n[1]
				m.prints("", this, "sql", "SELECT * FROM notes", "--socket", m.Socket(peer))
				control := filepath.Join(filepath.Dir(m.DB(emptied)), "control.toml")
				m.check(m.Stop(t.Context(), emptied))
				m.check(m.Wipe(emptied))
				m.check(os.WriteFile(control, []byte(`deny_node = ["`+peer.Name+`"]`), 0o600)) // so it stays empty
				m.Install(gateway.firebreak, emptied)
				m.check(m.Start(t.Context(), emptied))
				m.prints("", this, "sql", "SELECT 1", "--socket", m.Socket(emptied))
				m.restart(router, m.router) // it forgets that the gateway was down
				for range 10 {
					if out, err := m.run(this, "query", "SELECT count(*) AS notes FROM notes"); !strings.Contains(out, "notes") {
						t.Fatalf("while %v is empty: %v", emptied, err)
					}
				}
				_, err := m.run(this, "query", "SELECT * FROM no_table")
				if err == nil || !strings.Contains(err.Error(), "no such table: no_table") {
					t.Errorf("a table that no gateway has: %v", err)
				} else if !strings.Contains(err.Error(), "exit status 1") {
					t.Errorf("an error in the SQL does not fail the query: %v", err)
				}
				m.check(os.Remove(control))
				m.check(m.WaitReady(t.Context(), emptied))
			}
		})
	}
}
