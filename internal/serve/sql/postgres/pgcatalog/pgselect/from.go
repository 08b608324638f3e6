package pgselect

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/sqlstate"
)

// scope has the names that one SELECT adds to those around it.
type scope struct {
	outer   *scope
	with    map[string]Relation
	sources []source

	// Functions such as unnest among the columns multiply each row. All of them share one counter.
	sets     []string // the length of each array
	setAlias string   // the table whose values count from 1 to the greatest length
}

// source is an item of FROM.
type source struct {
	alias    string
	columns  []Expr // nil for a relation that is always empty
	optional bool   // an outer join gives rows without it
}

var void = Expr{SQL: "NULL", Kind: Void}

// find returns a column. The alias may be empty.
func (s *scope) find(alias, name string) (Expr, bool) {
	for in := s; in != nil; in = in.outer {
		for _, src := range in.sources {
			if alias != "" && alias != src.alias {
				continue
			}
			if i := slices.IndexFunc(src.columns, func(c Expr) bool { return c.Name == name }); i >= 0 {
				return src.columns[i], true
			}
			if alias != "" {
				return void, src.columns == nil
			}
		}
	}
	// postgres_fdw joins the empty pg_collation, and names its columns without an alias.
	isCollation := s != nil && (name == "collname" || name == "collnamespace") &&
		slices.ContainsFunc(s.sources, func(src source) bool { return src.columns == nil })
	return void, alias == "" && (s.isEmpty() || isCollation)
}

// isEmpty reports whether a SELECT, or one around it, reads no row. Then its unknown names change no result.
func (s *scope) isEmpty() bool {
	return s != nil && (slices.ContainsFunc(s.sources, func(src source) bool { return src.columns == nil && !src.optional }) || s.outer.isEmpty())
}

func (p *parser) column(alias, name string) Expr {
	e, ok := p.scope.find(alias, name)
	if !ok {
		panic(sqlstate.UnknownColumn.Errorf("the system catalog has no column %s", strings.TrimPrefix(alias+"."+name, ".")))
	}
	e.Name = name
	return e
}

// star returns the columns of one source or of all. We know no columns of an empty relation, so it shows only oid.
func (p *parser) star(alias string) (columns []Expr) {
	for _, src := range p.scope.sources {
		if alias == "" || alias == src.alias {
			columns = append(columns, src.columns...)
			if src.columns == nil {
				columns = append(columns, Expr{SQL: "NULL", Kind: Void, Name: "oid"})
			}
		}
	}
	if columns == nil {
		panic(sqlstate.UnknownTable.Errorf("no table in the FROM clause matches %s", strings.TrimPrefix(alias+".*", ".")))
	}
	p.spend(64 * len(columns))
	return columns
}

// joined returns the call that counts the rows of a join. It names each source, so that SQLite makes it in the innermost loop.
func (s *scope) joined() string {
	var first []Expr
	for _, src := range s.sources {
		first = append(first, src.columns[:min(1, len(src.columns))]...)
	}
	if len(first) < 2 {
		return ""
	}
	return " AND joined(" + join(first) + ")"
}

func (p *parser) from() string {
	defer p.nest()()
	sql := p.source()
	for {
		if p.take(",") || p.take("CROSS", "JOIN") {
			sql = p.write("%s, %s", sql, p.source())
			continue
		}
		kind := p.takeOne("INNER", "LEFT", "RIGHT", "FULL")
		if kind == "" && !p.sees("JOIN") {
			return sql
		}
		p.take("OUTER")
		p.want("JOIN")
		left := len(p.scope.sources)
		right := p.source()
		for i := range p.scope.sources {
			if kind == "FULL" || kind == "LEFT" && i >= left || kind == "RIGHT" && i < left {
				p.scope.sources[i].optional = true
			}
		}
		sql = p.write("%s %s JOIN %s ON %s", sql, kind, right, p.joinCondition(kind))
	}
}

// joinCondition reads ON or USING. A column of USING means that of the left table, which is found first.
func (p *parser) joinCondition(kind string) string {
	if p.sees("ON") {
		return p.condition("ON")
	}
	if !p.sees("USING", "(") || kind == "RIGHT" || kind == "FULL" {
		p.unexpected()
	}
	p.next()
	right := p.scope.sources[len(p.scope.sources)-1]
	var tests []string
	for _, name := range p.columnNames() {
		tests = append(tests, p.compare("=", p.column("", name), p.column(right.alias, name)).SQL)
	}
	return strings.Join(tests, " AND ")
}

// source reads a table, a subquery or a function, and adds it to the scope.
func (p *parser) source() string {
	if len(p.scope.sources) == maxSources {
		panic(sqlstate.OverLimit.Errorf("the statement joins more than %d tables", maxSources))
	}
	if !p.take("(") {
		schema, name := p.path()
		if p.take("(") {
			return p.functionSource(name)
		}
		r, ok := p.relation(schema, name)
		if !ok {
			panic(sqlstate.UnknownTable.Errorf("the system catalog has no table %s", name).
				WithHint("One statement cannot read both the system catalog and your tables."))
		}
		return p.add(name, r)
	}
	if p.seesQuery() || p.sees("(", "SELECT") {
		return p.add("", p.subquery())
	}
	sql := p.from()
	p.want(")")
	return "(" + sql + ")"
}

// relation returns a table of WITH or of the catalog, in SQLite's dialect.
func (p *parser) relation(schema, name string) (Relation, bool) {
	for s := p.scope; s != nil && schema == ""; s = s.outer {
		if r, ok := s.with[name]; ok {
			return r, true
		}
	}
	r, ok := p.catalog.Relation(schema, name)
	if r.View != "" {
		r = p.statement(r.View)
		r.SQL = "(" + r.SQL + ")"
	}
	return r, ok
}

// add reads the alias of a relation, and adds the relation to the scope.
func (p *parser) add(name string, r Relation) string {
	alias, table := cmp.Or(p.alias(), name), p.newAlias()
	r = rename(r, p.columnNames())
	for i, c := range r.Columns {
		r.Columns[i] = Expr{SQL: table + ".c" + strconv.Itoa(i+1), Name: c.Name, Kind: cmp.Or(c.Kind, Text)}
	}
	p.scope.sources = append(p.scope.sources, source{alias: alias, columns: r.Columns})
	return p.write("%s AS %s", cmp.Or(r.SQL, "(SELECT 1 WHERE 0)"), table)
}

// functionSource reads a function in FROM, from after its parenthesis.
func (p *parser) functionSource(name string) string {
	args := p.arguments(")")
	if r, ok := p.relation("pg_catalog", name); ok && len(args) == 0 {
		return p.add(name, r)
	}
	var array Expr
	switch {
	case name == "unnest" && len(args) == 1:
		array = p.array(args[0])
	case name == "generate_series" && len(args) == 2:
		array = p.template(Int+"[]", "generate_series($1, $2)", p.coerce(args[0], Int), p.coerce(args[1], Int))
	default:
		array = p.arrayOf(p.apply(name, args))
	}
	table, ordinality := p.newAlias(), p.take("WITH", "ORDINALITY")
	alias := cmp.Or(p.alias(), name)
	columns := []Expr{{SQL: table + ".value", Kind: element(array), Name: alias}}
	if ordinality {
		columns = append(columns, Expr{SQL: "(" + table + ".key + 1)", Kind: Int, Name: "ordinality"})
	}
	p.scope.sources = append(p.scope.sources, source{alias: alias, columns: rename(Relation{Columns: columns}, p.columnNames()).Columns})
	return p.write("json_each(%s) AS %s", array.SQL, table)
}

// each makes the SELECT repeat its row for each element of an array. It returns the element's position, from 1.
func (p *parser) each(array Expr) Expr {
	s := p.scope
	if s.setAlias == "" {
		s.setAlias = p.newAlias()
	}
	s.sets = append(s.sets, p.write("coalesce(json_array_length(%s), 0)", array.SQL))
	return Expr{SQL: s.setAlias + ".value", Kind: Int}
}

func (p *parser) newAlias() string {
	p.aliases++
	return "t" + strconv.Itoa(p.aliases)
}

// columnNames reads the names that follow an alias, if there are any.
func (p *parser) columnNames() []string {
	if !p.take("(") {
		return nil
	}
	names := list(p, p.name)
	p.want(")")
	return names
}

// rename returns a copy of r whose first columns have these names.
func rename(r Relation, names []string) Relation {
	r.Columns = slices.Clone(r.Columns)
	for i := range min(len(names), len(r.Columns)) {
		r.Columns[i].Name = names[i]
	}
	return r
}
