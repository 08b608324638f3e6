package sqlvalue

import (
	"encoding/hex"
	"math"
	"regexp"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
)

// Field formats a value as a CSV field. NULL is empty. Text is quoted if
// [ParseField] would otherwise return something else; this includes the empty
// text.
func Field(v record.Value) string {
	if v == (record.Value{}) {
		return ""
	}
	text := Text(v)
	if v.Type == record.Text && needsQuotes(text) {
		return `"` + strings.ReplaceAll(text, `"`, `""`) + `"`
	}
	return text
}

func needsQuotes(text string) bool {
	return ParseField(text) != record.Of(text) || Shortened(text) || strings.TrimSpace(text) != text ||
		strings.ContainsAny(text, ",\"\r\n\ufeff")
}

// shortened matches how spreadsheets display, and then save, numbers of more
// than 11 digits.
var shortened = regexp.MustCompile(`^[+-]?[1-9]([.,]\d+)?E\+\d{2,}$`)

// Shortened reports whether an unquoted field looks like a number that a
// spreadsheet has shortened, for example an id. Its other digits are lost.
func Shortened(s string) bool { return strings.Contains(s, "E+") && shortened.MatchString(s) }

// ParseField parses an unquoted field of a column without a type.
func ParseField(s string) record.Value {
	switch s {
	case "", `\N`:
		return record.Value{}
	case "inf":
		return record.Value{Type: record.Real, Real: math.Inf(1)}
	case "-inf":
		return record.Value{Type: record.Real, Real: math.Inf(-1)}
	}
	if digits, ok := strings.CutPrefix(s, "x'"); ok && strings.HasSuffix(digits, "'") {
		if data, err := hex.DecodeString(digits[:len(digits)-1]); err == nil {
			return record.Value{Type: record.Blob, Data: string(data)}
		}
	}
	return ParsePlain(s)
}
