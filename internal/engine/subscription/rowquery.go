package subscription

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/schema"
)

// rowQuery runs a query for some rows of one of its relations. The keys of all relations follow the
// query's own columns.
type rowQuery struct {
	heads      []string   // for each relation, SQL up to the condition on its keys
	keys       [][]string // the key columns of each relation, as SQL; none for a function
	parameters int        // number of the query's own parameters
}

// planRows lets the plan check single rows, if each row of the result depends on just one row of each
// relation.
func (p *plan) planRows(ctx context.Context, known *descriptions, sh shape, rs relations) {
	if len(rs) == 0 || !sh.isPlainJoin() {
		return
	}
	q := &rowQuery{parameters: len(p.args)}
	var rules []rule
	for i, r := range rs {
		q.keys = append(q.keys, r.keySQL())
		rules = append(rules, rs.rules(i, findEquality(sh, rs, i, p.args))...)
	}
	for _, table := range p.tables {
		if !slices.ContainsFunc(rules, func(r rule) bool { return r.table == table }) {
			return
		}
	}
	keys := slices.Concat(q.keys...)
	for i := range rs {
		head, ok := p.head(ctx, known, sh, keys, rs.fromSQL(sh, i))
		if !ok { // INDEXED BY, for example, needs the table itself
			head, ok = p.head(ctx, known, sh, keys, sh.sources)
		}
		if !ok {
			return
		}
		q.heads = append(q.heads, head)
	}
	if p.extra == 0 && !p.appendColumns(ctx, known, sh, keys) { // otherwise the keys identify its rows already
		return
	}
	p.rows = q
	p.rules = rules
}

// head returns the query up to a further condition, with keys after its columns and with other sources. The
// rest of the query (ORDER BY) is left out; it may have parameters. ok is false if SQLite refuses the result.
func (p *plan) head(ctx context.Context, known *descriptions, sh shape, keys []string, sources string) (sql string, ok bool) {
	sql = sh.sql[:sh.fromAt] + ", " + strings.Join(keys, ", ") + " FROM " + sources + " WHERE "
	if sh.condition != "" {
		sql += "(" + sh.condition + "\n) AND "
	}
	d, err := known.describe(ctx, sql+matchSQL(keys, 1, len(p.args)))
	width := len(p.columns)
	if err != nil || d.Parameters != len(p.args)+len(keys) || len(d.Columns) != width+len(keys) {
		return "", false
	}
	return sql, slices.Equal(d.Columns[:width], p.columns)
}

// sql returns the SQL for n keys of a relation. Their values follow the query's own parameters.
func (q *rowQuery) sql(relation, n int) string {
	key := q.keys[relation]
	// IS NOT NULL lets SQLite begin with this relation even if a left join adds it.
	return q.heads[relation] + key[0] + " IS NOT NULL AND " + matchSQL(key, n, q.parameters)
}

// lookup finds the keys of a table's rows that have given values in some columns.
type lookup struct {
	head    string   // SQL up to the condition on the columns
	columns []string // as SQL
	from    []int    // indexes of their values in the changed row
}

func newLookup(t schema.Table, columns, from []int) *lookup {
	name := "main." + schema.Quote(t.Name)
	var key []string
	for _, k := range t.Key {
		key = append(key, schema.Quote(k.Name))
	}
	l := &lookup{head: "SELECT " + strings.Join(key, ", ") + " FROM " + name + " WHERE ", from: from}
	for _, at := range columns {
		l.columns = append(l.columns, schema.Quote(columnAt(t, at).Name))
	}
	if lacksOwner(t, columns) {
		l.head += anyOwner(t) + " AND "
	}
	return l
}

// sql returns the SQL for n lists of values.
func (l *lookup) sql(n int) string { return l.head + matchSQL(l.columns, n, 0) }

// matchSQL returns the condition that some columns have one of n lists of values. The values are the
// parameters that follow the number last.
func matchSQL(columns []string, n, last int) string {
	lists := make([]string, n)
	values := make([]string, len(columns))
	for i := range lists {
		for j := range values {
			last++
			values[j] = "?" + strconv.Itoa(last)
		}
		lists[i] = "(" + strings.Join(values, ", ") + ")"
	}
	left := "(" + strings.Join(columns, ", ") + ")"
	if n == 1 {
		return left + " = " + lists[0]
	}
	return left + " IN (VALUES " + strings.Join(lists, ", ") + ")"
}
