package memstore_test

import (
	"slices"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/lab/memstore"
)

func column(name string) schema.Column {
	return schema.Column{Name: name, Type: "INTEGER", NotNull: true, Default: record.Of(0)}
}

func notes(columns ...schema.Column) []schema.Table {
	key := []schema.Column{{Name: "id", Type: "TEXT", NotNull: true}}
	return []schema.Table{schema.Table{Name: "notes", Kind: record.Shared, Key: key, Columns: columns}.WithIDs()}
}

// A column or table that comes back has its values again, also of rows that were written
// meanwhile. A row that was deleted and made anew has none.
func TestWhatIsDroppedIsKept(t *testing.T) {
	wide, narrow := notes(column("size"), column("val")), notes(column("val"))
	s, err := memstore.Open(memstore.Config{Fleet: "f", Cluster: "region/r", Node: "n", Tables: wide})
	if err != nil {
		t.Fatal(err)
	}
	update := func(fn func(store.Tx) error) {
		t.Helper()
		if _, err := s.Update(t.Context(), fn); err != nil {
			t.Fatal(err)
		}
	}
	put := func(id string, vals ...int) func(store.Tx) error {
		row := store.Row{record.Of(id)}
		for _, v := range vals {
			row = append(row, record.Of(v))
		}
		return func(tx store.Tx) error { return tx.Put("notes", row) }
	}
	define := func(tables []schema.Table) {
		t.Helper()
		if err := s.Define(tables); err != nil {
			t.Fatal(err)
		}
	}
	update(put("kept", 7, 1))
	update(put("anew", 7, 1))
	define(narrow)
	update(put("kept", 2))
	update(func(tx store.Tx) error {
		if err := tx.Delete("notes", record.Of("anew")); err != nil {
			return err
		}
		return put("anew", 2)(tx)
	})
	define(nil)
	if _, err := s.Update(t.Context(), put("kept", 3)); err == nil {
		t.Error("a table that is dropped was written")
	}
	define(wide)
	update(func(tx store.Tx) error {
		for id, size := range map[string]int{"kept": 7, "anew": 0} {
			row, _, err := tx.Get("notes", record.Of(id))
			if want := (store.Row{record.Of(id), record.Of(size), record.Of(2)}); err != nil || !slices.EqualFunc(row, want, record.Value.Equal) {
				t.Errorf("%s: %v, %v, want %v", id, row, err, want)
			}
		}
		return nil
	})
}
