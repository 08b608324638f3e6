package cell

import (
	"encoding/hex"
	"math"
	"regexp"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
)

// Field formats the value as a CSV field. NULL is empty. Text is quoted if
// [FromField] would otherwise return something else; this includes the empty
// text.
func (v Value) Field() string {
	if v == (Value{}) {
		return ""
	}
	text := v.Text()
	if v.Type == record.Text && (FromField(text) != v || Shortened(text) || strings.TrimSpace(text) != text || strings.ContainsAny(text, ",\"\r\n\ufeff")) {
		return `"` + strings.ReplaceAll(text, `"`, `""`) + `"`
	}
	return text
}

// shortened matches how spreadsheets display, and then save, numbers of more
// than 11 digits.
var shortened = regexp.MustCompile(`^[+-]?[1-9]([.,]\d+)?E\+\d{2,}$`)

// Shortened reports whether an unquoted field looks like a number that a
// spreadsheet has shortened, for example an id. Its other digits are lost.
func Shortened(s string) bool { return strings.Contains(s, "E+") && shortened.MatchString(s) }

// FromField parses an unquoted field of a column without a type.
func FromField(s string) Value {
	switch s {
	case "", `\N`:
		return Value{}
	case "inf":
		return Value{Type: record.Real, Real: math.Inf(1)}
	case "-inf":
		return Value{Type: record.Real, Real: math.Inf(-1)}
	}
	if digits, ok := strings.CutPrefix(s, "x'"); ok && strings.HasSuffix(digits, "'") {
		if data, err := hex.DecodeString(digits[:len(digits)-1]); err == nil {
			return Value{Type: record.Blob, Data: string(data)}
		}
	}
	return ParsePlain(s)
}
