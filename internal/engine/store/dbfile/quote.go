package dbfile

import (
	"fmt"
	"maps"
	"regexp"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
	"github.com/firebreak-dev/firebreak/internal/host/spelling"
)

// unknownName matches SQLite's error for a word in double quotes that names no column.
var unknownName = regexp.MustCompile(`^no such column: "(.{0,100})" - should this be a string literal`)

// maxSearched is how many tables are searched for a similar column.
const maxSearched = 20

// adviseName returns the error for such a word, with the spellings that the user may have meant.
func (c *Conn) adviseName(sql, word string) error {
	columns := map[string]string{}
	searched := 0
	ts := sqltext.Lex(sql)
	for i := 1; i < len(ts) && searched < maxSearched; i++ {
		if slices.ContainsFunc([]string{"FROM", "JOIN", "UPDATE", "INTO"}, ts[i-1].Is) {
			more, _ := Columns(c, ts[i].Ident()) // the advice is optional
			maps.Copy(columns, more)
			searched++
		}
	}
	advice := "for text, write " + schema.Literal(record.Of(word))
	if near := spelling.Near(schema.Lower(word), slices.Sorted(maps.Keys(columns)), 1); len(near) > 0 {
		advice = "for the column, write " + schema.Quote(near[0]) + "; " + advice
	}
	return fmt.Errorf("no such column: %s: a word in double quotes is a name: %s", schema.Quote(word), advice)
}
