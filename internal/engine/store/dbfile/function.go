package dbfile

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile/native"
)

// addedFunctions are SQL functions that Corrosion has and the driver lacks. The schema must not
// depend on them: other programs that open the file could not compute them.
var addedFunctions = map[string]any{"corro_json_contains": jsonContains, "soundex": soundex}

// addFunctions gives a new connection its Handle, and the functions that the driver lacks.
func (c *Conn) addFunctions() error {
	s, err := c.Kept(handleSQL)
	if err != nil {
		return err
	}
	c.Handle = s.Native
	err = errors.Join(native.AddFunctions(c.Handle), native.SeparateText(c.Handle))
	for name, f := range addedFunctions {
		err = errors.Join(err, c.Driver.RegisterFunc(name, f, true))
	}
	return err
}

// maxContains limits each argument of jsonContains, in bytes, because a call cannot be interrupted.
const maxContains = 1 << 20

// jsonContains reports whether the JSON object whole has every member of part. Members that are
// objects are compared in the same way; all other values must be equal. NULL gives NULL.
func jsonContains(part, whole any) (any, error) {
	var values [2]any
	for i, arg := range []any{part, whole} {
		if b, ok := arg.([]byte); arg == nil || ok && b == nil {
			return nil, nil
		}
		var err error
		if values[i], err = decodeJSON(arg); err != nil {
			return nil, fmt.Errorf("corro_json_contains: argument %d %w", i+1, err)
		}
	}
	return contains(values[0], values[1]), nil
}

func decodeJSON(arg any) (value any, err error) {
	text, ok := arg.(string)
	if !ok {
		return nil, errors.New("is not text: convert it with json()")
	}
	if len(text) > maxContains {
		return nil, fmt.Errorf("has %d bytes, over the limit of %d", len(text), maxContains)
	}
	d := json.NewDecoder(strings.NewReader(text))
	d.UseNumber()
	if err := d.Decode(&value); err == nil {
		if _, err := d.Token(); err == io.EOF {
			return value, nil
		}
	}
	return nil, errors.New("is not JSON: skip such rows with CASE WHEN json_valid(…)")
}

func contains(part, whole any) bool {
	p, isObject := part.(map[string]any)
	w, inObject := whole.(map[string]any)
	if !isObject || !inObject {
		return equalJSON(part, whole)
	}
	for name, value := range p {
		if other, ok := w[name]; !ok || !contains(value, other) {
			return false
		}
	}
	return true
}

// equalJSON compares like Corrosion: an integer equals no real.
func equalJSON(a, b any) bool {
	switch a := a.(type) {
	case map[string]any:
		b, ok := b.(map[string]any)
		return ok && maps.EqualFunc(a, b, equalJSON)
	case []any:
		b, ok := b.([]any)
		return ok && slices.EqualFunc(a, b, equalJSON)
	case json.Number:
		b, _ := b.(json.Number)
		if !strings.ContainsAny(string(a), ".eE") || !strings.ContainsAny(string(b), ".eE") {
			return a == b
		}
		x, _ := a.Float64() // infinite if it is too large
		y, _ := b.Float64()
		return x == y
	}
	return a == b
}

// soundex returns the code of a word as SQLite computes it, or "?000" if it has no ASCII letter.
func soundex(arg any) string {
	const digits = "01230120022455012623010202" // of A to Z
	text, _ := arg.(string)
	var code []byte
	var last byte
	for _, c := range []byte(schema.Upper(text)) {
		letter, digit := c >= 'A' && c <= 'Z', byte('0')
		if letter {
			digit = digits[c-'A']
		}
		if len(code) == 0 && letter {
			code = append(code, c)
		} else if digit != '0' && digit != last && len(code) < 4 {
			code = append(code, digit)
		}
		last = digit
	}
	if len(code) == 0 {
		return "?000"
	}
	return (string(code) + "000")[:4]
}
