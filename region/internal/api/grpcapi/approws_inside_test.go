package grpcapi

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/lab/plainsqlite"
	"github.com/firebreak-dev/firebreak/region/internal/machines/machineindex"
)

func TestKeysAreUsedOnlyWhileTheStoreIsUnchanged(t *testing.T) {
	db, err := plainsqlite.Open(filepath.Join(t.TempDir(), "node.db"), plainsqlite.Config{})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if err := db.Script(`CREATE TABLE _fb_log AS SELECT 7 AS n;
		CREATE TABLE machines (worker TEXT, id TEXT); INSERT INTO machines VALUES ('w', '01'), ('w', 'new')`); err != nil {
		t.Fatal(err)
	}
	for sequence, want := range map[uint64]string{7: `["01"]`, 6: `["01"]["new"]`} {
		got := ""
		from := rowsOfKeys("machines", []machineindex.Key{{Worker: "w", ID: "01"}}, store.Position{Sequence: sequence})
		_, err := db.Stored("SELECT id FROM "+from, func(row []record.Value) error {
			got += fmt.Sprint(row)
			return nil
		})
		if err != nil || got != want {
			t.Errorf("with the keys of position %d: %s, %v, want %s", sequence, got, err, want)
		}
	}
}
