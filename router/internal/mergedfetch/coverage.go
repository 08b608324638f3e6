package mergedfetch

import (
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite/mergedsql"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/coveragetable"
)

// unite returns the regions' tables, and the table of coverage if the statement names it.
func (s *statement) unite() []mergedsql.Table {
	tables := unite(s.regions)
	if !slices.Contains(s.names, coveragetable.Name) {
		return tables
	}
	tables = slices.DeleteFunc(tables, func(t mergedsql.Table) bool { return t.Name == coveragetable.Name }) // a faulty region may send one
	return append(tables, coveragetable.Empty())
}

func (s *statement) readsCoverage(scan mergedsql.Scan) bool {
	return s.tables[scan.Table].Name == coveragetable.Name
}

// onlyCoverage reports whether the statement reads the table of coverage, and no other. The regions
// are then asked for no rows, only to see whether they answer.
func (s *statement) onlyCoverage() bool {
	return len(s.scans) > 0 && !slices.ContainsFunc(s.scans, func(scan mergedsql.Scan) bool { return !s.readsCoverage(scan) })
}
