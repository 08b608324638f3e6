package pgrewrite

import (
	"strconv"

	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgvalue"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/sqlstate"
)

// sqliteTypes are the types to which SQLite can cast.
var sqliteTypes = map[pgvalue.Type]string{
	pgvalue.Int8: "INTEGER", pgvalue.Float8: "REAL", pgvalue.Numeric: "NUMERIC", pgvalue.Text: "TEXT", pgvalue.Bytea: "BLOB",
}

// castType returns the type that follows the :: or AS at i, and the index after it.
func (t *tree) castType(i int) (c pgvalue.Cast, end int, ok bool) {
	name := ""
	for n := 1; n <= 4 && isName(t.at(i+n)); n++ { // "timestamp with time zone"
		name += " " + t.at(i+n).Ident()
		if named, known := pgvalue.Named(name[1:]); known {
			c.Type = named
			end = i + n + 1
		}
	}
	switch {
	case c.Type == pgvalue.Unknown:
		return c, 0, false
	case t.is(end, "("):
		sizes := t.split(t.inside(end), ",")
		size, err := strconv.ParseUint(t.at(sizes[len(sizes)-1].from).Text, 10, 31)
		if err != nil {
			return c, 0, false
		}
		c.Sized = true
		if c.Type != pgvalue.Numeric || len(sizes) > 1 { // numeric(5) has no decimal places
			c.Size = int(size)
		}
		end = t.match[end] + 1
	case t.is(end-1, "char", "character"):
		c.Sized = true
		c.Size = 1
	}
	if t.is(end, "[") {
		return pgvalue.Cast{Type: c.Type.Array()}, t.match[end] + 1, true
	}
	return c, end, true
}

// casts reports whether the token at i begins the type of a cast that SQLite does not know. It takes
// every unknown name in CAST(… AS name) for a number: a date would become its year.
func (t *tree) casts(i int) bool {
	if !t.is(i, "AS") || t.parent[i] < 0 || !t.is(t.parent[i]-1, "CAST") {
		return t.is(i, "::")
	}
	c, _, ok := t.castType(i)
	return ok && (sqliteTypes[c.Type] == "" || t.is(i+1, "bytea"))
}

// castOperand returns what the :: or AS at i casts.
func (t *tree) castOperand(i int) span {
	if t.is(i, "AS") {
		return span{t.parent[i] + 1, i}
	}
	return span{t.operandStart(i - 1), i}
}

// castOf returns the translated cast of which s is the operand; the zero value if there is none.
func (t *tree) castOf(s span) (c pgvalue.Cast) {
	if t.casts(s.to) && t.castOperand(s.to) == s {
		c, _, _ = t.castType(s.to)
	}
	return c
}

// lastCast returns the type of the cast that is the last operation of s; Unknown if there is none.
func (t *tree) lastCast(s span) pgvalue.Type {
	parts := t.split(s, "::")
	if function, args := t.call(s); function == "cast" {
		parts = t.split(args[0], "AS")
	}
	if !t.isOperand(s) || len(parts) == 1 {
		return pgvalue.Unknown
	}
	c, _, _ := t.castType(parts[len(parts)-1].from - 1)
	return c.Type
}

// cast translates the :: or AS at i.
func (x *translation) cast(i int) error {
	c, end, ok := x.castType(i)
	if !ok {
		return sqlstate.NotSupported.Errorf("SQLite has no such type: %.40s", x.at(i+1).Text).WithHint("Use text, integer, real, numeric or blob.")
	}
	operand := x.castOperand(i)
	whole := span{operand.from, end}
	if x.is(i, "AS") {
		whole = span{x.parent[i] - 1, x.match[x.parent[i]] + 1}
	}
	switch {
	case operand.from == i:
		return sqlstate.SyntaxError.Errorf("a cast has no operand").WithHint("Put the operand in parentheses.")
	case len(x.edits[whole.from].wrappers) > maxDepth:
		return errTooManyCasts
	case c.Type.IsTime() && x.expected(whole, 0) == pgvalue.Int8:
		return pgvalue.ErrTimeForInteger
	}
	converted := x.isConverted(operand) || x.is(i+1, "blob")
	if !converted {
		if err := x.convert(operand, whole, c); err != nil {
			return err
		}
	}
	x.remove(span{i, end})
	switch name := sqliteTypes[c.Type]; {
	case name != "" && x.is(i, "AS"):
		x.replace(i, "AS "+name)
	case name != "":
		x.addWrapper(whole.from, wrapper{to: end, inName: true, rewrite: func(sql string) string { return "CAST(" + sql }})
		x.replace(i, " AS "+name+")")
	case x.is(i, "AS"):
		x.replace(whole.from, "")
	}
	if !converted {
		x.wrap(whole, resize(c))
	}
	return nil
}

var errTooManyCasts = sqlstate.OverLimit.Errorf("the statement has more casts (::) than the limit allows: remove some")

// isConverted reports whether the operand of a cast gets its type before the statement runs.
func (x *translation) isConverted(operand span) bool {
	if n := x.parameterAt(operand); n > 0 {
		return x.bound[n].Type != pgvalue.Unknown
	}
	return x.isValue(operand)
}

// convert makes the statement convert the operand of a cast while it runs.
func (x *translation) convert(operand, whole span, c pgvalue.Cast) error {
	if c.Type == pgvalue.Text {
		x.jsonAsText(operand)
	}
	if x.is(operand.to, "AS") {
		x.wrap(operand, "(@)")
	}
	isParameter := x.parameterAt(operand) > 0
	switch template := x.conversion(operand, c); {
	case template != "":
		x.wrap(operand, template)
	case c.Type == pgvalue.JSON && x.is(whole.to, "->", "->>"): // these refuse what is not JSON
	case c.Type == pgvalue.Date && isParameter:
		x.wrap(operand, "substr(@, 1, 10)")
	case x.is(operand.from, "ARRAY") && x.is(operand.from+1, "["):
		return x.convertElements(operand.from+1, c.Type.Element())
	case !isParameter && !x.is(operand.to-1, "]"):
		return sqlstate.NotSupported.Errorf("only a string or a parameter can be cast to %.40s", x.at(operand.to+1).Text).
			WithHint("Use SQLite's functions, such as datetime() or json().")
	}
	return nil
}

// convertElements converts the elements of the ARRAY[…] whose bracket is at open.
func (x *translation) convertElements(open int, to pgvalue.Type) error {
	for _, item := range x.split(x.inside(open), ",") {
		template := x.conversion(item, pgvalue.Cast{Type: to})
		if x.valueType(item) == to || template == "" {
			continue
		}
		if isText(x.at(item.from)) && x.isValue(item) {
			if err := x.castString(item.from, pgvalue.Cast{Type: to}); err != nil {
				return err
			}
			continue
		}
		if name := sqliteTypes[to]; name != "" {
			template = "CAST(" + template + " AS " + name + ")"
		}
		x.wrap(item, fill(template, "(@)"))
	}
	return nil
}

// divide translates the / or % at i. SQLite holds a whole numeric as an integer, which keeps all of
// its digits, but would make the division drop the remainder.
func (x *translation) divide(i int) {
	left := x.chainBefore(i, "*", "/", "%", "->", "->>")
	right := x.chainAfter(i, "->", "->>")
	switch {
	case (x.originOf(left)|x.originOf(right))&fromNumeric == 0:
	case x.is(i, "/"):
		x.wrap(span{i, i + 1}, "* 1.0 /")
	default: // SQLite's % drops the fractions of its operands
		x.wrap(left, fill(checkInteger, "(@)"))
		x.wrap(right, fill(checkInteger, "(@)"))
	}
}
