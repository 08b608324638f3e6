package sqlite_test

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/lab/plainsqlite"
)

// damaged returns a closed database that a statement was run on behind the
// store's back.
func damaged(t *testing.T, sql string) (path string) {
	t.Helper()
	path = filepath.Join(t.TempDir(), "node.db")
	db, err := sqlite.Open(t.Context(), config(t, path, sqlite.Config{}))
	if err != nil {
		t.Fatal(err)
	}
	push(t, db, pushed(peer, 1, machineRecord("w2", "a", "web"), machineRecord("w2", "b", "web"), machineRecord("w2", "held", "bad")))
	mustExec(t, db, "INSERT INTO notes (id) VALUES ('n'), ('gone')")
	mustExec(t, db, "DELETE FROM notes WHERE id = 'gone'")
	sound(t, db)
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	raw, err := plainsqlite.Open(path, plainsqlite.Config{})
	if err == nil {
		drop := "DROP TRIGGER _fb_on_update_machines; DROP TRIGGER _fb_on_update_notes; DROP TRIGGER _fb_on_delete_notes; DROP TRIGGER _fb_on_insert_notes;"
		err = errors.Join(raw.Script(drop+sql), raw.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
	return path
}

func TestVerifyNamesWhatIsDamaged(t *testing.T) {
	for name, c := range map[string]struct{ sql, table, key, what string }{
		"cells beside a row":    {"UPDATE _fb_rows_notes SET _fb_more = x'ff' WHERE id = 'n'", "notes", "n", "cell"},
		"a row that went":       {"DELETE FROM notes WHERE id = 'n'", "notes", "n", "is missing"},
		"a row that came":       {"INSERT INTO notes (id) VALUES ('z')", "notes", "z", "no replication metadata"},
		"metadata that went":    {"DELETE FROM _fb_rows_notes WHERE id = 'n'", "notes", "n", "no replication metadata"},
		"a row that is deleted": {"INSERT INTO notes (id) VALUES ('gone')", "notes", "gone", "recorded as deleted"},
		"an unknown start":      {"UPDATE _fb_rows_notes SET _fb_w = 99 WHERE id = 'n'", "notes", "n", "unknown node incarnation 99"},
		"an index of a local table": {
			`CREATE TABLE aside (v); INSERT INTO aside VALUES (1); CREATE INDEX short ON aside (v) WHERE v > 1;
			PRAGMA writable_schema = ON; UPDATE sqlite_schema SET sql = 'CREATE INDEX short ON aside (v)' WHERE name = 'short'`,
			"", "", "index short",
		},
		"what is withheld": {"UPDATE _fb_withheld SET cells = x'00'", "machines", "held", "is withheld and has hash"},
	} {
		t.Run(name, func(t *testing.T) {
			db := openAt(t, damaged(t, c.sql), sqlite.Config{})
			v, err := db.Verify(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			for _, d := range v.Damage {
				if d.Table == c.table && strings.Contains(d.What, c.what) && (c.key == "" || keyHas(d.Key, c.key)) {
					return
				}
			}
			t.Errorf("found %+v", v)
		})
	}
}

func keyHas(key []record.Value, want string) bool {
	for _, v := range key {
		if v.Data == want {
			return true
		}
	}
	return false
}
