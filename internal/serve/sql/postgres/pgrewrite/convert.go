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
	badTime    = "the compared times have different formats"

	timeAsNumber = "a time cannot be used as a number"
	jsonAsNumber = "a JSON list or object cannot be used as a number"
	notTimeText  = "not a time in the format of ISO 8601"
)

var remedies = map[string]string{
	badInteger: "Skip such values with CASE or nullif(). SQLite's CAST(… AS INTEGER) accepts any value.",
	badNumber:  "Skip such values with CASE or nullif(). SQLite's CAST(… AS REAL) accepts any value.",
	badBoolean: "Skip such values with CASE or nullif().",
	badBytes:   "For the bytes of the text, use CAST(… AS BLOB).",
	badTime:    "Put datetime() around both sides. If the column has Unix times, compare it with a number.",

	timeAsNumber: "Move a time with date(…, '+7 days') or datetime(). For seconds that you can subtract or compare, use unixepoch(…).",
	jsonAsNumber: "To remove an element, use json_remove(…, '$[0]').",
	notTimeText:  "If the column has Unix times, use it as a number, or convert its seconds with datetime(…, 'unixepoch').",
}

// fail returns a template that ends the statement. SQLite has RAISE only in triggers, but it quotes
// an invalid JSON path in its error.
func fail(cause string) string { return "json_extract(0, '" + cause + ": ' || substr(@, 1, 40))" }

// Failure returns the error with which a conversion ended a statement, given SQLite's message. It
// returns nil for any other message.
func Failure(message string) *sqlstate.Error {
	_, path, _ := strings.Cut(message, "bad JSON path: '")
	cause, value, _ := strings.Cut(path, ": ")
	if remedies[cause] == "" {
		return nil
	}
	value = strings.ReplaceAll(strings.TrimSuffix(value, "'"), "''", "'")
	return sqlstate.BadText.Errorf("%s: %.40q", cause, value).WithHint("%s", remedies[cause])
}

var (
	// In a comparison with a number, SQLite converts a text only if all of it is a number.
	checkInteger = "iif(CAST(@ AS INTEGER) IS @, @, " + fail(badInteger) + ")"
	checkNumber  = "iif(CAST(@ AS NUMERIC) IS @, @, " + fail(badNumber) + ")"
	toNumber     = "CAST(" + checkNumber + " AS NUMERIC)"

	toBoolean = "CASE WHEN lower(trim(@)) IN ('1','t','true','y','yes','on') THEN 1" +
		" WHEN lower(trim(@)) IN ('0','f','false','n','no','off') THEN 0 ELSE " + fail(badBoolean) + " END"
	toBytes = `iif(typeof(@) = 'text' AND instr(@, '\'), coalesce(iif(@ GLOB '\x*', unhex(substr(@, 3)), NULL), ` + fail(badBytes) + "), @)"
)

const (
	toText = "CAST(@ AS TEXT)"

	// A real number of the size 1.5 * 2^52 has no fraction, so the addition rounds ties to even.
	roundToEven = "@ + 6755399441055744.0 - 6755399441055744.0"

	// Fifteen digits hide the error of binary arithmetic, which PostgreSQL's numeric does not have.
	decimalDigits  = "printf('%.15g', @)"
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
		return toInteger(from, origin, isNumber)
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
		return printed(from, origin)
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
	if isNumber && (from == pgvalue.Int8 || from == pgvalue.Bool) || from == pgvalue.Text || origin&fromJSON != 0 {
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
func printed(from pgvalue.Type, origin origin) string {
	digits := shortestDigits
	switch {
	case from == pgvalue.Text, from == pgvalue.Int8, origin&fromJSON != 0:
		return "@"
	case from == pgvalue.Bool:
		return "CASE @ WHEN 1 THEN 'true' WHEN 0 THEN 'false' ELSE @ END"
	case origin == fromNumeric:
		digits = decimalDigits
	}
	return "CASE typeof(@) WHEN 'real' THEN " + digits + ` WHEN 'blob' THEN '\x' || lower(hex(@)) ELSE @ END`
}

// resize returns the template that applies the size of varchar(3) or numeric(5, 2) to a converted value.
func resize(c pgvalue.Cast) string {
	switch {
	case c.Sized && c.Type == pgvalue.Text:
		return fill(toText, fmt.Sprintf("substr(@, 1, %d)", c.Size))
	case c.Sized && c.Type == pgvalue.Numeric:
		scaled := fmt.Sprintf("@ * 1e%d", c.Size)
		return fmt.Sprintf("CAST(iif(abs(%s) < 1e15, round(%s) / 1e%d, @) AS NUMERIC)", scaled, fill(decimalDigits, scaled), c.Size)
	}
	return "@"
}
