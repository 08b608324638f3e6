package mergedfetch

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite/mergedsql"
)

// unite returns tables that have the columns of all regions, in the order of their names. The last
// column of each is the region. A column is numeric if any region declares it so. Otherwise the
// first region's declaration counts.
func unite(regions []*region) []mergedsql.Table {
	all := definitions{}
	for _, r := range regions {
		for name, columns := range r.tables {
			if slices.Equal(all[name], columns) {
				continue
			}
			for _, c := range columns {
				switch i := find(all[name], c.Name); {
				case i < 0:
					all[name] = append(all[name], c)
				case all[name][i].Affinity != c.Affinity && (c.Numeric() || all[name][i].Numeric()):
					if !all[name][i].Numeric() {
						all[name][i].Type = c.Type
					}
					all[name][i].Affinity = schema.AffinityNumeric // so 80 and '80' are equal
				}
			}
		}
	}
	var tables []mergedsql.Table
	for _, name := range slices.Sorted(maps.Keys(all)) {
		tables = append(tables, mergedsql.Table{Name: name, Columns: append(all[name], mergedsql.RegionColumn(all[name]))})
	}
	return tables
}

func sameTable(a, b mergedsql.Table) bool {
	return a.Name == b.Name && slices.Equal(a.Columns, b.Columns)
}

// comparesAlike reports whether a region compares a column's values as the merged table does.
func comparesAlike(own []mergedsql.Column, c mergedsql.Column) bool {
	i := find(own, c.Name)
	return i >= 0 && own[i].Affinity == c.Affinity && own[i].Collation == c.Collation
}

// differences says how the regions differ from the merged table, in the columns that a statement reads.
func differences(t mergedsql.Table, regions []*region) (notices []string) {
	report := func(format, name string, differs func(own []mergedsql.Column) bool) {
		var names []string
		for _, r := range regions {
			if differs(r.tables[t.Name]) {
				names = append(names, string(r.name))
			}
		}
		if len(names) > 0 {
			notices = append(notices, fmt.Sprintf(format, name, strings.Join(names, ", ")))
		}
	}
	report("table %s does not exist in %s, and counts as empty there", t.Name, func(own []mergedsql.Column) bool { return own == nil })
	for _, c := range t.Columns {
		if c.Source != mergedsql.Stored {
			continue
		}
		report("column %s does not exist in %s, and counts as NULL there", t.Name+"."+c.Name, func(own []mergedsql.Column) bool {
			return own != nil && find(own, c.Name) < 0
		})
		report("column %s has another type or collation in %s: use CAST or COLLATE to treat its values alike", t.Name+"."+c.Name, func(own []mergedsql.Column) bool {
			return find(own, c.Name) >= 0 && !comparesAlike(own, c)
		})
	}
	return notices
}
