package mergedfetch

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite/mergedsql"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/jsoncolumn"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/apphint"
)

// A request does without the conditions and hints that are past these limits.
const (
	maxScans  = 100    // of one table
	maxArgs   = 20_000 // in all
	maxHinted = 100    // apps in a hint
)

// Request is the one SELECT that a region runs for a statement, so all its rows are of one moment.
// The first value of a row says what follows: 0 for a definition, and n for a row of the nth table.
type Request struct {
	SQL  string
	Args []record.Value
	App  fleet.App // the only app that the statement is about, if there is one

	names  []string // the tables whose definitions it asks for, sorted
	tables []string // the tables whose rows it asks for
	widths []int    // the values in a row of each
}

func (r *Request) equal(other *Request) bool {
	return r != nil && other != nil && r.SQL == other.SQL && slices.Equal(r.Args, other.Args) && slices.Equal(r.widths, other.widths)
}

// newRequest asks a region for the definitions of names, and for the rows of the scans. Own is what
// is known about the region's tables.
func newRequest(names []string, tables []mergedsql.Table, scans []mergedsql.Scan, own definitions) *Request {
	list, _ := json.Marshal(names) // strings always encode
	r := &Request{Args: []record.Value{record.Of(string(list))}, names: names}
	values := [][]string{{definitionValue}}
	from := []string{definitionFrom}
	for i, t := range tables {
		scans := slices.DeleteFunc(slices.Clone(scans), func(s mergedsql.Scan) bool { return s.Table != i || s.Limit == 0 })
		if own[t.Name] == nil || len(scans) == 0 {
			continue
		}
		columns := selectColumns(t, own[t.Name])
		values = append(values, columns)
		from = append(from, hint(t, scans)+schema.Quote(t.Name)+" AS t"+r.filter(t, scans, own[t.Name]))
		r.tables = append(r.tables, t.Name)
		r.widths = append(r.widths, len(columns))
	}
	width := slices.Max(append([]int{1}, r.widths...))
	selects := make([]string, len(values))
	for i, v := range values {
		row := slices.Concat(v, slices.Repeat([]string{"NULL"}, width-len(v)))
		selects[i] = fmt.Sprintf("SELECT * FROM (SELECT %d, %s FROM %s)", i, strings.Join(row, ", "), from[i])
	}
	r.SQL = strings.Join(selects, " UNION ALL ")
	return r
}

// hint names the apps to which all scans of a table are limited, if there are such.
func hint(t mergedsql.Table, scans []mergedsql.Scan) string {
	var all []fleet.App
	for _, s := range scans {
		apps := namedApps(t, s)
		all = append(all, apps...)
		if apps == nil || len(all) > maxHinted || slices.ContainsFunc(apps, func(a fleet.App) bool { return a.Check() != nil }) {
			return ""
		}
	}
	return apphint.Comment(all)
}

func selectColumns(t mergedsql.Table, own []mergedsql.Column) (columns []string) {
	for _, c := range t.Columns {
		switch {
		case c.Source != mergedsql.Stored:
		case find(own, c.Name) < 0:
			columns = append(columns, "NULL")
		default:
			columns = append(columns, valueOf(t, c))
		}
	}
	return columns
}

// valueOf returns the SQL for a column's value. It names the table, or else SQLite would read the name
// of a dropped column as a string. Stored rows may hold text that is no readable JSON.
func valueOf(t mergedsql.Table, c mergedsql.Column) string {
	value := "t." + schema.Quote(c.Name)
	if jsoncolumn.Is(t.Name, c.Name) {
		return jsoncolumn.Select(value)
	}
	return value
}

// filter returns clauses that select at least the rows of the scans.
func (r *Request) filter(t mergedsql.Table, scans []mergedsql.Scan, own []mergedsql.Column) string {
	if len(scans) > maxScans {
		return ""
	}
	exact := true
	var alternatives []string
	for _, s := range scans {
		terms := []string{"1"}
		for _, c := range s.Conditions {
			switch column := t.Columns[c.Column]; {
			case isRegion(t, c.Column):
				exact = exact && decidable(c)
			case comparesAlike(own, column) && len(r.Args)+len(c.Values) <= maxArgs:
				terms = append(terms, r.condition(valueOf(t, column), c))
			default:
				exact = false
			}
		}
		alternatives = append(alternatives, strings.Join(terms, " AND "))
	}
	where := " WHERE " + strings.Join(alternatives, " OR ")
	if !exact || scans[0].Limit == mergedsql.NoLimit {
		return where
	}
	return where + firstRows(t, scans[0], own)
}

func (r *Request) condition(left string, c mergedsql.Condition) string {
	if c.Collation != "" {
		left += " COLLATE " + schema.Quote(c.Collation)
	}
	r.Args = append(r.Args, c.Values...)
	// The plus changes no value. It keeps the region's review from judging a part of the statement.
	return fmt.Sprintf("%s %s (+?%s)", left, c.Op, strings.Repeat(", +?", len(c.Values)-1))
}

// firstRows returns the ORDER BY and LIMIT of a scan. The fleet's first rows are among the first
// rows of each region.
func firstRows(t mergedsql.Table, s mergedsql.Scan, own []mergedsql.Column) string {
	clauses := ""
	before := " ORDER BY "
	for _, o := range s.Order {
		if isRegion(t, o.Column) {
			continue
		}
		if !comparesAlike(own, t.Columns[o.Column]) {
			return ""
		}
		clauses += before + valueOf(t, t.Columns[o.Column])
		if o.Descending {
			clauses += " DESC"
		}
		clauses += " " + o.Nulls
		before = ", "
	}
	return fmt.Sprintf("%s LIMIT %d", clauses, s.Limit)
}
