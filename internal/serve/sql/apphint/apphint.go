// Package apphint lets a router tell a node that it needs only some apps' rows of a table of
// machines. The node then finds them through its index in memory. An index in SQLite would double
// the cost of each new machine on every node.
//
// The hint is an SQL comment before the table's name. The statement must give the table an alias, and
// still compare the app.
package apphint

import (
	"net/url"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
	"github.com/firebreak-dev/firebreak/internal/fleet"
)

const prefix = "firebreak-apps "

// Comment returns the hint for some apps.
func Comment(apps []fleet.App) string {
	names := make([]string, len(apps))
	for i, app := range apps {
		names[i] = url.QueryEscape(string(app))
	}
	return "/*" + prefix + strings.Join(names, ",") + "*/"
}

// Replace replaces each hint and the name after it by the result of source.
func Replace(sql string, source func(table string, apps []fleet.App) string) string {
	if !strings.Contains(sql, prefix) {
		return sql
	}
	if _, _, err := sqltext.Single(sql); err != nil { // perhaps too long for Lex; the database will refuse it
		return sql
	}
	var b strings.Builder
	copied := 0
	tokens := sqltext.Lex(sql)
	for i := 1; i < len(tokens) && b.Len() < sqltext.MaxStatement; i++ {
		list, hint := strings.CutPrefix(tokens[i-1].Text, prefix)
		if !hint || tokens[i-1].Kind != sqltext.Comment || tokens[i].Kind != sqltext.Name {
			continue
		}
		var apps []fleet.App
		for escaped := range strings.SplitSeq(list, ",") {
			name, _ := url.QueryUnescape(escaped) // empty if invalid, which is no app
			apps = append(apps, fleet.App(name))
		}
		b.WriteString(sql[copied:tokens[i-1].Pos] + source(tokens[i].Text, apps))
		copied = tokens[i].End
	}
	return b.String() + sql[copied:]
}
