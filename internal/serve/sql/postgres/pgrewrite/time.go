package pgrewrite

import (
	"slices"

	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgvalue"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/sqlstate"
)

// SQLite has no type for times. A column that declares one may hold text in several formats, or
// numbers of an unknown unit, so these templates look at each value.
const (
	isTimeText = "@ GLOB '[0-9][0-9][0-9][0-9]-[0-9][0-9]-[0-9][0-9]*'"

	// SQLite reads the zone +02:00, but neither +02 nor +0200. It also drops microseconds.
	wholeSeconds = "coalesce(datetime(@), datetime(@ || ':00'), datetime(substr(@, 1, length(@) - 2) || ':' || substr(@, -2)))"
	fraction     = "iif(substr(@, 20, 1) = '.', CAST(substr(@, 20) AS REAL), 0.0)"
)

var (
	checkNoTime = "iif(" + isTimeText + ", " + fail(timeAsNumber) + ", @)"
	toEpoch     = "coalesce(iif(" + isTimeText + ", unixepoch(" + wholeSeconds + ") + " + fraction + ", NULL), " + fail(notTimeText) + ")"
)

// toTimestamp returns the template that gives a time the format of a timestamp parameter, which sorts
// correctly as text. Numbers get the given template, and other text stays.
func toTimestamp(number string) string {
	return "CASE WHEN @ GLOB '????-??-?? ??:??:??' THEN @ WHEN " + isTimeText +
		" THEN coalesce(" + wholeSeconds + " || rtrim(substr(printf('%.9f', " + fraction + "), 2, 7), '.0'), @)" +
		" WHEN typeof(@) = 'text' THEN @ ELSE " + number + " END"
}

// checkArithmetic makes the operator at i fail for a time, which SQLite would read as its year, and
// for a JSON list or object, which it would read as 0.
func (x *translation) checkArithmetic(i int) {
	left := x.chainBefore(i, "->", "->>", "||")
	if left.from == i { // a sign, or the star of SELECT *
		return
	}
	for _, s := range []span{left, x.chainAfter(i, "->", "->>", "||")} {
		function, _ := x.call(s)
		switch t := x.valueType(s); {
		case x.originOf(s)&wholeJSON != 0:
			x.wrap(s, checkNoContainer)
		case t.IsTime(), t == pgvalue.Text && x.isColumn(s), function == "date", function == "datetime":
			x.wrap(s, checkNoTime)
		}
	}
}

// extract translates the extract(epoch FROM …) that starts at i.
func (x *translation) extract(i int) error {
	if !x.is(i+2, "epoch") {
		return sqlstate.NotSupported.Errorf("extract supports only epoch").WithHint("Use strftime(), such as strftime('%%H', …)::integer for the hour.")
	}
	end := x.match[i+1]
	x.addWrapper(i, wrapper{to: end + 1, rewrite: func(string) string { return fill(toEpoch, "("+x.render(span{i + 4, end})+")") }})
	return nil
}

// compareTimes makes a comparison of times independent of their formats.
func (x *translation) compareTimes(c comparison) error {
	operands := c.operands()
	has := func(test func(span) bool) bool { return slices.ContainsFunc(operands, test) }
	isTime := func(s span) bool { return x.valueType(s).IsTime() }
	isNumber := func(s span) bool { return x.valueType(s).IsNumber() }
	isUnclear := func(s span) bool { return s.from >= s.to || x.is(s.to-1, "*") }
	wantsText := func(s span) bool { return x.lastCast(s) == pgvalue.Text }
	switch {
	case !has(isTime), has(isUnclear), has(wantsText), x.joinsEqualTypes(c):
		return nil
	case has(isNumber):
		for _, s := range operands {
			if c.ordered && isTime(s) {
				x.wrap(s, checkNoTime)
			}
		}
		return nil
	}
	for _, s := range operands {
		switch err := x.checkString(s, pgvalue.Timestamp); {
		case err == nil, c.array:
		case x.at(s.from).Text == "''", x.checkString(s, pgvalue.Numeric) == nil: // the column may hold these
			return nil
		default:
			return err
		}
	}
	template := toTimestamp("@")
	if has(x.givesText) {
		template = toTimestamp(fail(notTimeText))
	}
	for _, s := range operands {
		switch {
		case c.array && s != c.left:
			x.wrap(s, "(SELECT json_group_array("+fill(template, "value")+") FROM json_each(@))")
		case x.isGroup(s, "(") && x.beginsSelect(s.from+1):
			x.wrap(s, "(WITH compared_times(t) AS @ SELECT "+fill(template, "t")+" FROM compared_times)")
		default:
			x.wrap(s, template)
		}
	}
	return nil
}

// joinsEqualTypes reports whether c tests two columns of one type for equality. With a conversion,
// such a join would compare every pair of rows.
func (y *typer) joinsEqualTypes(c comparison) bool {
	right := c.rights[0]
	return y.is(c.left.to, "=") && y.isColumn(c.left) && y.isColumn(right) &&
		y.valueType(c.left) == y.valueType(right) && !slices.ContainsFunc(c.operands(), y.givesText)
}

// givesText reports whether an operand that is compared with a time cannot be a Unix time.
func (y *typer) givesText(s span) bool {
	return y.adapts(s) || y.valueType(s) == pgvalue.Text || y.lastCast(s).IsTime() || y.is(s.from, "CURRENT_DATE", "CURRENT_TIMESTAMP")
}
