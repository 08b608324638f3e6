package dialect

import (
	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
	"github.com/firebreak-dev/firebreak/internal/serve/postgres/pgvalue"
	"github.com/firebreak-dev/firebreak/internal/serve/postgres/sqlstate"
)

// sqliteTypes are the types to which SQLite can cast.
var sqliteTypes = map[pgvalue.Type]string{
	pgvalue.Int8: "INTEGER", pgvalue.Float8: "REAL", pgvalue.Numeric: "NUMERIC", pgvalue.Text: "TEXT", pgvalue.Bytea: "BLOB",
}

// castType returns the type that follows the :: or AS at i, and the index after it.
func (t *tree) castType(i int) (typ pgvalue.Type, end int, ok bool) {
	name := ""
	for n := 1; n <= 4 && isName(t.at(i+n)); n++ { // "timestamp with time zone"
		name += " " + t.at(i+n).Ident()
		if named, known := pgvalue.Named(name[1:]); known {
			typ, end, ok = named, i+n+1, true
		}
	}
	if ok && t.is(end, "(") { // a length, which SQLite ignores
		end = t.match[end] + 1
	}
	if ok && t.is(end, "[") {
		typ, end = typ.Array(), t.match[end]+1
	}
	return typ, end, ok
}

// casts reports whether the token at i begins the type of a cast that SQLite does not know. It takes
// every unknown name in CAST(… AS name) for a number: a date would become its year.
func (t *tree) casts(i int) bool {
	if !t.is(i, "AS") || t.parent[i] < 0 || !t.is(t.parent[i]-1, "CAST") {
		return t.is(i, "::")
	}
	typ, _, ok := t.castType(i)
	return ok && (sqliteTypes[typ] == "" || t.is(i+1, "bytea"))
}

// cast translates the :: or AS at i.
func (x *translation) cast(i int) error {
	t, end, ok := x.castType(i)
	if !ok {
		return sqlstate.NotSupported.Errorf("SQLite has no type %.40s", x.at(i+1).Text).WithHint("Use text, integer, real, numeric or blob.")
	}
	whole := span{x.lastCast.from, end}
	if x.lastCast.to != i {
		whole.from = x.operandStart(i - 1)
	}
	last := x.at(i - 1)
	isValue := last.Kind == sqltext.Parameter || isText(last) || last.Is("]") || last.Is("NULL")
	if x.is(i, "AS") {
		isValue = isValue && whole.from == x.parent[i]+1
		whole = span{x.parent[i] - 1, x.match[x.parent[i]] + 1}
	}
	x.lastCast = whole
	x.remove(span{i, end})
	switch name := sqliteTypes[t]; {
	case name != "" && x.is(i, "AS"):
		x.replace(i, "AS "+name)
	case len(x.edits[whole.from].before) > maxDepth:
		return sqlstate.OverLimit.Errorf("one value has more casts (::) than the limit allows: remove some")
	case name != "" && whole.from < i:
		x.edits[whole.from].before += "CAST("
		x.replace(i, " AS "+name+")")
	case !isValue:
		return sqlstate.NotSupported.Errorf("only a string or a parameter can be cast to %.40s", x.at(i+1).Text).
			WithHint("Use SQLite's functions, such as datetime() or json().")
	case t.IsTime() && x.expected(whole, 0) == pgvalue.Int8:
		return pgvalue.ErrTimeForInteger
	case x.is(i, "AS"): // the value gets the type when it is decoded
		x.replace(whole.from, "")
	}
	return nil
}
