package template

import (
	"fmt"
	"reflect"
	"regexp"
	"strings"
	"unicode/utf16"

	"github.com/zeebo/xxh3"
)

// Text is text that others wrote: a machine's id, a service's name, metadata, a value of SQL.
// However a template prints it, it is at most one word: each byte other than letters, digits and
// . _ - : / is written as _X and two hexadecimal digits. A leading - and a trailing : are escaped
// too, because they would make an option or a key of YAML. Comparisons see the text itself. The
// function json quotes it, and only the function raw gives it unchanged.
//
// The escape has only characters that every proxy allows in names and values. A % would be
// syntax in the headers of HAProxy and Envoy.
type Text string

// maxWord is the length in bytes beyond which a printed Text is cut. nginx refuses a word of
// 4,096 bytes.
const maxWord = 4000

var escapePattern = regexp.MustCompile(`^_X[0-9A-F]{2}`)

func plain(r rune) bool {
	return 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || '0' <= r && r <= '9' || strings.ContainsRune("._-:/", r)
}

// String returns the escaped text. Different texts stay different, because proxies refuse two
// things with one name: text that looks like an escape is escaped, and a cut one ends in a hash.
func (t Text) String() string {
	b := make([]byte, 0, 64)
	for i, c := range []byte(t) {
		if !plain(rune(c)) || c == '-' && i == 0 || c == ':' && i == len(t)-1 || c == '_' && escapePattern.MatchString(string(t[i:])) {
			b = fmt.Appendf(b, "_X%02X", c)
		} else {
			b = append(b, c)
		}
	}
	if len(b) > maxWord {
		hash := fmt.Sprintf("_%016x", xxh3.HashString(string(t)))
		return string(b[:maxWord-len(hash)]) + hash
	}
	return string(b)
}

// Format makes every verb of printf use the escaped text.
func (t Text) Format(f fmt.State, verb rune) { fmt.Fprintf(f, fmt.FormatString(f, verb), t.String()) }

// MarshalJSON returns a string that JSON, YAML and TOML read alike. It escapes more than JSON
// needs: YAML has further line ends, and Traefik runs its files as templates.
func (t Text) MarshalJSON() ([]byte, error) {
	b := []byte{'"'}
	for _, r := range string(t) { // bytes that are no UTF-8 become U+FFFD
		if plain(r) || r == ' ' || utf16.RuneLen(r) == 2 { // YAML and TOML have no surrogate pairs
			b = append(b, string(r)...)
		} else {
			b = fmt.Appendf(b, `\u%04x`, r)
		}
	}
	return append(b, '"'), nil
}

// null is NULL of SQL. It prints as nothing, and is false in a condition.
type null string

func (null) MarshalJSON() ([]byte, error) { return []byte("null"), nil }

// raw returns a value as text, without escapes.
func raw(v any) string {
	if r := reflect.ValueOf(v); r.Kind() == reflect.String {
		return r.String()
	}
	return fmt.Sprint(v)
}
