package sqlite_test

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
)

// playSavepoints commits a random transaction with savepoints and failing statements. It returns
// the statements that were not undone.
func playSavepoints(t *testing.T, db *sqlite.DB, random *rand.Rand) (kept []string, commit store.Commit) {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	writes := []string{
		"UPDATE t SET v = %[3]d WHERE id IN ('%[1]c', '%[2]c')",
		"UPDATE t SET id = '%[1]c', v = %[3]d WHERE id = '%[2]c'",
		"INSERT OR FAIL INTO t VALUES ('%[1]c', %[3]d), ('%[2]c', %[3]d)",
		"REPLACE INTO t VALUES ('%[1]c', %[3]d)",
		"DELETE FROM t WHERE id = '%[1]c'",
	}
	x, err := db.Transaction(t.Context())
	check(err)
	defer x.Rollback()
	var points []sqlite.Savepoint
	var lengths []int // of kept, at each savepoint
	for step := range 30 {
		i := random.IntN(max(1, len(points)))
		switch choice := random.IntN(10); {
		case len(points) == 0, choice < 2:
			p, err := x.Savepoint()
			check(err)
			lengths = append(lengths[:len(points)], len(kept))
			points = append(points, p)
		case choice == 2:
			check(x.Release(points[i]))
			points = points[:i]
		case choice == 3:
			check(x.RollbackTo(points[i]))
			points = points[:i+1]
			kept = kept[:lengths[i]]
		default:
			sql := fmt.Sprintf(writes[random.IntN(len(writes))], 'a'+random.IntN(4), 'a'+random.IntN(4), step)
			kept = append(kept, sql)
			if _, err := x.Exec(t.Context(), sqlite.Statement{SQL: sql}); err != nil {
				kept = kept[:lengths[len(points)-1]]
			}
		}
	}
	commit, err = x.Commit()
	check(err)
	return kept, commit
}

func TestUndoneStatementsLeaveNoTraceInRowsOrRecords(t *testing.T) {
	for seed := range uint64(30) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			db, cells := unknownColumn(t)
			model, modelCells := unknownColumn(t)
			kept, got := playSavepoints(t, db, rand.New(rand.NewPCG(seed, 0)))
			_, want, err := model.Exec(t.Context(), sqlite.Request{Statements: statements(append(kept, "DELETE FROM t WHERE false")...)})
			if err != nil {
				t.Fatal(err)
			}
			same(t, "records", want.Records, got.Records)
			same(t, "rows", query(t, model, "SELECT * FROM t ORDER BY id"), query(t, db, "SELECT * FROM t ORDER BY id"))
			for _, id := range []string{"a", "b", "c", "d"} {
				same(t, "cells of unknown columns of "+id, modelCells(id), cells(id))
			}
			sound(t, db)
		})
	}
}

func TestPeerGetsTheWritesThatSavepointsKept(t *testing.T) {
	p := newPair(t, "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, v INTEGER)")
	random := rand.New(rand.NewPCG(1, 0))
	for range 30 {
		playSavepoints(t, p.a, random)
		p.send()
		p.agree()
	}
}
