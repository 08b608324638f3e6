package shell

import (
	"errors"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
)

// ErrDump refuses the output of 'sqlite3 FILE .dump', which is one transaction
// with the tables and rows of a whole database.
var ErrDump = errors.New("this is a dump of the sqlite3 shell: make a database of it (sqlite3 new.db < dump.sql), then run 'firebreak import sqlite new.db'")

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
