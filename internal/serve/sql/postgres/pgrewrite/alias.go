package pgrewrite

import (
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
)

// withAliases returns the tokens with an alias for each computed column that the statement calls by
// the name that clients are told, as in SELECT count(*) … ORDER BY count.
func (x *translation) withAliases() []Token {
	uses := x.nameUses()
	aliases := map[int]string{} // by the last token of the column
	for i := range x.ts {
		if x.is(i, "SELECT") {
			x.findAliases(i, uses, aliases)
		}
	}
	if len(aliases) == 0 {
		return x.ts
	}
	var out []Token
	for i, t := range x.ts {
		out = append(out, t)
		if name, ok := aliases[i]; ok { // these positions put a space before each token
			out = append(out,
				Token{Kind: sqltext.Word, Text: "AS", Pos: t.End + 1, End: t.End},
				Token{Kind: sqltext.Name, Text: Backquote(name), Pos: t.End + 1, End: t.End})
		}
	}
	return out
}

// nameUses returns, for each name that may mean a column, the tokens from its first use to its last.
func (t *tree) nameUses() map[string]span {
	uses := map[string]span{}
	for i := range t.ts {
		name := t.name(i)
		if name == "" || t.is(i+1, "(", ".") || t.is(i-1, "AS", "::", "FROM", "JOIN") {
			continue
		}
		s, ok := uses[name]
		if !ok {
			s.from = i
		}
		uses[name] = span{s.from, i + 1}
	}
	return uses
}

// findAliases adds the aliases that the columns of the SELECT at i need.
func (x *translation) findAliases(i int, uses map[string]span, aliases map[int]string) {
	query := span{i, x.groupOf(i).to}
	items := x.selected(query)
	taken := map[string]bool{"": true}
	var unnamed []span
	for _, item := range items[:min(len(items), maxColumns)] {
		switch {
		case x.isColumn(item), x.withoutAlias(item) != item:
			taken[x.name(item.to-1)] = true
		case item.from < item.to && !x.is(item.to-1, "*"):
			unnamed = append(unnamed, item)
		}
	}
	for _, item := range unnamed {
		name := x.postgresName(item)
		used, ok := uses[name]
		if ok && !taken[name] && (!x.namesInput(item, name) || x.exportsOnly(query, used)) {
			aliases[item.to-1] = name
		} else if text, ok := x.usedText(item, uses); ok {
			aliases[item.to-1] = text
		}
		taken[name] = true
	}
}

// maxNamed limits the tokens of an expression whose text can serve as its alias.
const maxNamed = 100

// usedText returns SQLite's name for a subquery's column, such as "n + 1", if the statement uses it.
func (x *translation) usedText(item span, uses map[string]span) (string, bool) {
	if x.parent[item.from] < 0 || item.to-item.from > maxNamed {
		return "", false
	}
	text := strings.TrimSpace(x.renderName(item))
	used, ok := uses[schema.Lower(text)]
	return text, ok && x.at(used.from).Kind == sqltext.Name
}

// namesInput reports whether the name of a computed column also belongs to a column that the statement
// reads, as in n::text. In ORDER BY, an alias would hide that column.
func (y *typer) namesInput(item span, name string) bool {
	function, _ := y.call(y.split(item, "::")[0])
	return function != name || len(y.columns[name])+len(y.aliases[name]) > 0
}

// exportsOnly reports whether an alias in a query would serve the query around it, and change no order.
func (y *typer) exportsOnly(query, used span) bool {
	open := y.parent[query.from]
	return y.merged && y.is(open-1, "FROM", "JOIN", "AS") && (used.from < open || used.to > query.to) && y.find(query, "ORDER") < 0
}
