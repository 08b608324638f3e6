package sqlite_test

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/schema/sqlfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
)

func rewrite(t *testing.T, path string, change func([]byte) []byte) {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, change(b), 0o600); err != nil {
		t.Fatal(err)
	}
}

func garble(b []byte) []byte {
	for i := range b {
		b[i] = byte(i*31 + 7)
	}
	return b
}

func TestDisksThatBreakAgainAndAgainAreNotFilled(t *testing.T) {
	path := filepath.Join(t.TempDir(), "node.db")
	for i := range 4 {
		if err := os.WriteFile(path, garble(make([]byte, 9000)), 0o600); err != nil {
			t.Fatal(err)
		}
		db, err := sqlite.Open(t.Context(), config(t, path, sqlite.Config{SetAside: true}))
		if (err == nil) != (i < 3) {
			t.Fatalf("start %d: %v", i, err)
		}
		if err == nil {
			if err := db.Close(); err != nil {
				t.Fatal(err)
			}
		} else if !strings.Contains(err.Error(), "3 damaged database files") {
			t.Errorf("start %d: %v", i, err)
		}
	}
}

// SQLite would go on writing to files that nobody finds again.
func TestRemovedFilesEndTheStore(t *testing.T) {
	for name, remove := range map[string]func(dir string) error{
		"directory removed":  os.RemoveAll,
		"directory moved":    func(dir string) error { return os.Rename(dir, dir+".old") },
		"log removed":        func(dir string) error { return os.Remove(filepath.Join(dir, "node.db-wal")) },
		"another file there": func(dir string) error { return replace(filepath.Join(dir, "node.db")) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := filepath.Join(t.TempDir(), "data")
			if err := os.Mkdir(dir, 0o700); err != nil {
				t.Fatal(err)
			}
			db, err := sqlite.Open(t.Context(), config(t, filepath.Join(dir, "node.db"), sqlite.Config{}))
			if err != nil {
				t.Fatal(err)
			}
			defer db.Close()
			put(t, db, machine("w1", "m1", "web"))
			if err := remove(dir); err != nil {
				t.Fatal(err)
			}
			bound, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			if err := db.Watch(bound); !errors.Is(err, dbfile.ErrGone) {
				t.Fatalf("the store ends with %v", err)
			}
			if _, err := db.Update(t.Context(), func(x store.Tx) error { return x.Put("machines", machine("w1", "m2", "web")) }); !errors.Is(err, dbfile.ErrGone) {
				t.Errorf("a write after it: %v", err)
			}
		})
	}
}

// replace puts a copy in the place of a file.
func replace(path string) error {
	data, err := exec.Command("/bin/cat", path).Output() // by another process: one that closed the file here would drop its locks
	if err == nil {
		err = os.WriteFile(path+".new", data, 0o600)
	}
	if err == nil {
		err = os.Rename(path+".new", path)
	}
	return err
}

// Only sqlite_ is SQLite's own.
func TestTablesNamedLikeSQLiteAreThereAtTheNextStart(t *testing.T) {
	path := filepath.Join(t.TempDir(), "node.db")
	tables, err := sqlfile.ParseSQL("CREATE TABLE sqlitedbs (id TEXT NOT NULL PRIMARY KEY)")
	if err != nil {
		t.Fatal(err)
	}
	cfg := sqlite.Config{Tables: tables}
	db := openAt(t, path, cfg)
	mustExec(t, db, "INSERT INTO sqlitedbs VALUES ('a')")
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	if got := query(t, openAt(t, path, cfg), "SELECT * FROM sqlitedbs"); len(got) != 1 {
		t.Errorf("%d rows", len(got))
	}
}
