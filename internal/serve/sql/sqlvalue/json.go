package sqlvalue

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/jsonvalue"
)

// escapeSeparators escapes the two characters that end a line in JavaScript, as encoding/json does.
var escapeSeparators = strings.NewReplacer("\u2028", `\u2028`, "\u2029", `\u2029`)

// AppendJSON appends a value as commands print it. NULL is null, and an integer is a number with all
// its digits. A real number has a decimal point or an exponent; infinity is {"real":"inf"} or
// {"real":"-inf"}. Text is a string, or {"text":"hex"} if it is not UTF-8. A blob is {"blob":"hex"}.
func AppendJSON(b []byte, v record.Value) []byte {
	switch {
	case v.Type == record.Real && math.IsInf(v.Real, 0):
		return fmt.Appendf(b, `{"real":"%s"}`, realText(v.Real))
	case v.Type == record.Real:
		return append(b, realText(v.Real)...)
	case v.Type == record.Blob:
		return appendHex(b, "blob", v.Data)
	}
	return append(b, escapeSeparators.Replace(string(AppendAPI(nil, v)))...)
}

// appendHex appends bytes as {"KIND":"hex"}.
func appendHex(b []byte, kind, data string) []byte { return fmt.Appendf(b, `{"%s":"%x"}`, kind, data) }

// MarshalJSON implements [json.Marshaler].
func (r Row) MarshalJSON() ([]byte, error) { return jsonvalue.AppendList(nil, r, AppendJSON), nil }

// ParseJSON parses what [AppendJSON] writes. In addition, true and false become 1 and 0, and other
// objects and lists become text with their JSON. An integer beyond 64 bits is an error.
func ParseJSON(raw json.RawMessage) (record.Value, error) {
	text := strings.TrimSpace(string(raw))
	switch {
	case text == "":
		return record.Value{}, errors.New("the value is missing")
	case text[0] == '"':
		return parseQuoted(text)
	case text[0] == '{':
		if v, err := parseTagged(text); err == nil {
			return v, nil
		}
		return record.Of(text), nil
	case text[0] == '[':
		return record.Of(text), nil
	}
	v, err := jsonvalue.Parse(json.RawMessage(text))
	switch {
	case isInteger(raw) && v.Type != record.Integer:
		return record.Value{}, fmt.Errorf("%.40s does not fit in a 64-bit integer: write it as a string, or with an exponent", text)
	case err != nil:
		return record.Value{}, fmt.Errorf("%.40s is not a number", text)
	}
	return v, nil
}

// isInteger reports whether valid JSON is a number without a fraction or an exponent.
func isInteger(raw json.RawMessage) bool {
	return len(bytes.Trim(raw, "-0123456789 \t\r\n")) == 0
}

// parseQuoted parses a JSON string, and refuses one that encoding/json would change.
func parseQuoted(s string) (record.Value, error) {
	var text string
	err := json.Unmarshal([]byte(s), &text)
	if err == nil {
		err = jsonvalue.CheckUnicode([]byte(s))
	}
	if err != nil {
		return record.Value{}, fmt.Errorf("argument %s: %w; write text that begins with a quote as a JSON string: '%s'",
			s, err, AppendJSON(nil, record.Of(s)))
	}
	return record.Of(text), nil
}

// parseTagged parses {"blob":"hex"}, {"text":"hex"} or {"real":"inf"}.
func parseTagged(s string) (record.Value, error) {
	var tagged map[string]string
	if err := json.Unmarshal([]byte(s), &tagged); err != nil || len(tagged) != 1 {
		return record.Value{}, fmt.Errorf(`argument %s: want {"blob":"hex"}, {"text":"hex"} or {"real":"inf"}`, s)
	}
	for kind, text := range tagged {
		if kind != "real" && kind != "text" && kind != "blob" {
			return record.Value{}, fmt.Errorf("argument %s: unknown value type: want blob, text or real", s)
		}
		if kind == "real" {
			f, err := strconv.ParseFloat(text, 64)
			if err != nil || math.IsNaN(f) {
				return record.Value{}, fmt.Errorf("argument %s: not a valid real number", s)
			}
			return record.Value{Type: record.Real, Real: f}, nil
		}
		data, err := hex.DecodeString(text)
		if err != nil {
			return record.Value{}, fmt.Errorf("argument %s: %w", s, err)
		}
		if kind == "text" {
			return record.Value{Type: record.Text, Data: string(data)}, nil
		}
		return record.Value{Type: record.Blob, Data: string(data)}, nil
	}
	return record.Value{}, nil
}
