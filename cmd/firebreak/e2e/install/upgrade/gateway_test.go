//go:build integration

package upgrade

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
)

// A gateway on an empty disk lacks the users' tables until a peer has filled it.
func TestAGatewayOnAnEmptyDiskFailsNoQuery(t *testing.T) {
	previous, this := releases(t)
	for _, pair := range [][2]release{{previous, this}, {this, previous}} {
		router, gateway := pair[0], pair[1]
		t.Run(router.name+" router", func(t *testing.T) {
			t.Parallel()
			m := start(t, router)
			m.run("", this, "schema", "apply", write(t, "notes.sql", "CREATE TABLE notes (k TEXT NOT NULL PRIMARY KEY);"), "--socket", m.Socket(m.w1))
			for _, n := range [][2]devfleet.Node{{m.w1, m.w2}, {m.w2, m.w1}} { // the router prefers one of them
				emptied, peer := n[0], n[1]
				m.selects("", this, peer, "SELECT * FROM notes")
				control := filepath.Join(filepath.Dir(m.DB(emptied)), "control.toml")
				m.check(m.Stop(t.Context(), emptied))
				m.check(m.Wipe(emptied))
				m.check(os.WriteFile(control, []byte(`deny_node = ["`+peer.Name+`"]`), 0o600)) // so it stays empty
				m.Install(gateway.firebreak, emptied)
				m.check(m.Start(t.Context(), emptied))
				m.selects("", this, emptied, "SELECT 1")
				m.restart(router, m.router) // it forgets that the gateway was down
				for range 10 {
					if got := m.try(this, "query", "SELECT count(*) AS notes FROM notes"); !strings.Contains(got.Out, "notes") {
						t.Fatalf("while %v is empty: %v", emptied, got)
					}
				}
				if got := m.try(this, "query", "SELECT * FROM no_table"); !strings.Contains(got.String(), "no such table: no_table") {
					t.Errorf("a table that no gateway has: %v", got)
				} else if got.Code != 1 {
					t.Errorf("an error in the SQL does not fail the query: %v", got)
				}
				m.check(os.Remove(control))
				m.check(m.WaitReady(t.Context(), emptied))
			}
		})
	}
}
