package sqlvalue

import (
	"math"
	"strconv"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
)

// Text returns a value for a table. A real number never looks like an integer.
func Text(v record.Value) string {
	switch v.Type {
	case record.Integer:
		return strconv.FormatInt(v.Int, 10)
	case record.Real:
		return realText(v.Real)
	case record.Text:
		return v.Data
	}
	return schema.Literal(v)
}

// Texts returns the [Text] of each value.
func (r Row) Texts() []string {
	out := make([]string, len(r))
	for i, v := range r {
		out[i] = Text(v)
	}
	return out
}

func realText(f float64) string {
	switch {
	case math.IsInf(f, 1):
		return "inf"
	case math.IsInf(f, -1):
		return "-inf"
	}
	return schema.Literal(record.Value{Type: record.Real, Real: f})
}

// ParseArguments parses the arguments of a statement. Each is null, a quoted text or a tagged value
// as in [AppendJSON], a number, or else plain text.
func ParseArguments(args []string) (Row, error) {
	row := make(Row, len(args))
	for i, arg := range args {
		v, err := parseArgument(arg)
		if err != nil {
			return nil, err
		}
		row[i] = v
	}
	return row, nil
}

func parseArgument(s string) (record.Value, error) {
	switch {
	case s == "null":
		return record.Value{}, nil
	case strings.HasPrefix(s, `{"blob":`), strings.HasPrefix(s, `{"text":`), strings.HasPrefix(s, `{"real":`):
		return parseTagged(s)
	case strings.HasPrefix(s, `"`):
		return parseQuoted(s)
	}
	return ParsePlain(s), nil
}

// ParsePlain returns a number only if [Text] would print that number as s, and text otherwise:
// 3.20 and 5104e17 may be a version and a commit.
func ParsePlain(s string) record.Value {
	v := record.Of(s)
	if i, err := strconv.ParseInt(s, 10, 64); err == nil {
		v = record.Int(i)
	} else if f, err := strconv.ParseFloat(s, 64); err == nil && strings.ContainsAny(s, "0123456789") {
		v = record.Of(f)
	}
	if Text(v) != s {
		return record.Of(s)
	}
	return v
}
