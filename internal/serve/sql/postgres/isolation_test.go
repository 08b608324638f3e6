package postgres_test

import (
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres"
)

var snapshotBegins = []string{
	"START TRANSACTION ISOLATION LEVEL REPEATABLE READ",
	"BEGIN ISOLATION LEVEL SERIALIZABLE READ WRITE",
	"SET SESSION CHARACTERISTICS AS TRANSACTION ISOLATION LEVEL SERIALIZABLE; BEGIN",
}

func TestRepeatableReadsAgreeOrFail(t *testing.T) {
	db := openDB(t, 0)
	node := serve(t, nodeOf(db))
	router := serve(t, postgres.Config{Reader: regions{db}, Router: true})
	other := node.connect()
	const count = "SELECT count(*) FROM things WHERE n > $1"
	for _, begin := range snapshotBegins {
		for _, c := range []*client{node.connect(simple), node.connect(prepared), router.connect("dbname=merged")} {
			other.run("REPLACE INTO things (id, n) VALUES ('a', 1), ('b', 2), ('c', 3)")
			c.run(begin)
			c.want("[3]", count, 0)
			other.run("UPDATE things SET doc = 'not read'")
			c.want("[1]", count, 2)
			other.run("DELETE FROM things WHERE id = 'a'")
			c.fails("40001", "SELECT id FROM things")

			c.run("ROLLBACK; " + begin)
			c.want("[2]", count, 0)
			c.want("[2]", count, 0)
			if len(c.warnings) > 0 {
				t.Errorf("%s: warnings are %q", begin, c.warnings)
			}
		}
	}
}

func TestRepeatableReadsAreLimited(t *testing.T) {
	c := serveNode(t).connect(simple)
	c.run(snapshotBegins[0] + strings.Repeat(";"+ids, 64))
	c.fails("54000", ids)

	large := "SELECT id FROM things WHERE doc = '" + strings.Repeat("x", 900<<10) + "'"
	c.run("ROLLBACK;" + snapshotBegins[0])
	for range 4 {
		c.run(large)
	}
	c.fails("54000", large)
	c.run("ROLLBACK; BEGIN ISOLATION LEVEL READ COMMITTED" + strings.Repeat(";"+ids, 65))
}

func TestHigherIsolationNeverWrites(t *testing.T) {
	p := serveNode(t)
	for _, begin := range snapshotBegins {
		c := p.connect(simple)
		c.run(begin)
		c.fails("0A000", "DELETE FROM things")
		c.run("ROLLBACK; BEGIN ISOLATION LEVEL READ COMMITTED; DELETE FROM things; COMMIT")
	}
}
