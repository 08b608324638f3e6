//go:build integration

package pgclients

import "testing"

const pythonTools = `INSERT: committed 1
INSERT OR ROLLBACK: 40000 0
held: [('hen',)]
binary: [('cat', 4, 4.5), ('hen', 2, 2.25)]
named: [('ams', 'cat'), ('iad', 'cat'), ('syd', 'cat')]
streamed: [('ams', 'cat'), ('iad', 'cat'), ('syd', 'cat')]
streamed: [('ams', 'cat'), ('iad', 'cat'), ('syd', 'cat')]
asyncpg: 1 hen
`

// toolsWhileAlive runs clients that send savepoints, cursors and COPY by themselves.
func (w *world) toolsWhileAlive(t *testing.T) {
	w.check(t, program{"python", "python/sqlalchemy", []string{"python3", "testdata/tools.py"}}, pythonTools)
	node := plain(w.node)
	router := plain(w.router)
	session{"psql copies a table", node, `\copy pets to stdout csv header`, `^name,legs,kilos\ncat,4,4\.5\nhen,2,2\.25\n$`}.check(t)
	session{"psql copies a query", router, `\copy (SELECT name FROM pets WHERE legs = 4) to stdout`, `^ams\tcat\niad\tcat\nsyd\tcat\n$`}.check(t)
	session{"psql fetches in parts", router, "\\set FETCH_COUNT 2\nSELECT name FROM pets WHERE legs = 4;", `^ams\|cat\niad\|cat\nsyd\|cat\n$`}.check(t)
}

func (w *world) toolsWhileDead(t *testing.T) {
	router := plain(w.router)
	session{"COPY is never silently partial", router, "COPY pets TO STDOUT;", `^ERROR:  58000: [^\n]*syd`}.check(t)
	session{"a cursor is never silently partial", router, "DECLARE c CURSOR WITH HOLD FOR SELECT * FROM pets;", `^ERROR:  58000: [^\n]*syd`}.check(t)
}
