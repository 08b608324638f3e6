package sqlfile

import (
	"fmt"
	"regexp"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/schema"
)

// numberTypes matches the types for which numeric affinity is right. Times and truth values are
// stored as numbers, or as texts that do not look like numbers. TEXT would turn those numbers
// into texts, which compare differently.
var numberTypes = regexp.MustCompile(`INT|^(NUM|DEC|BOOL|BIT|DATE|TIME|YEAR|MONEY|(BIG|SMALL)?SERIAL)`)

// Warnings lists columns that probably hold text, and whose declared type makes SQLite convert
// text to numbers.
func Warnings(tables []schema.Table) []string {
	var out []string
	for _, t := range tables {
		for _, c := range slices.Concat(t.Key, t.Columns) {
			if !t.Strict && t.Affinity(c.Type) == schema.AffinityNumeric && !numberTypes.MatchString(c.Type) {
				out = append(out, fmt.Sprintf("table %s: column %s: %s is not an SQLite type, so SQLite stores the text '007' in this column as the number 7; to keep such text, add a new TEXT column", t.Name, c.Name, c.Type))
			}
		}
	}
	return out
}
