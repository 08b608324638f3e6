package pgrewrite

import (
	"math"
	"strconv"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgvalue"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/sqlstate"
)

// sqliteTypes are the types to which SQLite can cast.
var sqliteTypes = map[pgvalue.Type]string{
	pgvalue.Int8: "INTEGER", pgvalue.Float8: "REAL", pgvalue.Numeric: "NUMERIC", pgvalue.Text: "TEXT", pgvalue.Bytea: "BLOB",
}

// integerLimits has the types that hold less than a bigint.
var integerLimits = map[string]float64{"smallint": 1 << 15, "int2": 1 << 15, "integer": 1 << 31, "int": 1 << 31, "int4": 1 << 31}

// castType returns the type that follows the :: or AS at i, and the index after it.
func (t *tree) castType(i int) (c pgvalue.Cast, end int, ok bool) {
	name := ""
	for n := 1; n <= 4 && isName(t.at(i+n)); n++ { // "timestamp with time zone"
		name += " " + t.at(i+n).Ident()
		if named, known := pgvalue.Named(name[1:]); known {
			c = pgvalue.Cast{Type: named, Limit: integerLimits[strings.ToLower(name[1:])]}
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
		if digits, _ := strconv.Atoi(t.at(end + 1).Text); c.Type == pgvalue.Numeric {
			c.Limit = math.Pow10(digits - c.Size)
		}
		end = t.match[end] + 1
	}
	if t.is(end, "[") {
		return pgvalue.Cast{Type: c.Type.Array()}, t.match[end] + 1, true
	}
	return c, end, true
}

// casts reports whether the token at i begins the type of a cast.
func (t *tree) casts(i int) bool {
	return t.is(i, "::") || t.is(i, "AS") && t.is(t.parent[i]-1, "CAST")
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
	padded := x.is(i+1, "char", "character") && !x.is(i+2, "varying")
	narrow := x.is(i+1, "real", "float4") || c.Type == pgvalue.Float8 && c.Sized
	if !ok || padded || narrow {
		return sqlstate.NotSupported.Errorf("the type %.40s is not supported", x.at(i+1).Text).WithHint("Use text, bigint, double precision, numeric or bytea.")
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
	case c.Type == pgvalue.Numeric && c.Sized && (!x.isConverted(operand) || !x.expected(whole, 0).IsNumber()):
		return errNoScale // drivers write such casts for the values that they compare or store
	case c.Type == pgvalue.Text && x.originOf(operand)&fractional == fromNumeric:
		return errNoScale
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
	if !converted && c.Sized && c.Type == pgvalue.Text {
		x.wrap(whole, fill(toText, "substr(@, 1, "+strconv.Itoa(c.Size)+")"))
	}
	return nil
}

var errTooManyCasts = sqlstate.OverLimit.Errorf("the statement has more casts (::) than the limit allows: remove some")

// isConverted reports whether the operand of a cast gets its type before the statement runs.
func (x *translation) isConverted(operand span) bool {
	if n := x.parameterAt(operand); n > 0 {
		return x.bound[n].cast.Type != pgvalue.Unknown
	}
	return x.isValue(operand)
}

// convert makes the statement convert the operand of a cast while it runs.
func (x *translation) convert(operand, whole span, c pgvalue.Cast) error {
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
