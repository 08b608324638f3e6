package configfile

import (
	"bytes"
	"fmt"
	"regexp"
	"strings"

	"github.com/pelletier/go-toml/v2"
)

// setting is the range of lines that sets one key, or that opens a table and
// sets all keys of the table.
type setting struct {
	key         string // dotted; "" if it cannot be read
	first, last int    // 0-based; last is exclusive
}

// settingStart matches a line that begins a setting or a table.
var settingStart = regexp.MustCompile(`^[ \t]*(\[+)?[ \t]*([A-Za-z0-9_."'-]+)[ \t]*(\]+|[=:]|$)?`)

// settingAt returns the setting that contains the given line (1-based). Lists
// and strings may span several lines.
func settingAt(data []byte, line int) setting {
	lines := strings.Split(string(data), "\n")
	out := setting{first: max(0, min(line, len(lines))-1)}
	begins := func(i int) (key string, table, ok bool) {
		m := settingStart.FindStringSubmatch(lines[i])
		if m == nil || m[1] == "" && m[3] != "=" && m[3] != ":" {
			return "", false, false
		}
		return strings.Trim(m[2], `"'`), m[1] != "", true
	}
	table := false
	for i := out.first; i >= 0; i-- {
		key, isTable, ok := begins(i)
		if ok && out.key == "" {
			out.first, out.key, table = i, key, isTable
		}
		if ok && isTable {
			if !table {
				out.key = key + "." + out.key
			}
			break
		}
	}
	for out.last = out.first + 1; out.last < len(lines); out.last++ {
		if _, isTable, ok := begins(out.last); ok && (isTable || !table) {
			break
		}
	}
	return out
}

// without returns data with the lines of s blank, so that the other lines keep
// their numbers.
func (s setting) without(data []byte) []byte {
	lines := bytes.Split(bytes.Clone(data), []byte("\n"))
	for i := s.first; i < min(s.last, len(lines)); i++ {
		lines[i] = nil
	}
	return bytes.Join(lines, []byte("\n"))
}

// unquoted matches a value that begins like a word, a path or an address.
var unquoted = regexp.MustCompile(`(?:^|[\[,])[ \t]*([A-Za-z/][^\s,\]#"]*|[0-9]+(?:\.[0-9]+){2,}[^\s,\]#"]*)`)

// quotedInteger matches a line that sets a key to digits in quotes.
var quotedInteger = regexp.MustCompile(`^[^=]*=[ \t]*["'][0-9]+["']`)

// wrongValue explains why a value cannot be read, in TOML's terms instead of
// Go's.
func wrongValue(e *toml.DecodeError, data []byte, at setting, into any) string {
	text := strings.TrimPrefix(e.Error(), "toml: ")
	row, _ := e.Position()
	line := strings.Split(string(data), "\n")[row-1]
	if want := expectedKind(e.Key(), into); want != "" && strings.Contains(text, "into") {
		if want == "an integer" && quotedInteger.MatchString(line) {
			want += ": remove the quotes"
		}
		return "want " + want
	}
	if len(e.Key()) > 0 {
		return text
	}
	if strings.ContainsAny(line, "“”„‘’") {
		return `this line has typographic quotes: use straight quotes, as in "iad"`
	}
	if strings.ContainsAny(line, "\u00a0\u200b\u202f\u2003\u3000") {
		return "this line has a special space character, as often in text copied from a web page: retype it"
	}
	_, value, ok := strings.Cut(line, "=")
	if !ok && row-1 > at.first {
		value = line // a later line of a list
	}
	for _, m := range unquoted.FindAllStringSubmatch(value, -1) {
		switch word := m[1]; strings.ToLower(word) {
		case "true", "false":
			if word != strings.ToLower(word) {
				return fmt.Sprintf("%s: want %s", word, strings.ToLower(word))
			}
		case "yes", "on":
			return fmt.Sprintf("%s: want true", word)
		case "no", "off":
			return fmt.Sprintf("%s: want false", word)
		default:
			return fmt.Sprintf("a string needs quotes: %q", word)
		}
	}
	if strings.Contains(text, "escape character") {
		return text + `; put a path with \ in single quotes, as in 'C:\dir'`
	}
	return text
}
