// Package jsoncolumn keeps the JSON objects in the built-in tables readable for SQLite, whose JSON
// functions fail a whole query on one value that they cannot read.
//
// A row stores {} for a missing object, which is empty text everywhere else: see [Encode] and [Decode].
// [Check] refuses objects that are nested too deeply. Stored rows may have both empty text and such
// objects, so the view and merged queries read each value through [Select].
package jsoncolumn

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
)

// MaxDepth is how deeply objects and lists may be nested. It is SQLite's JSON_MAX_DEPTH.
const MaxDepth = 1000

// Encode returns the text that a row stores for an object.
func Encode(object string) string { return cmp.Or(object, "{}") }

// Decode returns the object that stored text stands for. It is empty if the object is missing.
func Decode(stored string) string {
	if stored == "{}" {
		return ""
	}
	return stored
}

// Check returns an error unless text is empty, or a JSON object that SQLite reads. The error calls it what.
func Check(what, text string) error {
	if text == "" {
		return nil
	}
	if !json.Valid([]byte(text)) || !strings.HasPrefix(strings.TrimLeft(text, " \t\r\n"), "{") {
		return fmt.Errorf("%s is not a JSON object", what)
	}
	if n := depth(text); n > MaxDepth {
		return fmt.Errorf("%s is nested %d levels deep, over the limit of %d", what, n, MaxDepth)
	}
	return nil
}

// depth returns the deepest nesting in valid JSON.
func depth(text string) (deepest int) {
	open := 0
	quoted := false
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '\\':
			i++
		case c == '"':
			quoted = !quoted
		case quoted:
		case c == '{' || c == '[':
			open++
			deepest = max(deepest, open)
		case c == '}' || c == ']':
			open--
		}
	}
	return deepest
}

// Is reports whether a column of a built-in table or view holds a JSON object. The lists, such as
// addresses, need no care: only a node encodes them, and never as empty text.
func Is(table, column string) bool {
	switch table {
	case "fleet_machines", "fleet_current":
		return column == "metadata" || column == "resources"
	case "fleet_workers":
		return column == "capacity"
	}
	return false
}

// Select returns an SQL expression for the object in a column, which is given as SQL. It is {} in
// place of empty text, and of an object that is nested too deeply. Every release has checked the syntax,
// and each level takes two bytes, so only long text is parsed. The cast keeps the column's type.
func Select(column string) string {
	isShort := fmt.Sprintf(`length(CAST(%s AS BLOB)) BETWEEN 1 AND %d`, column, 2*MaxDepth) // bytes need no counting
	return fmt.Sprintf(`CAST(CASE WHEN %s OR json_valid(%[2]s) THEN %[2]s ELSE '{}' END AS TEXT)`, isShort, column)
}
