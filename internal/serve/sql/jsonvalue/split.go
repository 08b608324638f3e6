package jsonvalue

import (
	"bytes"
	"encoding/json"
	"unicode/utf8"
)

// Split appends the elements of a list to out, without the spaces around them. They share the
// memory of raw. It returns false if raw is no list.
//
// Raw must be valid JSON. Package encoding/json would check that again for each level of a
// request, and copy each element.
func Split(out []json.RawMessage, raw json.RawMessage) ([]json.RawMessage, bool) {
	if raw = bytes.TrimSpace(raw); len(raw) == 0 || raw[0] != '[' {
		return out, false
	}
	depth, from := 0, 1
	for i := 1; i < len(raw); i++ {
		switch c := raw[i]; {
		case c == '"':
			i = endOfString(raw, i)
		case c == '[' || c == '{':
			depth++
		case depth > 0 && (c == ']' || c == '}'):
			depth--
		case depth == 0 && (c == ',' || c == ']'):
			if element := bytes.TrimSpace(raw[from:i]); len(element) > 0 {
				out = append(out, element)
			}
			from = i + 1
		}
	}
	return out, true
}

// endOfString returns the index of the quote that ends the string which begins at i.
func endOfString(raw []byte, i int) int {
	for i++; i < len(raw) && raw[i] != '"'; i++ {
		if raw[i] == '\\' {
			i++
		}
	}
	return i
}

// Text returns the text of a string of valid JSON.
func Text(raw json.RawMessage) (string, error) {
	if n := len(raw); n >= 2 && raw[0] == '"' && bytes.IndexByte(raw, '\\') < 0 && utf8.Valid(raw) {
		return string(raw[1 : n-1]), nil
	}
	var s string
	err := json.Unmarshal(raw, &s)
	return s, err
}
