package pgvalue

import (
	"regexp"
	"strings"
)

// arrayPart matches a quoted element, an escaped character, or punctuation with the space around it.
var arrayPart = regexp.MustCompile(`(?s)("(?:[^"\\]|\\.)*"|\\.)|\s*([{},])\s*`)

// trimElements removes the space around the elements of an array's text. PostgreSQL ignores it, but
// the library would read {a, b} as "a" and " b".
func trimElements(array string) string {
	if !strings.ContainsAny(array, " \t\n\f\r") {
		return array
	}
	return arrayPart.ReplaceAllString(array, "$1$2")
}
