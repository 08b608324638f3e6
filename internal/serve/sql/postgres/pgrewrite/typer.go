package pgrewrite

import (
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgvalue"
)

// typer infers the types of the expressions of one statement. It ignores scopes: a name has a type
// if all the statement's tables and subqueries that have this name agree on it.
type typer struct {
	*tree
	merged  bool                      // see TranslateMerged
	tables  Schema                    // those that the statement names, also by their aliases
	columns map[string][]pgvalue.Type // the types that a name has in these tables, each once
	aliases map[string][]span         // the expressions of the columns of subqueries, by their names
	results map[string][]span         // the same for the statement's own columns, which all others hide

	declarations map[string]pgvalue.Column // the columns on which all these tables agree
	written      int                       // see target
	addsNulls    bool                      // see mayAddNulls

	inserted      []pgvalue.Column // the columns of an INSERT
	insertedItems []span           // the columns of its SELECT

	declared    []pgvalue.Type    // the types that the client gave its parameters
	definitions map[string][]span // like aliases, with all parts of a UNION and the names of WITH t(a, b)
	compared    []comparison
	places      map[span]pgvalue.Type // for each operand of a comparison, the type of the other side

	// The results of the methods of, valueType and originOf.
	known      map[span]pgvalue.Type
	valueTypes map[span]pgvalue.Type
	origins    map[span]origin
	depth      int // of the calls of these methods
}

func newTyper(t *tree, all Schema, declared []pgvalue.Type, merged bool) *typer {
	y := &typer{
		tree: t, merged: merged, tables: Schema{}, columns: map[string][]pgvalue.Type{},
		aliases: map[string][]span{}, results: map[string][]span{}, known: map[span]pgvalue.Type{},
		declared: declared, definitions: map[string][]span{}, places: map[span]pgvalue.Type{},
		valueTypes: map[span]pgvalue.Type{}, origins: map[span]origin{},
		declarations: map[string]pgvalue.Column{}, written: t.target(), addsNulls: t.mayAddNulls(),
	}
	for i := range t.ts {
		switch name := t.name(i); {
		case all[name] != nil:
			y.addTable(i, all[name])
		case name == "json_each", name == "json_tree":
			y.addColumn(pgvalue.Column{Name: "key"})
			y.addColumn(pgvalue.Column{Name: "value"})
		case t.is(i, "(") && t.is(t.match[i]+1, "AS") && t.is(t.match[i]+2, "(", "NOT", "MATERIALIZED"): // WITH t(a, b) AS (…)
			for _, item := range t.split(t.inside(i), ",") {
				y.addColumn(pgvalue.Column{Name: t.name(item.from)})
			}
			if body := t.find(span{t.match[i] + 2, min(t.match[i]+5, len(t.ts))}, "("); body >= 0 {
				y.define(t.split(t.inside(i), ","), t.inside(body))
			}
		case t.is(i, "(") && t.beginsSelect(i+1):
			y.define(y.selected(t.inside(i)), t.inside(i))
		case t.is(i, "SELECT") && t.parent[i] >= 0:
			y.addAliases(y.aliases, span{i, t.match[t.parent[i]]})
		}
	}
	y.addAliases(y.results, span{0, len(t.ts)})
	if y.inserted = y.insertedColumns(); y.inserted != nil {
		items := y.selected(span{0, len(t.ts)})
		for _, item := range items[:min(len(items), len(y.inserted))] {
			if y.is(item.to-1, "*") { // it stands for an unknown number of columns
				break
			}
			y.insertedItems = append(y.insertedItems, y.withoutAlias(item))
		}
	}
	y.findComparisons()
	return y
}

// dropAnalysis frees what ofResult does not need. A prepared statement keeps its typer.
func (y *typer) dropAnalysis() {
	y.compared = nil
	y.places = nil
	y.valueTypes = nil
	y.origins = nil
}

// addTable adds the table whose name is at i.
func (y *typer) addTable(i int, columns []pgvalue.Column) {
	if y.tables[y.name(i)] == nil {
		for _, c := range columns {
			y.addColumn(c)
		}
	}
	y.tables[y.name(i)] = columns
	if y.is(i+1, "AS") {
		i++
	}
	if alias := y.name(i + 1); alias != "" {
		y.tables[alias] = columns
	}
}

func (y *typer) addColumn(c pgvalue.Column) {
	if !slices.Contains(y.columns[c.Name], c.Type) {
		y.columns[c.Name] = append(y.columns[c.Name], c.Type)
	}
	if other, ok := y.declarations[c.Name]; ok && other != c {
		c = pgvalue.Column{Name: c.Name, Type: common(y.columns[c.Name])}
	}
	y.declarations[c.Name] = c
}

// columnAt returns the declaration of the table's column that s is; the zero value if it is none.
func (y *typer) columnAt(s span) pgvalue.Column {
	if !y.isColumn(s) {
		return pgvalue.Column{}
	}
	name := y.name(s.to - 1)
	table := ""
	if y.is(s.to-2, ".") {
		table = y.name(s.to - 3)
	} else if y.is(y.clause[s.from], "SET") && y.is(s.to, "=") {
		table = y.name(y.written)
	}
	if c, ok := y.tables.column(table, name); ok {
		return c
	}
	c := y.declarations[name]
	c.NotNull = c.NotNull && len(y.aliases[name])+len(y.results[name]) == 0
	return c
}

// addAliases adds the named columns of the first SELECT in s.
func (y *typer) addAliases(aliases map[string][]span, s span) {
	for _, item := range y.selected(s) {
		if expr, name := y.withoutAlias(item), y.name(item.to-1); expr != item && len(aliases[name]) < maxChain {
			aliases[name] = append(aliases[name], expr)
		}
	}
}

// selected returns the columns of the first SELECT in s.
func (y *typer) selected(s span) []span {
	at := y.find(s, "SELECT")
	if at < 0 {
		return nil
	}
	if s.from = at + 1; y.is(s.from, "DISTINCT", "ALL") {
		s.from++
	}
	if end := y.find(s, "FROM", "WHERE", "GROUP", "ORDER", "LIMIT", "UNION", "EXCEPT", "INTERSECT", "SELECT"); end >= 0 {
		s.to = end
	}
	return y.split(s, ",")
}

// withoutAlias returns the expression of a column of a SELECT.
func (y *typer) withoutAlias(item span) span {
	switch last := item.to - 1; {
	case last <= item.from || y.name(last) == "":
	case y.is(last-1, "AS"):
		item.to -= 2
	case y.operandStart(last-1) < last && y.operandStart(last) == last:
		item.to--
	}
	return item
}

// ofResult returns the types of the statement's columns, given their names.
func (y *typer) ofResult(names []string) []pgvalue.Type {
	all := span{0, len(y.ts)}
	items := y.selected(all)
	if at := y.find(all, "RETURNING"); at >= 0 {
		items = y.split(span{at + 1, all.to}, ",")
	}
	star := func(s span) bool { return y.is(s.to-1, "*") }
	before, after := len(items), 0 // how many items stand before the first star, and after the last
	if first := slices.IndexFunc(items, star); first >= 0 {
		for before = first; !star(items[len(items)-1-after]); after++ {
		}
	}
	types := make([]pgvalue.Type, len(names))
	for i, name := range names {
		switch back := len(names) - i; {
		case i < before:
			types[i] = y.of(y.withoutAlias(items[i]))
		case back <= after:
			types[i] = y.of(y.withoutAlias(items[len(items)-back]))
		default:
			types[i] = y.ofName("", schema.Lower(name))
		}
	}
	return types
}

// ofName returns the type of a column. Table is empty if the statement names none.
func (y *typer) ofName(table, column string) pgvalue.Type {
	if c, ok := y.tables.column(table, column); ok {
		return c.Type
	}
	types := slices.Clone(y.columns[column])
	aliases := y.aliases
	if len(types) == 0 && len(aliases[column]) == 0 {
		aliases = y.results
	}
	defined := aliases[column]
	aliases[column] = nil // in "sum(n) AS n", the first n is the table's
	for _, expr := range defined {
		types = append(types, y.of(expr))
	}
	aliases[column] = defined
	return common(types)
}

// common returns a type that holds the values of all these types.
func common(types []pgvalue.Type) pgvalue.Type {
	switch {
	case len(types) == 0:
		return pgvalue.Unknown
	case all(types, types[0]):
		return types[0]
	case all(types, pgvalue.Date, pgvalue.Timestamp, pgvalue.Timestamptz):
		return pgvalue.Timestamp
	case all(types, pgvalue.Bool, pgvalue.Int8):
		return pgvalue.Int8
	case all(types, pgvalue.Bool, pgvalue.Int8, pgvalue.Float8, pgvalue.Numeric):
		return pgvalue.Numeric
	}
	return pgvalue.Unknown
}

func all(types []pgvalue.Type, allowed ...pgvalue.Type) bool {
	return !slices.ContainsFunc(types, func(t pgvalue.Type) bool { return !slices.Contains(allowed, t) })
}

// of returns the type of an expression.
func (y *typer) of(s span) pgvalue.Type {
	t, ok := y.known[s]
	if !ok && s.from < s.to && y.depth < maxDepth {
		y.depth++
		t = y.ofOperators(s)
		y.depth--
		y.known[s] = t
	}
	return t
}

// ofAll returns the types of these expressions, except for NULL and untyped parameters, which adapt.
func (y *typer) ofAll(exprs []span) (types []pgvalue.Type) {
	for _, s := range exprs {
		if n := y.parameterAt(s); n > 0 && n <= len(y.declared) && y.declared[n-1].Plain().IsNumber() {
			types = append(types, y.declared[n-1].Plain())
		} else if s.to-s.from > 1 || s.to > s.from && !y.is(s.from, "NULL") && y.at(s.from).Kind != sqltext.Parameter {
			types = append(types, y.of(s))
		}
	}
	return types
}

var comparisons = []string{"=", "==", "<>", "!=", "<", "<=", ">", ">="}

func (y *typer) ofOperators(s span) pgvalue.Type {
	switch {
	case y.find(s, comparisons...) >= 0, y.find(s, "AND", "OR", "NOT", "IS", "IN", "LIKE", "GLOB", "BETWEEN", "ISNULL", "NOTNULL") >= 0:
		return pgvalue.Bool
	case y.find(s, "&", "|", "<<", ">>", "~") >= 0:
		return pgvalue.Int8
	case y.find(s, arithmetics...) >= 0 && !y.endsWithOperator(s, "->>") && !y.endsWithOperator(s, "->"):
		return arithmetic(y.ofAll(y.split(s, arithmetics...)))
	case y.find(s, "||", "->", "->>") >= 0:
		return pgvalue.Text
	}
	if parts := y.split(s, "::"); len(parts) > 1 {
		if c, _, _ := y.castType(parts[len(parts)-1].from - 1); c.Type == pgvalue.Bool || c.Type.IsTime() || sqliteTypes[c.Type] != "" {
			return c.Type
		}
		return pgvalue.Text
	}
	return y.ofOperand(s)
}

// arithmetic returns the type of a sum or product.
func arithmetic(operands []pgvalue.Type) pgvalue.Type {
	switch {
	case slices.Contains(operands, pgvalue.Float8):
		return pgvalue.Float8
	case len(operands) > 0 && all(operands, pgvalue.Int8, pgvalue.Bool):
		return pgvalue.Int8
	}
	return pgvalue.Numeric
}

func (y *typer) ofOperand(s span) pgvalue.Type {
	switch first := y.ts[s.from]; {
	case isText(first):
		return pgvalue.Text
	case first.Kind == sqltext.String:
		return pgvalue.Bytea
	case first.Kind == sqltext.Number && strings.ContainsAny(first.Text, ".eE") && !strings.ContainsAny(first.Text, "xX"):
		return pgvalue.Float8
	case first.Kind == sqltext.Number:
		return pgvalue.Int8
	case first.Is("TRUE"), first.Is("FALSE"), first.Is("EXISTS"):
		return pgvalue.Bool
	case first.Is("CURRENT_DATE"):
		return pgvalue.Date
	case first.Is("CURRENT_TIMESTAMP"):
		return pgvalue.Timestamptz
	case first.Is("CASE"):
		return common(y.ofAll(y.partsAfter(s.from, "THEN", "ELSE")))
	case first.Is("(") && y.beginsSelect(s.from+1):
		if items := y.selected(y.inside(s.from)); len(items) == 1 {
			return y.of(y.withoutAlias(items[0]))
		}
	case first.Is("(") && y.find(y.inside(s.from), ",") < 0:
		return y.of(y.inside(s.from))
	case y.name(s.from) == "":
	case y.is(s.from+1, "("):
		return y.ofCall(y.name(s.from), y.inside(s.from+1))
	case y.is(s.from+1, ".") && y.is(s.from+3, "."):
		return y.ofName(y.name(s.from+2), y.name(s.from+4))
	case y.is(s.from+1, "."):
		return y.ofName(y.name(s.from), y.name(s.from+2))
	default:
		return y.ofName("", y.name(s.from))
	}
	return pgvalue.Unknown
}
