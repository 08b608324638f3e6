// Package coveragetable shows the coverage of a merged statement as a table that the same statement
// can read. Drivers hide warnings, so a dashboard needs rows to name a missing region.
// docs/reference/merged.md describes the table for users.
package coveragetable

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/store/spool"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite/mergedsql"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
)

// Name is the table's name. No region has this table.
const Name = "fleet_coverage"

// Column is a column with its declared type.
type Column struct{ Name, Type string }

// Columns returns the table's columns.
func Columns() []Column {
	return []Column{{"region", "TEXT"}, {"state", "TEXT"}, {"covered", "BOOLEAN"}, {"detail", "TEXT"}, {"list_confirmed", "BOOLEAN"}}
}

// Empty returns the table without rows.
func Empty() mergedsql.Table {
	t := mergedsql.Table{Name: Name}
	for _, c := range Columns() {
		t.Columns = append(t.Columns, mergedsql.Column{Name: c.Name, Affinity: schema.Table{}.Affinity(c.Type)})
	}
	t.Columns[0].Source = mergedsql.Label
	return t
}

// Fill gives the table a row for each part, if it is among the tables. listAge is as in [coverage.Complete].
func Fill(tables []mergedsql.Table, parts []coverage.Part, listAge time.Duration, sp *spool.Spool) error {
	i := slices.IndexFunc(tables, func(t mergedsql.Table) bool { return t.Name == Name })
	if i < 0 {
		return nil
	}
	t := Empty()
	confirmed := coverage.Complete(nil, listAge)
	for _, p := range parts {
		rows := sp.NewRows()
		row := []record.Value{record.Of(p.State.String()), record.Of(p.State.Covered()), record.Of(p.Detail), record.Of(confirmed)}
		if err := errors.Join(rows.Add(row), rows.Finish()); err != nil {
			return err
		}
		t.Parts = append(t.Parts, mergedsql.Part{Label: string(p.Region), Rows: rows})
	}
	slices.SortFunc(t.Parts, func(a, b mergedsql.Part) int { return cmp.Compare(a.Label, b.Label) })
	tables[i] = t
	return nil
}
