package configfile

import (
	"bytes"
	"errors"
	"fmt"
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

// positions returns where each key of data is set. It skips settings that do
// not parse: Decode reports those.
func positions(data []byte) map[string]unstable.Position {
	at := map[string]unstable.Position{}
	for range maxProblems {
		err := scan(data, at)
		if err == nil {
			break
		}
		data = settingAt(data, 1+bytes.Count(data[:offset(data, err.Highlight)], []byte("\n"))).without(data)
	}
	return at
}

// offset returns the index in data at which part begins; part is a slice of
// data.
func offset(data, part []byte) int { return max(0, min(len(data), cap(data)-cap(part))) }

// scan records in at where each key is set, up to the first setting that does
// not parse.
func scan(data []byte, at map[string]unstable.Position) *unstable.ParserError {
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
	err, _ := errors.AsType[*unstable.ParserError](p.Error())
	return err
}
