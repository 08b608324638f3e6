package schema

import (
	"fmt"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
)

// Limits of one table.
const (
	MaxColumns    = 200
	MaxIndexes    = 64
	MaxName       = 128      // bytes of the name of a table, column or index, or of a type
	MaxDefinition = 60 << 10 // bytes of all its statements, which replicate as one row
)

// Reserved is the prefix of the engine's own tables.
const Reserved = "_fb_"

// Check returns a refusal for everything that t must not have. In a local
// table, only the name is restricted.
func (t Table) Check() (out []*Refusal) {
	bad := func(is bool, rule Rule, do, why string, args ...any) {
		if is {
			out = append(out, &Refusal{Rule: rule, Table: t.Name, Why: fmt.Sprintf(why, args...), Remedy: do})
		}
	}
	names := []string{t.Name}
	if t.Kind != 0 {
		names = slices.Concat(names, t.ColumnOrder())
	}
	for _, n := range names {
		bad(strings.HasPrefix(n, Reserved) || strings.HasPrefix(n, "sqlite_"), RuleName, "choose a name that does not begin with _fb_ or sqlite_", "name %q is reserved", n)
		bad(n == "" || n != Lower(n), RuleName, "", "name %q is empty or not in lower case", n)
		bad(len(n) > MaxName, RuleName, "", "name %.20q… of %d bytes is over the limit of %d", n, len(n), MaxName)
	}
	if t.Kind == 0 {
		return out
	}
	bad(t.Kind > record.Ranked || t.ID == 0, RuleMark, "", "has no id, or an unknown kind %v", t.Kind)
	bad(len(t.Key) == 0, RuleNoKey, "add a PRIMARY KEY", "has no primary key")
	bad(len(t.ColumnOrder()) > MaxColumns, RuleColumns, "move rarely queried columns into one JSON column", "%d columns are over the limit of %d", len(t.ColumnOrder()), MaxColumns)
	bad(t.Kind == record.Owned && len(t.Key) > 0 && t.Affinity(t.Key[0].Type) != AffinityText, RuleOwner, "make it TEXT, because it holds node names", "owner column is not TEXT")
	bad(t.Kind == record.Ranked && len(t.RankBy) == 0, RuleRank, "write `ranked by COLUMN`", "is a ranked table but has no rank column, which decides between conflicting writes")
	for _, k := range t.Key {
		bad(t.Affinity(k.Type) == AffinityReal, RuleRealKey, "make it INTEGER or TEXT", "key column %s is REAL, so 1 and 1.0 would be equal keys with different encodings", k.Name)
	}
	for _, n := range t.RankBy {
		i := t.Index(n)
		bad(i < 0 || i >= len(t.Key) && !t.Columns[i-len(t.Key)].NotNull, RuleRank, "name an existing NOT NULL column", "rank column %s is missing or may be NULL", n)
	}
	if len(out) > 0 {
		return out
	}
	size := len(t.SQL())
	for _, x := range t.Indexes {
		size += len(x.SQL(t.Name))
	}
	bad(len(t.Indexes) > MaxIndexes || size > MaxDefinition, RuleLimit, "split the table in two",
		"%d indexes and %d bytes of SQL are over the limit of %d indexes or %d bytes", len(t.Indexes), size, MaxIndexes, MaxDefinition)
	return out
}
