package subscription

import (
	"fmt"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
)

// The key of an owned table begins with the owner, so SQLite reads the whole table to find a row by the rest of
// its key. But there are few owners. A condition that lists them all changes no result, and lets SQLite
// search the rows of each.

// ownersSQL lists the distinct values of a table's first key column, with one search for each.
const ownersSQL = `WITH RECURSIVE owners(name) AS (SELECT min(%[2]s) FROM %[1]s
	UNION ALL SELECT (SELECT min(t.%[2]s) FROM %[1]s AS t WHERE t.%[2]s > o.name) FROM owners AS o WHERE o.name IS NOT NULL)
	SELECT name FROM owners`

// lacksOwner reports whether a search by some columns can use the key of t, but only with anyOwner.
func lacksOwner(t schema.Table, columns []int) bool {
	return t.Kind == record.Owned && len(t.Key) > 1 && !slices.Contains(columns, 0) && slices.Contains(columns, 1)
}

// anyOwner returns a condition that every row of t fulfils.
func anyOwner(t schema.Table) string {
	owner := schema.Quote(t.Key[0].Name)
	return owner + " IN (" + fmt.Sprintf(ownersSQL, "main."+schema.Quote(t.Name), owner) + ")"
}

// fromSQL returns the sources of a query that is run for some keys of relation start. It adds anyOwner to
// each other relation that is joined without its owner.
func (rs relations) fromSQL(sh shape, start int) string {
	joined := rs.joinedColumns(sh)
	var b strings.Builder
	at := sh.sourcesAt
	for i, r := range rs {
		if i == start || !lacksOwner(r.table, joined[i]) {
			continue
		}
		fmt.Fprintf(&b, "%s (SELECT * FROM %s WHERE %s) AS %s ", sh.sql[at:r.pos], schema.Quote(r.name), anyOwner(r.table), r.alias)
		at = r.end
	}
	b.WriteString(sh.sql[at : sh.sourcesAt+len(sh.sources)])
	return b.String()
}

// joinedColumns returns, for each relation, the columns that the query equates with other columns.
func (rs relations) joinedColumns(sh shape) [][]int {
	pairs := rs.equated(sh.where)
	for i := range rs {
		pairs = append(pairs, rs.equalColumns(i)...)
	}
	out := make([][]int, len(rs))
	for _, pair := range pairs {
		for _, c := range pair {
			out[c.relation] = append(out[c.relation], c.at)
		}
	}
	return out
}
