package sqlite_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
)

func TestAPeerFarBehindGetsRowsInsteadOfTheLog(t *testing.T) {
	open := func(node record.Node) *sqlite.DB {
		return openAt(t, filepath.Join(t.TempDir(), "node.db"), sqlite.Config{Node: node, Durability: sqlite.OS})
	}
	const rows, rounds = 100, 20
	from, far, near := open("w1"), open("w2"), open("w3")
	for round := range rounds {
		if round == rounds-1 {
			pull(t, near, from)
		}
		var some []store.Row
		for i := range rows {
			some = append(some, machine("w1", fmt.Sprint("m", i), strings.Repeat("x", 1000)+fmt.Sprint(round)))
		}
		put(t, from, some...)
		mustExec(t, from, "INSERT OR REPLACE INTO notes (id, body) VALUES ('n', ?)", fmt.Sprint(round))
	}
	for _, c := range []struct {
		to         *sqlite.DB
		changesets int
	}{{far, 0}, {near, 2}} {
		pages, changesets := answer(t, from, store.Question{Have: c.to.Received()}), 0
		for _, p := range pages {
			changesets += len(p.Log)
		}
		if changesets != c.changesets {
			t.Errorf("%s gets %d changesets of the log, want %d", c.to.Incarnation().Node, changesets, c.changesets)
		}
		take(t, c.to, store.Sync, pages...)
		for _, sql := range []string{"SELECT * FROM machines ORDER BY id", "SELECT * FROM notes"} {
			same(t, sql, query(t, from, sql), query(t, c.to, sql))
		}
	}
}
