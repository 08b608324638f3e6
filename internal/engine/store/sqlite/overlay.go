package sqlite

import (
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
)

// Overlays has a SELECT that queries read in place of a table, by the table's name in lower case. It
// must return the table's rows, columns and keys, and name the table as main.TABLE. It changes how
// stored values are shown, and neither the file nor the records. Views, writes and queries of
// main.TABLE read the table itself.
type Overlays map[string]string

// prepareOverlaid prepares a statement that reads, and returns the SQL that it has prepared. A statement
// that does not work with overlays, such as one with INDEXED BY, is prepared as it is.
func prepareOverlaid[S any](sql string, overlays Overlays, prepare func(sql string) (S, error)) (_ S, prepared string, err error) {
	if overlaid := withOverlays(sql, overlays); overlaid != sql {
		if s, err := prepare(overlaid); err == nil {
			return s, overlaid, nil
		}
	}
	s, err := prepare(sql)
	return s, sql, err
}

// withOverlays adds a common table expression to a SELECT for each table that it may name. SQLite
// flattens these into the statement, so it still uses the table's indexes.
func withOverlays(sql string, overlays Overlays) string {
	var tables []string
	lower := schema.Lower(sql)
	for table, overlay := range overlays {
		if strings.Contains(lower, table) {
			tables = append(tables, schema.Quote(table)+" AS NOT MATERIALIZED ("+overlay+")")
		}
	}
	if len(tables) == 0 {
		return sql
	}
	slices.Sort(tables) // prepared statements are cached by their text
	list := strings.Join(tables, ", ")
	tokens := slices.DeleteFunc(sqltext.Lex(sql), func(t sqltext.Token) bool { return t.Kind == sqltext.Comment })
	switch {
	case len(tokens) < 2:
	case tokens[0].Is("SELECT"), tokens[0].Is("VALUES"):
		return "WITH " + list + " " + sql
	case tokens[0].Is("WITH") && tokens[1].Is("RECURSIVE"):
		return "WITH RECURSIVE " + list + ", " + sql[tokens[1].End:]
	case tokens[0].Is("WITH"):
		return "WITH " + list + ", " + sql[tokens[0].End:]
	}
	return sql
}
