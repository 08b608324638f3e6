package subscription_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/engine/subscription"
	"github.com/firebreak-dev/firebreak/internal/testkit/seeded"
)

// newNodeOf returns a node with only some users' tables. Its clock stands still, so no query pauses.
func newNodeOf(t *testing.T, cfg subscription.Config, tables string) *node {
	cfg.Now = newClock().now
	return newNode(t, cfg, func(n *node) {
		n.sql = tables
		n.more = func(c *sqlite.Config) { c.Views = nil }
	})
}

// SQLite finds 1, 1.0 and '1' equal in some columns, and 'a' and 'A' in others.
func TestJoinsFollowAffinitiesAndCollations(t *testing.T) {
	const columns = "(k INTEGER NOT NULL PRIMARY KEY, t TEXT, i INTEGER, r REAL, b BLOB, c TEXT COLLATE NOCASE)"
	n := newNodeOf(t, subscription.Config{}, "CREATE TABLE x "+columns+"; CREATE TABLE y "+columns)
	names := []string{"t", "i", "r", "b", "c"}
	readers := map[string]*reader{}
	for _, own := range names {
		joins := []string{"JOIN y USING (" + own + ")", "LEFT JOIN y USING (" + own + ")", "LEFT JOIN x AS y ON y.k = x." + own}
		for _, theirs := range names {
			joins = append(joins, "LEFT JOIN y ON y."+own+" = x."+theirs)
		}
		for _, join := range joins {
			sql := "SELECT x.t, y.b FROM x " + join
			readers[sql] = n.watch(sql)
		}
	}
	rnd := rand.New(rand.NewPCG(seeded.First(t), 0))
	value := func() string { return pick(rnd, "1", "1.0", "'1'", "'a'", "'A'", "x'31'", "NULL") }
	for range 40 {
		write := fmt.Sprintf("REPLACE INTO %s VALUES (%d, %s, %s, %s, %s, %s)", pick(rnd, "x", "y"), rnd.IntN(3), value(), value(), value(), value(), value())
		if rnd.IntN(5) == 0 {
			write = fmt.Sprintf("DELETE FROM %s WHERE k = %d", pick(rnd, "x", "y"), rnd.IntN(3))
		}
		n.exec(write)
		n.quiet()
		for sql, r := range readers {
			if !r.isFresh(sql) {
				t.Fatalf("%s: %s\ntold  %v\nfresh %v", write, sql, r.rows, n.query(sql))
			}
		}
	}
}

// The whole query begins with apps, and never reads the setting of another app. A check begins with the
// changed setting.
func TestARowThatTheJoinOmitsCannotEndItsWatch(t *testing.T) {
	n := newNodeOf(t, subscription.Config{}, appsSQL+"; CREATE TABLE settings (app TEXT NOT NULL PRIMARY KEY, body TEXT)")
	n.exec("INSERT INTO apps (name, team) VALUES ('web', 'red')")
	n.quiet()
	const sql = "SELECT name FROM apps JOIN settings ON app = lower(name) WHERE body ->> 'public'"
	r := n.watch(sql)
	n.exec("INSERT INTO settings VALUES ('db', 'no JSON')")
	n.quiet()
	n.exec(`INSERT INTO settings VALUES ('web', '{"public": true}')`)
	r.settle(sql)
}

func TestAJoinWithoutMemoryForItsOriginsRunsWhole(t *testing.T) {
	const rows = 20
	n := newNodeOf(t, subscription.Config{MaxBytes: 400 * rows}, appsSQL)
	const sql = "SELECT a.size FROM apps a JOIN apps b USING (name)"
	r := n.watch(sql)
	for i := range rows {
		n.exec("INSERT INTO apps (name, size) VALUES (?, ?)", fmt.Sprint("a", i), i)
	}
	r.settle(sql)
	n.quiet()
	if got := r.w.RerunTables(); !slices.Equal(got, []string{"apps"}) {
		t.Errorf("it runs whole after changes of %q", got)
	}
	n.exec("DELETE FROM apps")
	r.settle(sql)
	if got := subscription.WatchedBytes(n.e); got != 0 {
		t.Errorf("%d bytes without rows", got)
	}
}
