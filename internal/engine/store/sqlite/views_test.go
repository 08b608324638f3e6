package sqlite_test

import (
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"
)

const flagsAndDisks = `CREATE TABLE flags (name TEXT NOT NULL PRIMARY KEY, v TEXT);
CREATE INDEX flags_v ON flags (v);
-- firebreak: owned by node
CREATE TABLE disks (node TEXT NOT NULL, id TEXT NOT NULL, PRIMARY KEY (node, id));`

func TestARestartKeepsEveryViewTriggerAndIndex(t *testing.T) {
	const objects = "SELECT type, name, sql FROM sqlite_schema ORDER BY 1, 2"
	r := newRegion(t, "a")
	r.load("a", flagsAndDisks)
	r.exec("a", "INSERT INTO flags VALUES ('x', 'on'), ('y', 'off')")
	before := ask(t, r.nodes["a"], objects)
	r.stop("a")
	r.start("a")
	if diff := cmp.Diff(before, ask(t, r.nodes["a"], objects)); diff != "" {
		t.Errorf("schema (-before +after):\n%s", diff)
	}
	r.exec("a", "INSERT INTO flags VALUES ('z', 'on')")
	if got := ask(t, r.nodes["a"], "SELECT count(*) FROM _fb_changes WHERE [table] = 'flags'"); got != "[[3]]" {
		t.Errorf("changes of flags: %s", got)
	}
}

// A stored database may have such a view.
func TestAStartRepairsAChangesViewWithoutUsersTables(t *testing.T) {
	r := newRegion(t, "a")
	r.load("a", flagsAndDisks)
	r.exec("a", "INSERT INTO flags VALUES ('x', 'on'), ('y', 'off')")
	r.stop("a")
	change(t, filepath.Join(r.dir, "a.db"), `DROP VIEW _fb_changes; CREATE VIEW _fb_changes AS SELECT '' AS "table" WHERE 0`)
	r.start("a")
	if got := ask(t, r.nodes["a"], "SELECT count(*) FROM _fb_changes WHERE [table] = 'flags'"); got != "[[2]]" {
		t.Errorf("changes of flags: %s", got)
	}
}
