package fileimport

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/corrosion"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
)

// Table describes the table that receives the rows.
type Table struct {
	Name     string
	Columns  []string
	Types    map[string]string // declared type by column name in lower case
	Required []string          // columns that are NOT NULL
	Key      []string          // empty: there is no key, so rows are always added
	Computed []string          // columns that cannot be written
}

func (t Table) kind(column string) kind { return kindOf(t.Types[strings.ToLower(column)]) }

// holdsDates reports whether a column is declared as DATE, DATETIME or TIMESTAMP.
func (t Table) holdsDates(column string) bool {
	declared := strings.ToUpper(t.Types[strings.ToLower(column)])
	return strings.HasPrefix(declared, "DATE") || strings.HasPrefix(declared, "TIMESTAMP")
}

// Unknown returns the error that a column does not exist or cannot be written.
func (t Table) Unknown(column string) error {
	if contains(t.Computed, column) {
		return fmt.Errorf("column %s of table %s is a generated column: leave it out", column, t.Name)
	}
	return fmt.Errorf("table %s has no column %s (it has %s)", t.Name, quotedName(column), strings.Join(t.Columns, ", "))
}

// quotedName returns a name for messages. It is quoted if it contains invisible
// characters or spaces at its ends.
func quotedName(name string) string {
	if q := strconv.Quote(name); len(q) != len(name)+2 || strings.TrimSpace(name) != name || name == "" {
		return q
	}
	return name
}

func contains(names []string, name string) bool {
	return slices.ContainsFunc(names, func(n string) bool { return strings.EqualFold(n, name) })
}

// columnsSQL describes the columns of a table.
const columnsSQL = `SELECT t.name, x.name, x.pk, x.hidden, x.type, x."notnull"
	FROM pragma_table_list t, pragma_table_xinfo(t.name) x
	WHERE t.schema = 'main' AND t.type = 'table' AND t.name = ? COLLATE NOCASE ORDER BY x.cid`

// target returns the description of a table on the node.
func (im *Importer) target(ctx context.Context, name string) (Table, error) {
	t := Table{Name: name, Types: map[string]string{}}
	answer, err := im.node.Read(ctx, columnsSQL, record.Of(name))
	if err != nil {
		return t, err
	}
	key := map[int64]string{}
	for _, row := range answer.Rows {
		t.Name = row[0].Data
		column, inKey, computed, declared, required := row[1].Data, row[2].Int, row[3].Int != 0, row[4].Data, row[5].Int != 0
		if inKey > 0 {
			key[inKey] = column
		}
		if computed {
			t.Computed = append(t.Computed, column)
			continue
		}
		t.Columns = append(t.Columns, column)
		t.Types[strings.ToLower(column)] = declared
		if required {
			t.Required = append(t.Required, column)
		}
	}
	for i := range len(key) {
		t.Key = append(t.Key, key[int64(i)+1])
	}
	switch {
	case corrosion.IsInternal(t.Name):
		return t, exit.Usagef(
			"cannot import into the internal table %s: to load machines, use 'firebreak machine publish -f FILE'", t.Name)
	case len(t.Columns) == 0:
		return t, exit.Usagef("the node has no table %s: create it with 'firebreak schema apply'", name)
	case len(t.Key) == 0:
		im.Note("table %s has no primary key: rows are appended, so importing twice duplicates them",
			t.Name)
	}
	return t, nil
}
