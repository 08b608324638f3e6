package sqlite_test

import (
	"context"
	"errors"
	"path/filepath"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
)

func TestTransactionsWaitForEachOtherOutsideOfTheWriteLock(t *testing.T) {
	db := openAt(t, filepath.Join(t.TempDir(), "db"), sqlite.Config{Limits: sqlite.Limits{Exec: time.Minute}})
	first, err := db.Transaction(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	wait, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond) // nothing ends a wait for the lock itself
	defer cancel()
	if _, err := db.Transaction(wait); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("error is %v", err)
	}
	if _, err := first.Commit(); err != nil {
		t.Error(err)
	}
}

func TestLargeTransactionMayNotPauseLongerThanASmallOne(t *testing.T) {
	db := openAt(t, filepath.Join(t.TempDir(), "db"), sqlite.Config{Limits: sqlite.Limits{Exec: 200 * time.Millisecond}})
	fill := sqlite.Statement{
		SQL:  "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c LIMIT ?) INSERT INTO notes (id) SELECT i FROM c",
		Args: []record.Value{record.Int(2 * record.MaxRecords)}, // so many rows raise the limit for statements
	}
	var x *sqlite.Transaction
	until(t, "the rows are written in time", func() bool {
		var err error
		if x, err = db.Transaction(t.Context()); err == nil {
			_, err = x.Exec(t.Context(), fill)
		}
		return err == nil
	})
	if _, err := db.Update(t.Context(), func(store.Tx) error { return nil }); err != nil { // waits for the end of x
		t.Fatal(err)
	}
	_, err := x.Commit()
	if e, ok := errors.AsType[*sqlite.TimeoutError](err); !ok || e.Limit != "200ms" {
		t.Errorf("error is %v", err)
	}
	if rows := query(t, db, "SELECT id FROM notes"); len(rows) > 0 {
		t.Errorf("%d rows were written", len(rows))
	}
}
