package plainsqlite_test

import (
	"errors"
	"path/filepath"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/lab/plainsqlite"
)

func TestTransactionIsAllOrNothing(t *testing.T) {
	db, err := plainsqlite.Open(filepath.Join(t.TempDir(), "db"), plainsqlite.Config{})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if err := db.Script("CREATE TABLE t (k INTEGER PRIMARY KEY, v TEXT)"); err != nil {
		t.Fatal(err)
	}
	put := func(k int64) error {
		n, err := db.Exec("INSERT INTO t (k, v) VALUES (?, ?)", k, "x")
		if err == nil && n != 1 {
			t.Errorf("%d rows changed", n)
		}
		return err
	}
	stop := errors.New("stop")
	if err := db.Transaction(func() error { return errors.Join(put(1), stop) }); !errors.Is(err, stop) {
		t.Errorf("%v", err)
	}
	if err := db.Transaction(func() error { return put(2) }); err != nil {
		t.Fatal(err)
	}
	var got []int64
	_, err = db.Stored("SELECT k FROM t WHERE v = 'x'", func(r []record.Value) error {
		got = append(got, r[0].Int)
		return nil
	})
	if err != nil || len(got) != 1 || got[0] != 2 {
		t.Errorf("%v, %v", got, err)
	}
}
