// Package jsoncolumn keeps the JSON objects in the built-in tables readable for SQLite, whose JSON
// functions fail a whole query on one value that they cannot read.
//
// A row stores empty text for a missing object, because nodes of every release must agree on its bytes.
// Earlier releases also accepted objects that are nested too deeply. So [Check] refuses new objects
// that SQLite cannot read, and queries get each stored value through [Select].
package jsoncolumn

import (
	"encoding/json"
	"fmt"
	"strings"
)

// MaxDepth is how deeply objects and lists may be nested. It is SQLite's JSON_MAX_DEPTH.
const MaxDepth = 1000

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
// place of text that SQLite cannot read. The cast keeps the column's type.
func Select(column string) string {
	return fmt.Sprintf(`CAST(iif(json_valid(%[1]s), %[1]s, '{}') AS TEXT)`, column)
}
