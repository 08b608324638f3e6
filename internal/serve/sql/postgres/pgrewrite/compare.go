package pgrewrite

import (
	"cmp"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgvalue"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/sqlstate"
)

// compare refuses a comparison whose operands have different kinds of types. In SQLite every number
// is less than every text, so a comparison of the two would hold for all rows, or for none.
func (x *translation) compare(c comparison) error {
	if c.assigns {
		return x.assign(c.rights[0], x.columnAt(c.left))
	}
	for _, right := range c.rights {
		if err := cmp.Or(x.compareSide(c, c.left, right), x.compareSide(c, right, c.left)); err != nil {
			return err
		}
	}
	return x.compareTimes(c)
}

// compareSide checks one operand of a comparison against another.
func (x *translation) compareSide(c comparison, s, other span) error {
	t := x.ownType(s)
	function, _ := x.call(s)
	switch {
	case c.array && s != c.left:
		return nil
	case x.originOf(s)&fromJSON != 0:
		return errJSONAsText
	case c.array:
		return checkKinds(t, cmp.Or(x.castOf(span{other.from, other.from + 1}).Type, x.ownType(other)).Element().Plain())
	case x.ownType(other).IsNumber() && (x.computesTime(s) || t.IsTime() && x.givesText(s)):
		return pgvalue.ErrTimeForInteger
	case function == "json_extract" && len(x.edits[s.from].wrappers) == 0 && x.places[s] == pgvalue.Unknown && x.adapts(other) && !c.ordered:
		x.wrap(s, toText) // so that 80 equals '80'
	case x.columnAt(s).Format == pgvalue.UUID:
		return x.requireFormat(other, pgvalue.UUID)
	}
	return checkKinds(t, x.ownType(other))
}

// checkKinds refuses to mix numbers, text and bytes.
func checkKinds(t, other pgvalue.Type) error {
	isString := t == pgvalue.Text || t == pgvalue.Bytea
	if isString && other.IsNumber() || t == pgvalue.Text && other == pgvalue.Bytea {
		return errMismatch(t, other)
	}
	return nil
}

func errMismatch(got, want pgvalue.Type) error {
	return sqlstate.TypeMismatch.Errorf("got %v where %v is expected", got, want).
		WithHint("Add a cast, such as (doc->>'port')::bigint or n::text.")
}

// assign gives a value the type of the column that stores it, or refuses it.
func (x *translation) assign(value span, column pgvalue.Column) error {
	switch t := x.ownType(value); {
	case column.Format != pgvalue.Unknown:
		return x.requireFormat(value, column.Format)
	case column.Type.IsNumber() && (x.computesTime(value) || t.IsTime() && x.givesText(value)):
		return pgvalue.ErrTimeForInteger
	case column.Type == pgvalue.Int8 && x.originOf(value)&fractional != 0:
		x.wrap(value, fill(toInteger(t, x.originOf(value), false), "(@)"))
	case column.Type == pgvalue.Text && t != pgvalue.Unknown:
		return x.asText(value)
	default:
		return checkKinds(t, column.Type)
	}
	return nil
}

// assignInserted calls assign for each value of an INSERT.
func (x *translation) assignInserted() error {
	rows := [][]span{x.insertedItems}
	for i := range x.ts {
		if x.isInsertedRow(i) {
			rows = append(rows, x.split(x.inside(i), ","))
		}
	}
	for _, row := range rows {
		for i, value := range row[:min(len(row), len(x.inserted))] {
			if err := x.assign(value, x.inserted[i]); err != nil {
				return err
			}
		}
	}
	return nil
}

// requireFormat refuses a string or parameter that is not valid JSON, a UUID or a time.
func (x *translation) requireFormat(s span, format pgvalue.Type) error {
	if n := x.parameterAt(s); n > 0 {
		x.formats[n] = format
	} else if x.isValue(s) && isText(x.at(s.from)) {
		return checkFormat(record.Of(x.at(s.from).Ident()), format)
	}
	return nil
}

// checkFormat lets numbers pass, because a column of times may hold Unix times.
func checkFormat(v record.Value, format pgvalue.Type) (err error) {
	if v.Type == record.Text {
		_, err = pgvalue.Cast{Type: format}.Apply(v, pgvalue.Text)
	}
	return err
}

// checkSubqueries refuses a subquery after SET or RETURNING if the statement reads the table that it
// writes. In SQLite, it would see the rows that the statement has already changed.
func (t *tree) checkSubqueries() error {
	table := t.target()
	var rereads, computes bool
	for i := 0; table >= 0 && i < len(t.ts); i++ {
		rereads = rereads || i != table && t.name(i) == t.name(table) && !t.is(i+1, ".") && t.is(i-1, "FROM", "JOIN", ",", ".", "(", "IN")
		if t.is(i, "SELECT") && t.parent[i] >= 0 {
			outer := i
			for t.parent[outer] >= 0 {
				outer = t.parent[outer]
			}
			computes = computes || t.is(t.clause[outer], "SET", "RETURNING")
		}
	}
	if rereads && computes {
		return sqlstate.NotSupported.Errorf("a subquery after SET or RETURNING cannot read the table that the statement changes").
			WithHint("Write UPDATE t SET n = s.n FROM (SELECT …) AS s WHERE ….")
	}
	return nil
}
