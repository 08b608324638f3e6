// Package sqlfile parses schema files: SQL that creates tables and indexes.
//
// SQLite itself executes the statements in an empty database in memory, and the
// package reads the tables from SQLite's catalog. It parses the text only for
// what the catalog lacks: expressions, collations, and `-- firebreak:`
// comments. It accepts whatever SQLite accepts and replication supports, and
// refuses the rest with reasons.
//
// Schema text from other nodes is not trusted. The only statement that runs is
// CREATE TABLE, which evaluates no expression. An authorizer restricts it, and
// all sizes are limited.
package sqlfile

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
	"github.com/firebreak-dev/firebreak/internal/host/file/textfile"
	"github.com/firebreak-dev/firebreak/internal/host/spelling"
)

const (
	maxFile    = 1 << 20 // bytes
	maxTables  = 1000    // in all files, including local tables
	maxRefused = 100     // reasons that are reported for one file
	nameAdvice = "choose a name that does not begin with _fb_, fleet_ or sqlite_"
	timeAdvice = "each node would evaluate it at a different time; store the time in a column (a DEFAULT may use the current time) and compare it in your statements"
)

// File is a schema file. Error messages use its name, if it has one.
type File struct{ Name, SQL string }

// ReadDir reads the files of a directory whose names end in .sql, in any case,
// sorted by name. It skips hidden files, because editors leave those. dir may
// also be a single file. A missing directory is an error, not an empty schema.
func ReadDir(dir string) ([]File, error) {
	paths := []string{dir}
	if at, err := os.Stat(dir); err != nil || !at.Mode().IsRegular() {
		entries, err := os.ReadDir(dir)
		if err != nil {
			return nil, fmt.Errorf("schema directory: %w", err)
		}
		paths = nil
		for _, e := range entries {
			if !e.IsDir() && !strings.HasPrefix(e.Name(), ".") && strings.EqualFold(filepath.Ext(e.Name()), ".sql") {
				paths = append(paths, filepath.Join(dir, e.Name()))
			}
		}
	}
	out, errs := make([]File, len(paths)), make([]error, len(paths))
	for i, path := range paths {
		sql, err := textfile.Read(path)
		if err != nil {
			errs[i] = fmt.Errorf("schema file: %w", err)
		}
		out[i] = File{filepath.Base(path), sql}
	}
	return out, errors.Join(errs...)
}

// Drops returns the tables that DROP TABLE IF EXISTS statements name, in lower
// case.
func Drops(files []File) []string {
	var out []string
	for _, f := range files {
		for _, s := range (&source{File: f}).statements() {
			if s.is("DROP", "TABLE", "IF", "EXISTS") {
				name, _ := nameAt(s.tokens[4:])
				out = append(out, schema.Lower(name))
			}
		}
	}
	return out
}

// source is a file with the reasons for which it is refused.
type source struct {
	File
	refused []*schema.Refusal
}

func (f *source) refuse(pos int, table string, rule schema.Rule, do, why string, args ...any) {
	if len(f.refused) < maxRefused {
		line := 1 + strings.Count(f.SQL[:pos], "\n")
		f.refused = append(f.refused, &schema.Refusal{Rule: rule, Line: line, Table: table, Why: fmt.Sprintf(why, args...), Remedy: do})
	}
}

// err joins the reasons, sorted by line.
func (f *source) err() error {
	slices.SortStableFunc(f.refused, func(a, b *schema.Refusal) int { return cmp.Compare(a.Line, b.Line) })
	var errs []error
	for _, r := range f.refused {
		errs = append(errs, r)
	}
	if errs == nil {
		return nil
	}
	return fmt.Errorf("%sschema: %w", strings.TrimPrefix(f.Name+": ", ": "), errors.Join(errs...))
}

// A mark is a comment that declares the kind of a table. A near mark is a
// comment that was probably meant as one: its first word is misspelt, the colon
// is missing, or it is part of a longer comment.
var (
	mark     = regexp.MustCompile(`(?is)^\s*firebreak\s*:\s*(.*?)\s*$`)
	nearMark = regexp.MustCompile(`(?im)^\W*(([\w-]+)\W*(local|shared|(?:owned|ranked)[\s_-]*by\W.*?))\W*$`)
	kindBy   = regexp.MustCompile(`(?i)^(owned|ranked)[\s_-]*by\W+`)
)

// statements splits the file into statements. It refuses text that people and
// SQLite would read differently: SQLite treats every character beyond ASCII as
// a letter, including those that look like spaces, quotes and commas. Then it
// returns nothing.
func (f *source) statements() []statement {
	sql, err := textfile.Text([]byte(f.SQL))
	if err == nil && len(sql) > maxFile {
		err = fmt.Errorf("file of %d bytes is over the limit of %d", len(sql), maxFile)
	}
	if err != nil {
		f.refuse(0, "", schema.RuleSyntax, "", "%v", err)
		return nil
	}
	f.SQL = sql
	tokens := sqltext.Lex(sql)
	for _, t := range tokens {
		if odd, ok := t.Lookalike(); ok {
			f.refuse(t.Pos+strings.IndexRune(t.Text, odd), "", schema.RuleSyntax, "retype it in plain ASCII, or quote the name if the character is intended",
				"%+q contains the character %U, which SQLite treats as a letter", t.Text, odd)
		}
		if t.Kind != sqltext.Comment || mark.MatchString(t.Text) {
			continue
		}
		for _, m := range nearMark.FindAllStringSubmatchIndex(t.Text, -1) {
			if spelling.Distance(strings.ToLower(t.Text[m[4]:m[5]]), "firebreak") <= 2 {
				f.refuse(t.Pos+2+m[2], "", schema.RuleMark,
					"write it as a comment of its own, with a colon: -- firebreak: "+kindBy.ReplaceAllString(t.Text[m[6]:m[7]], "$1 by "),
					"comment %q is not understood", t.Text[m[2]:m[3]])
			}
		}
	}
	if len(f.refused) > 0 {
		return nil
	}
	return f.split(tokens)
}

// statement is one statement of a file. Without tokens, it holds marks after
// the last statement.
type statement struct {
	*source
	sql    string          // without the final semicolon
	tokens []sqltext.Token // without comments
	marks  []sqltext.Token
}

// split finds the statements. A mark belongs to the statement that contains it,
// or precedes it on the same line, or else to the next statement.
func (f *source) split(tokens []sqltext.Token) []statement {
	var out []statement
	s, end := statement{source: f}, 0
	for _, t := range append(tokens, sqltext.Token{Kind: sqltext.Other, Text: ";", Pos: len(f.SQL), End: len(f.SQL)}) {
		switch n := len(s.tokens); {
		case t.Kind == sqltext.Comment && !mark.MatchString(t.Text):
		case t.Kind == sqltext.Comment && n == 0 && len(out) > 0 && !strings.Contains(f.SQL[end:t.Pos], "\n"):
			out[len(out)-1].marks = append(out[len(out)-1].marks, t)
		case t.Kind == sqltext.Comment:
			s.marks = append(s.marks, t)
		case !t.Is(";"):
			s.tokens = append(s.tokens, t)
		case n == 0 && (len(s.marks) == 0 || t.Pos < len(f.SQL)):
		case s.is("CREATE", "TRIGGER") && !s.tokens[n-1].Is("END") && t.Pos < len(f.SQL): // the semicolon ends a statement inside the trigger
		default:
			if n > 0 {
				s.sql = f.SQL[s.tokens[0].Pos:t.Pos]
			}
			out = append(out, s)
			s, end = statement{source: f}, t.End
		}
	}
	return out
}

// is reports whether s begins with these words.
func (s statement) is(words ...string) bool {
	return len(s.tokens) >= len(words) && slices.EqualFunc(s.tokens[:len(words)], words, sqltext.Token.Is)
}

// refuseStatement records that s is refused, or the table that it creates.
func (s statement) refuseStatement(table string, rule schema.Rule, do, why string, args ...any) {
	s.refuse(s.tokens[0].Pos, table, rule, do, why, args...)
}

// nameAt returns the name at the beginning of ts, and the tokens after it.
func nameAt(ts []sqltext.Token) (name string, rest []sqltext.Token) {
	if len(ts) > 3 && ts[0].Is("IF") && ts[1].Is("NOT") && ts[2].Is("EXISTS") {
		ts = ts[3:]
	}
	if len(ts) > 2 && ts[1].Is(".") {
		ts = ts[2:]
	}
	if len(ts) == 0 {
		return "", nil
	}
	return ts[0].Ident(), ts[1:]
}
