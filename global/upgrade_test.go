package global

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
)

// A database from before the columns `arrived` and `held` existed can be opened, and
// its rows are read.
func TestADatabaseOfAnEarlierVersionOpensAsItIs(t *testing.T) {
	path := filepath.Join(t.TempDir(), "iad.db")
	open := func(tables []schema.Table) *sqlite.DB {
		t.Helper()
		db, err := sqlite.Open(t.Context(), sqlite.Config{
			Path: path, Fleet: "test", Cluster: "global", Shard: "iad", Node: "g1", Tables: tables, Durability: sqlite.OS,
		})
		if err != nil {
			t.Fatal(err)
		}
		return db
	}
	early := shardTables("iad")
	early[0].Columns = slices.DeleteFunc(slices.Clone(early[0].Columns), func(c schema.Column) bool { return c.Name == "arrived" || c.Name == "held" })
	r := appreport.Record{Region: "iad", App: "web", Class: 3, Rank: appreport.Rank{Generation: appreport.Generation{Number: 1}, Timestamp: 10, Reporter: "n"}}
	db := open(early)
	_, err := db.Update(t.Context(), func(tx store.Tx) error { return tx.Put(tablePresence, presenceRow(r)[:8]) })
	if err != nil {
		t.Fatal(err)
	}
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	db = open(shardTables("iad"))
	defer func() { _ = db.Close() }()
	snap, err := db.Snapshot(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = snap.Close() }()
	var got []appreport.Record
	err = snap.Scan(tablePresence, nil, func(row store.Row, _ record.Position, _ int64) error {
		r, err := presenceOf(row)
		got = append(got, r)
		return err
	})
	if err != nil || !slices.Equal(got, []appreport.Record{r}) {
		t.Errorf("it shows %v, %v; want %v", got, err, r)
	}
}
