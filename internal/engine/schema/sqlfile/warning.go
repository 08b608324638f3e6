package sqlfile

import (
	"fmt"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/schema"
)

// Warnings lists the columns that refuse some texts: see [schema.ConvertsText].
func Warnings(tables []schema.Table) []string {
	var out []string
	for _, t := range tables {
		for _, c := range slices.Concat(t.Key, t.Columns) {
			if !t.Strict && schema.ConvertsText(c.Type) {
				out = append(out, fmt.Sprintf("table %s: column %s: %s is not an SQLite type, so a write of the text '007' is refused, because SQLite would store the number 7; to keep such text, add a new TEXT column", t.Name, c.Name, c.Type))
			}
		}
	}
	return out
}
