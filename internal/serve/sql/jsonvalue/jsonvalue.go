// Package jsonvalue converts SQLite values to JSON and back, in the format that
// Corrosion's clients expect.
package jsonvalue

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
)

// Append appends a value as JSON. Integers keep all digits, reals always look
// like reals (2.0, 1e300), infinity becomes null, and a blob becomes an array
// of its bytes.
func Append(b []byte, v record.Value) []byte {
	switch v.Type {
	case record.Integer:
		return strconv.AppendInt(b, v.Int, 10)
	case record.Real:
		return AppendReal(b, v.Real)
	case record.Text:
		return AppendText(b, v.Data)
	case record.Blob:
		b = append(b, '[')
		for i := range len(v.Data) {
			if i > 0 {
				b = append(b, ',')
			}
			b = strconv.AppendUint(b, uint64(v.Data[i]), 10)
		}
		return append(b, ']')
	}
	return append(b, "null"...)
}

// AppendReal appends a real number with a decimal point or an exponent. Like
// Corrosion, it uses an exponent below 1e-5 and from 1e16 on.
func AppendReal(b []byte, f float64) []byte {
	if math.IsInf(f, 0) || math.IsNaN(f) {
		return append(b, "null"...)
	}
	from, abs := len(b), math.Abs(f)
	if abs == 0 || abs >= 1e-5 && abs < 1e16 {
		b = strconv.AppendFloat(b, f, 'f', -1, 64)
		if !bytes.Contains(b[from:], []byte(".")) {
			b = append(b, ".0"...)
		}
		return b
	}
	b = strconv.AppendFloat(b, f, 'e', -1, 64)
	// Go writes e+05 and e-07, Corrosion e5 and e-7.
	digits := from + bytes.IndexByte(b[from:], 'e') + 2
	exponent := bytes.TrimLeft(b[digits:], "0")
	if b[digits-1] == '+' {
		digits--
	}
	return append(b[:digits], exponent...)
}

// AppendText appends a JSON string. Bytes that are not UTF-8 become U+FFFD,
// because JSON cannot represent them.
func AppendText(b []byte, s string) []byte {
	b, _ = jsontext.AppendQuote(b, s) // the error only reports those bytes
	return b
}

var errSurrogate = errors.New("unpaired UTF-16 surrogate in a string")

// CheckUnicode returns an error if valid JSON contains bytes that are not UTF-8, or
// half of a surrogate pair. Package encoding/json silently replaces these by
// another character.
func CheckUnicode(raw []byte) error {
	if !utf8.Valid(raw) {
		return errors.New("invalid unicode code point: it is not UTF-8")
	}
	// With UTF-8, only such a half can make jsontext refuse what json accepts.
	if bytes.Contains(raw, []byte(`\u`)) && !jsontext.Value(raw).IsValid(jsontext.AllowDuplicateNames(true)) && json.Valid(raw) {
		return errSurrogate
	}
	return nil
}

// AppendRow appends a row as a JSON list.
func AppendRow(b []byte, vs []record.Value) []byte { return AppendList(b, vs, Append) }

// AppendList appends values as a JSON list, each in the form of appendValue.
func AppendList[T any](b []byte, vs []T, appendValue func([]byte, T) []byte) []byte {
	b = append(b, '[')
	for i, v := range vs {
		if i > 0 {
			b = append(b, ',')
		}
		b = appendValue(b, v)
	}
	return append(b, ']')
}

// Parse parses a parameter, which is valid JSON. A list of integers from 0 to 255, also an empty
// one, is a blob. Any other list, and any object, becomes text with its JSON.
// An integer beyond 64 bits becomes a real.
func Parse(raw json.RawMessage) (record.Value, error) {
	switch c := raw[0]; c {
	case 'n':
		return record.Value{}, nil
	case 't':
		return record.Of(true), nil
	case 'f':
		return record.Of(false), nil
	case '"':
		s, err := Text(raw)
		return record.Value{Type: record.Text, Data: s}, err
	case '[':
		if b, ok := parseBytes(raw); ok {
			return record.Value{Type: record.Blob, Data: b}, nil
		}
		return record.Of(string(raw)), nil
	case '{':
		return record.Of(string(raw)), nil
	}
	return parseNumber(string(raw))
}

func parseNumber(s string) (record.Value, error) {
	if !strings.ContainsAny(s, ".eE") {
		if n, err := strconv.ParseInt(s, 10, 64); err == nil {
			return record.Int(n), nil
		}
	}
	f, err := strconv.ParseFloat(s, 64)
	if err != nil {
		return record.Value{}, fmt.Errorf("number %s is out of range", s)
	}
	return record.Of(f), nil
}

// parseBytes parses a list such as [0, 255] from valid JSON. It allocates only
// the result, because a body may hold millions of numbers.
func parseBytes(raw json.RawMessage) (string, bool) {
	var out []byte
	number, digits := 0, 0
	for _, c := range bytes.TrimSpace(raw)[1:] {
		switch {
		case c >= '0' && c <= '9':
			if number, digits = number*10+int(c-'0'), digits+1; digits > 3 || number > math.MaxUint8 {
				return "", false
			}
		case c == ',' || c == ']':
			if digits > 0 {
				out = append(out, byte(number))
			}
			number, digits = 0, 0
		case c != ' ' && c != '\t' && c != '\n' && c != '\r':
			return "", false
		}
	}
	return string(out), true
}
