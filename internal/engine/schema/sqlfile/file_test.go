package sqlfile_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/schema/sqlfile"
)

// Editors create lock files as broken symbolic links, other systems add their
// own files, and deployments replace files by symbolic links.
func TestSchemaDirectoryHoldsOtherFilesToo(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{"b.sql": "-- b", "a.sql.orig": "x", "._a.sql": "\x00", "README": "x", "real": "-- a", "c.sql~": "x"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := errors.Join(os.Symlink("me@host.1", filepath.Join(dir, ".#b.sql")), os.Symlink("real", filepath.Join(dir, "a.sql")), os.Mkdir(filepath.Join(dir, "old.sql"), 0o700)); err != nil {
		t.Fatal(err)
	}
	got, err := sqlfile.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	same(t, "files", []sqlfile.File{{Name: "a.sql", SQL: "-- a"}, {Name: "b.sql", SQL: "-- b"}}, got)
	if got, err = sqlfile.ReadDir(filepath.Join(dir, "b.sql")); err != nil {
		t.Fatal(err)
	}
	same(t, "one file", []sqlfile.File{{Name: "b.sql", SQL: "-- b"}}, got)
	if _, err := sqlfile.ReadDir(filepath.Join(dir, "none")); err == nil {
		t.Error("a directory that is missing is an empty schema")
	}
}

// The encoding of a file and the case of its suffix do not matter.
func TestSchemaFilesAreReadHoweverTheyWereSaved(t *testing.T) {
	const want = "-- leases\nCREATE TABLE leases (id TEXT NOT NULL PRIMARY KEY);\n"
	utf16 := []byte{0xfe, 0xff}
	for _, r := range strings.ReplaceAll(want, "\n", "\r\n") {
		utf16 = append(utf16, 0, byte(r))
	}
	for name, data := range map[string]string{"Leases.Sql": want, "cr.sql": strings.ReplaceAll(want, "\n", "\r"), "UTF16.SQL": string(utf16), "mark.sql": "\ufeff" + want} {
		dir := t.TempDir()
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(data), 0o600); err != nil {
			t.Fatal(err)
		}
		for _, at := range []string{dir, path} {
			got, err := sqlfile.ReadDir(at)
			if err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			same(t, name, []sqlfile.File{{Name: name, SQL: want}}, got)
		}
		if err := os.WriteFile(path, []byte("--\n-- caf\xe9"), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := sqlfile.ReadDir(dir); err == nil || !strings.Contains(err.Error(), path+": line 2 is not UTF-8") {
			t.Errorf("a file in another encoding: %v", err)
		}
	}
}

// All files form one schema. The names of the files and the distribution of
// statements do not matter.
func TestIndexesMayBeInAnotherFileThanTheirTable(t *testing.T) {
	files := []sqlfile.File{
		{Name: "00-indexes.sql", SQL: "CREATE INDEX notes_v ON notes (v);\nDROP INDEX IF EXISTS old;"},
		{Name: "10-notes.sql", SQL: "CREATE INDEX notes_kv ON \"Notes\" (v, k);\nCREATE TABLE IF NOT EXISTS notes (k TEXT NOT NULL PRIMARY KEY, v TEXT);"},
		{Name: "20-more.sql", SQL: "-- nothing yet\n"},
	}
	tables, err := sqlfile.Parse(files)
	if err != nil {
		t.Fatal(err)
	}
	one, err := sqlfile.ParseSQL("CREATE TABLE notes (k TEXT NOT NULL PRIMARY KEY, v TEXT); CREATE INDEX notes_v ON notes (v); CREATE INDEX notes_kv ON notes (v, k);")
	if err != nil {
		t.Fatal(err)
	}
	same(t, "tables", one, tables)

	twice := []sqlfile.File{{Name: "a.sql", SQL: "-- firebreak local\nCREATE\u00a0TABLE t (k TEXT NOT NULL PRIMARY KEY)"}}
	if _, err := sqlfile.Parse(twice); err == nil || strings.Count(err.Error(), "line ") != 2 {
		t.Errorf("two faults of the text: %v", err)
	}

	files[2].SQL = "CREATE INDEX a ON nowhere (v);\nCREATE TABLE notes (k TEXT NOT NULL PRIMARY KEY);"
	files[0].SQL += "\nDROP INDEX IF EXISTS notes_kv;\nPRAGMA x;"
	_, err = sqlfile.Parse(files)
	want := "00-indexes.sql: schema: line 3: the schema files both create and drop index notes_kv: remove the DROP INDEX; an index is rebuilt automatically when its definition changes (rule drop-index)\n" +
		"line 4: PRAGMA X is not allowed in a schema file: use only CREATE TABLE, CREATE INDEX, DROP TABLE IF EXISTS and DROP INDEX IF EXISTS; to add a column, edit its CREATE TABLE; write rows through the API once the schema is loaded (rule statement)\n" +
		"20-more.sql: schema: line 1: index a is on table nowhere, which the schema files do not create: add the table's CREATE TABLE to a schema file (rule syntax)\n" +
		"line 2: table notes: it is defined twice, first in 10-notes.sql: keep one definition (rule name)"
	if err == nil || err.Error() != want {
		t.Errorf("error %v\nwant  %s", err, want)
	}
}

// Columns of type `ANY`, `JSON` or `STRING` convert the text '007' to the number 7, as in
// SQLite. A STRICT table keeps the text. Times and truth values need no warning.
func TestAffinitiesThatSurpriseAreToldOf(t *testing.T) {
	tables := parse(t, "CREATE TABLE t (k TEXT NOT NULL PRIMARY KEY, v ANY, j JSON, at TIMESTAMP, up BOOLEAN, on1 BOOL, day DATE, dt DATETIME (6), tz TIMESTAMP WITH TIME ZONE, price MONEY, s STRING, n INTEGER, d DECIMAL(10, 2), x, b BLOB);\nCREATE TABLE u (k TEXT NOT NULL PRIMARY KEY, v ANY) STRICT")
	got := sqlfile.Warnings(tables[:1])
	if len(got) != 3 || !strings.Contains(got[0], "column v: ANY is not an SQLite type") || !strings.Contains(got[2], "column s: STRING") {
		t.Errorf("warnings %q", got)
	}
	if got := sqlfile.Warnings(tables[1:]); got != nil {
		t.Errorf("of a STRICT table: %q", got)
	}
}
