package query

import (
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/sqlvalue"
)

// Split returns the complete statements of a text without their semicolons, and
// the rest after the last semicolon. It omits empty statements.
func Split(text string) (stmts []string, rest string) {
	from := 0
	for _, t := range sqltext.Lex(text) {
		if !t.Is(";") {
			continue
		}
		if stmt := text[from:t.Pos]; !IsEmpty(stmt) {
			stmts = append(stmts, strings.TrimSpace(stmt))
		}
		from = t.End
	}
	return stmts, text[from:]
}

// IsEmpty reports whether a text contains only comments. An unclosed comment may
// continue on the next line, so the text is not empty.
func IsEmpty(text string) bool {
	for _, t := range sqltext.Lex(text) {
		open := strings.HasPrefix(text[t.Pos:], "/*") && !strings.HasSuffix(text[t.Pos:t.End], "*/")
		if t.Kind != sqltext.Comment || open {
			return false
		}
	}
	return true
}

// IsRead reports whether a statement looks like a read. The database decides:
// it refuses writes in Query and reads in Exec.
func IsRead(sql string) bool {
	switch sqltext.Verb(sqltext.Lex(sql)) {
	case "SELECT", "VALUES", "EXPLAIN", "PRAGMA", "": // without a keyword it is invalid, and Query reports that
		return true
	}
	return false
}

// ErrDump refuses the output of 'sqlite3 FILE .dump', which is one transaction
// with the tables and rows of a whole database.
var ErrDump = errors.New("this is a dump from the sqlite3 shell: " +
	"load it into a database (sqlite3 new.db < dump.sql), then run 'firebreak import sqlite new.db'")

// BeginsDump reports whether a statement is the first one of such a dump.
func BeginsDump(stmt string) bool {
	text := ""
	for _, t := range sqltext.Lex(stmt) {
		if t.Kind != sqltext.Comment {
			text += t.Text
		}
	}
	return strings.EqualFold(text, "PRAGMAforeign_keys=OFF")
}

// parseTransaction splits a text into statements, and distributes the arguments over them.
func parseTransaction(text string, args []string) ([]Statement, error) {
	values, err := sqlvalue.ParseArguments(args)
	if err != nil {
		return nil, err
	}
	stmts, rest := Split(text + "\n;")
	switch {
	case !utf8.ValidString(text):
		return nil, errors.New("the SQL is not UTF-8: set the terminal to UTF-8, or give a file with --file")
	case strings.TrimSpace(rest) != "":
		return nil, errors.New("the SQL has an unterminated string, quoted name or comment")
	case len(stmts) == 0:
		return nil, errors.New("the SQL has no statement")
	case BeginsDump(stmts[0]):
		return nil, ErrDump
	}
	var out []Statement
	for i, sql := range stmts {
		n := len(sqltext.Parameters(sql))
		if n > len(values) {
			return nil, fmt.Errorf("statement %d needs %d arguments, but only %d of the %d given are left for it", i+1, n, len(values), len(args))
		}
		out, values = append(out, Statement{sql, values[:n:n]}), values[n:]
	}
	if len(values) > 0 {
		return nil, fmt.Errorf("%d of the %d arguments match no parameter in the SQL", len(values), len(args))
	}
	return out, nil
}
