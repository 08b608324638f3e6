// Package configfile reads TOML files strictly: an unknown key is an error that
// names its line and the nearest known key. A misspelt setting must not be
// ignored silently.
package configfile

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/pelletier/go-toml/v2"

	"github.com/firebreak-dev/firebreak/internal/host/file/textfile"
)

// MaxSize limits the size of a file, in bytes.
const MaxSize = 1 << 20

// Problem is one error in a file.
type Problem struct {
	File         string
	Line, Column int    // 1-based; zero if the problem has no position, such as a missing key
	Key          string // dotted; empty if the problem is not about a key
	Text         string
	Unknown      bool   // the struct does not have the key
	Suggestion   string // for an unknown key: the nearest known key; else empty
}

// Error formats the problem as file:line:column: key: text.
func (p Problem) Error() string {
	var b strings.Builder
	b.WriteString(p.File)
	if p.Line > 0 {
		fmt.Fprintf(&b, ":%d:%d", p.Line, p.Column)
	}
	if p.Key != "" {
		b.WriteString(": " + p.Key)
	}
	return b.String() + ": " + p.Text
}

// Problems lists all errors of a file, sorted by position.
type Problems []Problem

// Error returns one line per problem.
func (ps Problems) Error() string {
	lines := make([]string, len(ps))
	for i, p := range ps {
		lines[i] = p.Error()
	}
	return strings.Join(lines, "\n")
}

// Merge adds to the result of Decode those of more whose keys it does not mention
// yet: a misspelt key is not reported as missing as well. If a syntax error or a
// wrong type has stopped Decode, more describes half a file, and is dropped.
func (ps Problems) Merge(more Problems) Problems {
	if ps.Stopped() {
		return ps
	}
	out := slices.Clone(ps)
	for _, m := range more {
		if !slices.ContainsFunc(ps, func(p Problem) bool {
			return p.Key == m.Key || p.Suggestion == m.Key || strings.HasPrefix(m.Key, p.Key+".")
		}) {
			out = append(out, m)
		}
	}
	sortProblems(out)
	return out
}

// Stopped reports whether Decode, which returned ps, did not reach the end of the file.
func (ps Problems) Stopped() bool { return len(ps) > 0 && !ps[0].Unknown }

func sortProblems(ps Problems) {
	slices.SortStableFunc(ps, func(a, b Problem) int {
		return cmp.Or(cmp.Compare(a.Line, b.Line), cmp.Compare(a.Column, b.Column))
	})
}

// Read reads file and decodes it into the struct that into points at. If the
// text has errors, the returned error is a Problems.
func Read(file string, into any) ([]byte, error) {
	data, err := ReadText(file)
	if err != nil {
		return nil, err
	}
	return data, Decode(file, data, into)
}

// ReadText returns the text of file as UTF-8: see textfile.Text. The file may
// be a pipe or a device, and has at most MaxSize bytes.
func ReadText(file string) ([]byte, error) {
	f, err := os.Open(file)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, MaxSize+1))
	if err != nil {
		return nil, err
	}
	if len(data) > MaxSize {
		return nil, fmt.Errorf("%s: over the limit of %d bytes", file, MaxSize)
	}
	text, err := textfile.Text(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	return []byte(text), nil
}

// Decode decodes data into the struct that into points at; error messages call
// the data file. The returned error is a Problems: the first syntax error or
// wrong type, or else every unknown key.
func Decode(file string, data []byte, into any) error {
	err := toml.NewDecoder(bytes.NewReader(data)).DisallowUnknownFields().Decode(into)
	if err == nil {
		return nil
	}
	if unknown, ok := errors.AsType[*toml.StrictMissingError](err); ok {
		return unknownKeys(file, unknown, into)
	}
	p := Problem{File: file, Text: strings.TrimPrefix(err.Error(), "toml: ")}
	if wrong, ok := errors.AsType[*toml.DecodeError](err); ok {
		p.Line, p.Column = wrong.Position()
		p.Key = cmp.Or(strings.Join(wrong.Key(), "."), keyAt(data, p.Line))
		line := strings.Split(string(data), "\n")[p.Line-1]
		if r, size := utf8.DecodeRuneInString(line[min(p.Column-1, len(line)):]); size > 1 && len(wrong.Key()) == 0 {
			p.Text = fmt.Sprintf("unexpected character %#U", r) // go-toml names only its first byte
		}
		switch want := expectedKind(p.Key, into); {
		case want != "" && strings.HasPrefix(p.Text, "cannot "): // go-toml names Go's types
			p.Text = "want " + want
		case want != "" && len(wrong.Key()) == 0:
			p.Text += ": want " + want
		}
	}
	return Problems{p}
}

// unknownKeys lists the keys of the document that the struct does not have,
// each with the nearest key that it has.
func unknownKeys(file string, missing *toml.StrictMissingError, into any) Problems {
	var out Problems
	for i := range missing.Errors {
		e := &missing.Errors[i]
		line, column := e.Position()
		key := strings.Join(e.Key(), ".")
		text, near := "unknown key", nearest(key, into)
		if near != "" {
			text += fmt.Sprintf("; did you mean %q?", near)
		}
		if near == lastPart(key) && near != key {
			text += " Move it above the first table"
		}
		out = append(out, Problem{File: file, Line: line, Column: column, Key: key, Text: text, Unknown: true, Suggestion: near})
	}
	return out
}
