package configfile

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/pelletier/go-toml/v2/unstable"
)

// Locate adds the line and column of its key to each problem, and sorts the
// problems by position. A problem whose key is not in data has no position and
// comes first. The second table of a list has the key LIST[2].
func Locate(file string, data []byte, problems []Problem) Problems {
	at := positions(data)
	out := make(Problems, len(problems))
	for i, p := range problems {
		p.File = file
		if pos, ok := at[p.Key]; ok {
			p.Line, p.Column = pos.Line, pos.Column
		}
		out[i] = p
	}
	sortProblems(out)
	return out
}

// positions returns where each key of data is set, up to the first syntax error.
func positions(data []byte) map[string]unstable.Position {
	at := map[string]unstable.Position{}
	var p unstable.Parser
	p.Reset(data)
	table, counts := "", map[string]int{}
	for p.NextExpression() {
		e := p.Expression()
		var parts []string
		var first unstable.Position
		for it := e.Key(); it.Next(); {
			if len(parts) == 0 {
				first = p.Shape(it.Node().Raw).Start
			}
			parts = append(parts, string(it.Node().Data))
		}
		key := strings.Join(parts, ".")
		switch e.Kind {
		case unstable.ArrayTable:
			counts[key]++
			key = fmt.Sprintf("%s[%d]", key, counts[key])
			fallthrough
		case unstable.Table:
			table = key + "."
			at[key] = first
		case unstable.KeyValue:
			at[table+key] = first
		}
	}
	return at
}

// keyOrTable matches a line that opens a table or begins to set a key.
var keyOrTable = regexp.MustCompile(`^[ \t]*(?:\[+[ \t]*([\w.-]+)|([\w.-]+)[ \t]*[=:])`)

// keyAt returns the last key that begins at or above a line. go-toml names no key
// for a syntax error.
func keyAt(data []byte, line int) (key string) {
	table := ""
	for _, text := range strings.Split(string(data), "\n")[:line] {
		switch m := keyOrTable.FindStringSubmatch(text); {
		case m == nil:
		case m[1] != "":
			key = m[1]
			table = key + "."
		default:
			key = table + m[2]
		}
	}
	return key
}
