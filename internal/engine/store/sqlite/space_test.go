//go:build integration

package sqlite_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/host/system/mount"
	"github.com/firebreak-dev/firebreak/internal/testkit/diskfault"
)

func TestAFullDiskLeavesRoomForDeletes(t *testing.T) {
	for _, c := range []struct {
		name, table, insert string
		size, batch         int
	}{
		{"large rows", "notes", "(id, body) SELECT ?1 || value", 30_000, 1},
		{"small rows", "notes", "(id, body) SELECT value || ?1", 600, 100},
		{"owned rows", "machines", "(worker, id, app) SELECT 'w1', ?1 || value", 2000, 20},
		{"local rows", "scratch", "(id, v) SELECT ?1 + value", 500_000, 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := diskfault.MountTmpfsOf(t, filepath.Join(t.TempDir(), "disk"), 32e6).Dir
			db := openAt(t, filepath.Join(dir, "node.db"), sqlite.Config{})
			random := rand.New(rand.NewPCG(1, 2))
			insert := fmt.Sprintf("INSERT INTO %s %s, hex(randomblob(%d)) FROM generate_series(1, %d)", c.table, c.insert, c.size/2, c.batch)
			for round := range 2 {
				var err error
				rows := -c.batch
				for ; err == nil; rows += c.batch {
					_, _, err = execute(db, t, insert, random.Int64N(1e15))
				}
				t.Logf("round %d: %d rows, %d bytes are free", round, rows, mount.SpaceOf(dir).Free)
				if !errors.Is(err, sqlite.ErrNearlyFull) || db.WriteError() != nil || rows*c.size < 2e6 {
					t.Fatalf("after %d rows: %v; the node reports %v", rows, err, db.WriteError())
				}
				for i := range 200 {
					put(t, db, machine("w1", "checked", fmt.Sprint("state", i)))
				}
				mustExec(t, db, "UPDATE machines SET app = 'failed' WHERE id = 'checked'")
				for range rows/10 + 2 {
					mustExec(t, db, fmt.Sprintf("DELETE FROM %[1]s WHERE id IN (SELECT id FROM %[1]s LIMIT 10)", c.table))
				}
				if left := query(t, db, "SELECT count(*) FROM "+c.table)[0][0].Int; left != 0 {
					t.Fatalf("%d rows are left", left)
				}
			}
		})
	}
}

func TestOneStatementCannotFillADisk(t *testing.T) {
	dir := diskfault.MountTmpfsOf(t, filepath.Join(t.TempDir(), "disk"), 32e6).Dir
	db := openAt(t, filepath.Join(dir, "node.db"), sqlite.Config{})
	mustExec(t, db, "INSERT INTO notes (id) SELECT value FROM generate_series(1, 1000)")
	for _, sql := range []string{
		"INSERT INTO notes (id, body) SELECT -value, hex(randomblob(20000)) FROM generate_series(1, 1000)",
		"UPDATE notes SET body = hex(randomblob(20000))",
	} {
		if _, _, err := execute(db, t, sql); !errors.Is(err, sqlite.ErrNearlyFull) {
			t.Errorf("%s: %v", sql, err)
		}
		tx, err := db.Transaction(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if _, err := tx.Exec(t.Context(), sqlite.Statement{SQL: sql}); !errors.Is(err, sqlite.ErrNearlyFull) {
			t.Errorf("%s in a transaction: %v", sql, err)
		}
		tx.Rollback()
	}
	mustExec(t, db, "UPDATE notes SET body = hex(randomblob(20000)) WHERE id GLOB '1?'")
}
