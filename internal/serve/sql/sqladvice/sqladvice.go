// Package sqladvice refuses the comparisons whose meaning in SQLite is probably not the user's: of a
// number with text, and of times in different formats. The error shows the right spelling. It depends
// on the statement, its values and the declarations of the columns, and never on a row.
package sqladvice

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgrewrite"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgvalue"
)

// Refusal begins the text of every error of this package.
const Refusal = "doubtful SQL: "

// Review is a [dbfile.Reviewer]. It refuses a read that is wrong, and a write that may be wrong.
func Review(sql string, tables map[string][]dbfile.Column) func([]record.Value) error {
	tokens, err := pgrewrite.Lex(sql)
	if err := checkCasts(tokens); err != nil {
		return func([]record.Value) error { return err }
	}
	if err != nil || !slices.ContainsFunc(tokens, mayCompare) {
		return nil
	}
	verb := sqltext.Verb(tokens)
	r := review{writes: verb != "SELECT" && verb != "VALUES" && verb != "EXPLAIN", formats: map[[2]string]format{}}
	types := pgrewrite.Schema{}
	for table, columns := range tables {
		for _, c := range columns {
			declared := pgvalue.OfColumn(c.Type)
			types[table] = append(types[table], pgvalue.Column{Name: c.Name, Type: declared})
			if f, ok := declaredFormat(declared, c.Default); ok {
				r.formats[[2]string{table, c.Name}] = f
			}
		}
	}
	r.comparisons = pgrewrite.Comparisons(pgrewrite.Split(tokens)[0], types)
	return r.check
}

// checkCasts refuses a cast to a type such as UUID, which gives the number at the start of a text.
func checkCasts(tokens []pgrewrite.Token) error {
	for i, t := range tokens {
		if !t.Is("CAST") {
			continue
		}
		inside, _ := sqltext.Inside(tokens, i+1)
		if parts := sqltext.Split(inside, "AS"); len(parts) == 2 && schema.ConvertsText(schema.Upper(sqltext.Text(parts[1]))) {
			return fmt.Errorf("%sa CAST to %.40s gives a number, because SQLite has no such type: write AS TEXT", Refusal, sqltext.Text(parts[1]))
		}
	}
	return nil
}

// mayCompare spares the analysis to a statement that only stores values.
func mayCompare(t pgrewrite.Token) bool {
	return slices.ContainsFunc([]string{"WHERE", "SELECT", "FROM", "CASE", "IIF", "IF", "IN", "IS", "BETWEEN", "<", "<=", ">", ">=", "<>", "!="}, t.Is)
}

// review is what a statement's runs have in common.
type review struct {
	writes      bool
	comparisons []pgrewrite.Comparison
	formats     map[[2]string]format // by table and column
}

func (r review) check(args []record.Value) error {
	for _, c := range r.comparisons {
		if c.Parameter > 0 && c.Parameter <= len(args) {
			c.Constant = args[c.Parameter-1]
		}
		about := r.aboutNumber
		if c.Type.IsTime() {
			about = r.aboutTime
		}
		if text := about(c); text != "" {
			return fmt.Errorf("%s%.80s %s", Refusal, c.Expression, text)
		}
	}
	return nil
}

// aboutNumber returns what is wrong with a comparison of a number with text, or "".
func (r review) aboutNumber(c pgrewrite.Comparison) string {
	const wrong = "is a number, but is compared with text, and SQLite puts every number before every text: "
	isNumber := c.Constant.Type == record.Integer || c.Constant.Type == record.Real
	if c.Type == pgvalue.Text && c.Computed && c.Ordered && c.Parameter > 0 && isNumber {
		return "is text, but is compared with a number: give text, or compute a number, as unixepoch() does for a time"
	}
	if !c.Type.IsNumber() || c.Constant.Type != record.Text || isNumeral(c.Constant.Data) && !c.Computed {
		return ""
	}
	// A column of numbers may hold text. A test for equality finds it, and a read may exclude it.
	empty := c.Constant.Data == ""
	risky := c.Ordered && !empty
	if r.writes {
		risky = c.Ordered || c.Negated && !empty
	}
	_, isTime := formatOf(c.Constant)
	switch {
	case isTime && (risky || r.writes || c.Parameter == 0):
		return fmt.Sprintf(wrong+"write unixepoch(%.80s) for seconds, or unixepoch(%.80[1]s) * 1000 for milliseconds, as in the built-in tables", c.Other)
	case isNumeral(c.Constant.Data):
		return fmt.Sprintf(wrong+"write CAST(%.80s AS NUMERIC)", c.Other)
	case !risky:
		return ""
	}
	return fmt.Sprintf(wrong+"give a number; if the column holds text, write CAST(%.80s AS TEXT)", c.Expression)
}

// isNumeral reports whether a column of numbers converts a text to a number.
func isNumeral(text string) bool {
	_, err := strconv.ParseFloat(strings.TrimSpace(text), 64)
	return err == nil && !strings.ContainsAny(text, "nNxX_") // Go also knows inf, NaN and 0x1p4
}
