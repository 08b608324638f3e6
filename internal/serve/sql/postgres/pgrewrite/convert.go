package pgrewrite

import (
	"fmt"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgvalue"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/sqlstate"
)

// The templates in this file convert the value @ while a statement runs. They call only SQLite's
// built-in functions, so that they mean the same on a router and on every node.

// The causes for which a template ends its statement.
const (
	badInteger = "not a valid integer"
	badNumber  = "not a valid number"
	badBoolean = "not a valid boolean"
	badBytes   = "not a valid bytea"
	badPlace   = "substr needs whole numbers that are not negative"
	tooWide    = "out of range for its type"
	overflow   = "the result is not a bigint"
	byZero     = "division by zero"
	undefined  = "the function has no result for its arguments"
	openEscape = "the pattern of a LIKE ends with its escape character"
	manyRows   = "a subquery that is used as a value has more than one row"

	timeAsNumber = "a time cannot be used as a number"
	notTimeText  = "not a time in the format of ISO 8601"
)

const skipThem = "Skip such values with CASE or nullif()."

var failures = map[string]sqlstate.Error{
	badInteger: {Code: sqlstate.BadText, Hint: skipThem},
	badNumber:  {Code: sqlstate.BadText, Hint: skipThem},
	badBoolean: {Code: sqlstate.BadText, Hint: skipThem},
	badBytes:   {Code: sqlstate.BadText, Hint: "For the bytes of the text, use CAST(… AS BLOB)."},
	badPlace:   {Code: sqlstate.BadData, Hint: "For the last three characters, write substr(name, max(length(name) - 2, 1))."},
	tooWide:    {Code: sqlstate.OutOfRange, Hint: "Cast it to bigint."},
	overflow:   {Code: sqlstate.OutOfRange, Hint: "Cast an operand to double precision."},
	byZero:     {Code: sqlstate.DivisionByZero, Hint: "To get NULL, write a / nullif(b, 0)."},
	undefined:  {Code: sqlstate.BadData, Hint: skipThem},
	openEscape: {Code: sqlstate.BadEscape, Hint: "To match that character, write it twice."},
	manyRows:   {Code: sqlstate.ManyRows, Hint: "Use an aggregate, or ORDER BY with LIMIT 1."},

	timeAsNumber: {Code: sqlstate.BadText, Hint: "Move a time with date(…, '+7 days') or datetime(). For seconds that you can subtract or compare, use unixepoch(…)."},
	notTimeText:  {Code: sqlstate.BadText, Hint: "If the column has Unix times, compare it with a bigint, or convert its seconds with datetime(…, 'unixepoch')."},
}

func failure(cause string) *sqlstate.Error {
	e := failures[cause]
	e.Message = cause
	return &e
}

// abort returns SQL that ends the statement. SQLite has RAISE only in triggers, but it quotes an
// invalid JSON path in its error.
func abort(cause string) string { return "json_extract(0, '" + cause + "')" }

// fail returns a template that ends the statement and shows the value, unless that is NULL.
func fail(cause string) string { return "json_extract(0, '" + cause + ": ' || substr(@, 1, 40))" }

// Failure returns the error with which a template ended a statement, given SQLite's message. It
// returns nil for any other message.
func Failure(message string) *sqlstate.Error {
	_, path, _ := strings.Cut(message, "bad JSON path: '")
	cause, value, hasValue := strings.Cut(strings.TrimSuffix(path, "'"), ": ")
	if failures[cause].Code == "" {
		return nil
	}
	e := failure(cause)
	if hasValue {
		e.Message += fmt.Sprintf(": %.40q", strings.ReplaceAll(value, "''", "'"))
	}
	return e
}

var (
	// In a comparison with a number, SQLite converts a text only if all of it is a number.
	checkInteger = "iif(CAST(@ AS INTEGER) IS @, @, " + fail(badInteger) + ")"
	checkNumber  = "iif(CAST(@ AS NUMERIC) IS @, @, " + fail(badNumber) + ")"

	// SQLite would take the first row of a subquery.
	oneRow = "(WITH subquery(v) AS @ SELECT iif(count(*) > 1, " + abort(manyRows) + ", v) FROM (SELECT v FROM subquery LIMIT 2))"

	toBoolean = "CASE WHEN lower(trim(@)) IN ('1','t','true','y','yes','on') THEN 1" +
		" WHEN lower(trim(@)) IN ('0','f','false','n','no','off') THEN 0 ELSE " + fail(badBoolean) + " END"
	toBytes = `iif(typeof(@) = 'text' AND instr(@, '\'), coalesce(iif(@ GLOB '\x*', unhex(substr(@, 3)), NULL), ` + fail(badBytes) + "), @)"
)

const (
	toText = "CAST(@ AS TEXT)"

	// A real number of the size 1.5 * 2^52 has no fraction, so the addition rounds ties to even.
	roundToEven = "@ + 6755399441055744.0 - 6755399441055744.0"

	shortestDigits = "printf(CASE @ WHEN printf('%.15g', @) + 0 THEN '%.15g' WHEN printf('%.16g', @) + 0 THEN '%.16g' ELSE '%!.17g' END, @)"
)

// conversion returns the template that prepares an operand for SQLite's CAST, or that converts it
// to a type which SQLite lacks. It returns an empty text if there is none.
func (x *translation) conversion(operand span, c pgvalue.Cast) string {
	from := x.valueType(operand)
	origin := x.originOf(operand)
	// A column may hold values of any type, whatever it declares.
	isNumber := from.IsNumber() && !x.isColumn(operand)
	switch c.Type {
	case pgvalue.Int8:
		if c.Limit == 0 || from == pgvalue.Bool {
			return toInteger(from, origin, isNumber)
		}
		inRange := fmt.Sprintf("abs(CAST(@ AS REAL) + 0.5) < %.0f", c.Limit)
		return "iif(" + inRange + ", " + toInteger(from, origin, isNumber) + ", " + fail(tooWide) + ")"
	case pgvalue.Float8, pgvalue.Numeric:
		if isNumber {
			return "@"
		}
		return checkNumber
	case pgvalue.Bool:
		if isNumber {
			return "(@ <> 0)"
		}
		return "iif(typeof(@) = 'integer', @ <> 0, " + toBoolean + ")"
	case pgvalue.Text:
		return printed(from)
	case pgvalue.Bytea:
		return toBytes
	}
	return ""
}

// toInteger rounds ties as PostgreSQL does: to even for double precision, away from zero for numeric.
func toInteger(from pgvalue.Type, origin origin, isNumber bool) string {
	other := checkInteger
	if isNumber {
		other = "@"
	}
	if isNumber && (from == pgvalue.Int8 || from == pgvalue.Bool) || from == pgvalue.Text {
		return other
	}
	round := "round(@)"
	if origin&fromFloat != 0 {
		round = roundToEven
	}
	return "CASE WHEN typeof(@) <> 'real' THEN " + other + " WHEN abs(@) < 2e15 THEN " + round +
		" WHEN abs(@) < 9.2e18 THEN round(@) ELSE " + fail(badInteger) + " END"
}

// printed returns the template that prints a value as PostgreSQL does.
func printed(from pgvalue.Type) string {
	switch from {
	case pgvalue.Text, pgvalue.Int8:
		return "@"
	case pgvalue.Bool:
		return "CASE @ WHEN 1 THEN 'true' WHEN 0 THEN 'false' ELSE @ END"
	}
	return "CASE typeof(@) WHEN 'real' THEN " + shortestDigits + ` WHEN 'blob' THEN '\x' || lower(hex(@)) ELSE @ END`
}

var errNoScale = sqlstate.NotSupported.Errorf("numbers have no fixed scale").
	WithHint("Write round(x, 2) for a number, or printf('%%.2f', x) for a text.")

// asText makes the statement print a value. The digits of a numeric would depend on its scale.
func (x *translation) asText(s span) error {
	if x.originOf(s)&fractional == fromNumeric {
		return errNoScale
	}
	if template := printed(x.valueType(s)); template != "@" {
		x.wrap(s, fill(template, "(@)"))
	}
	return nil
}

// requireText refuses an operand that SQLite would print in its own way.
func (y *typer) requireText(s span) error {
	if t := y.ownType(s); t != pgvalue.Unknown && t != pgvalue.Text && t != pgvalue.Int8 {
		return errMismatch(t, pgvalue.Text)
	}
	return nil
}
