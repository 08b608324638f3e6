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

// computesTime reports whether s is a call of SQLite's that gives a time as text.
func (t *tree) computesTime(s span) bool {
	function, _ := t.call(s)
	return function == "date" || function == "datetime"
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
			if isTime(s) {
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
	x.narrowTimes(c)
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

// narrowTimes puts a range of days before the comparison of a column with a time. The range compares
// text, so an index serves it. It is wide enough for any zone, and includes the numbers, which fail.
func (x *translation) narrowTimes(c comparison) {
	low := c.rights[0]
	high := c.rights[len(c.rights)-1]
	whole := span{c.left.from, high.to}
	operator := c.left.to
	if !x.isColumn(c.left) || !x.givesText(low) || !x.givesText(high) || c.array || !x.filters(whole) || x.parent[whole.from] != x.parent[high.from] {
		return
	}
	x.wrapWith(whole, func(sql string) string {
		column := x.renderName(c.left)
		if x.is(operator, "=", "<", "<=", "BETWEEN") {
			sql = column + " < coalesce(date(substr(" + x.render(high) + ", 1, 10), '+3 days'), x'') AND " + sql
		}
		if x.is(operator, "=", ">", ">=", "BETWEEN") {
			sql = "(" + column + " < '' OR " + column + " >= coalesce(date(substr(" + x.render(low) + ", 1, 10), '-2 days'), '')) AND " + sql
		}
		return "(" + sql + ")"
	})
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
