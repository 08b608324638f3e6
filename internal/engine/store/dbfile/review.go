package dbfile

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile/native"
)

// Column is a column as its table declares it.
type Column struct {
	Name      string // in lower case
	Type      string // in upper case; empty for ANY in a STRICT table, which converts nothing
	Default   string // SQL; empty for none
	Generated bool
}

// Reviewer reviews a statement of a user when it is prepared. Tables has the tables and views that
// it uses, by name in lower case. The result, unless it is nil, decides about each run.
type Reviewer func(sql string, tables map[string][]Column) func(args []record.Value) error

// PrepareReviewed is [Conn.PrepareUser] with a review, which may be nil. A write fails where it would
// store a text as a number, in a column that is not meant for numbers.
func (c *Conn) PrepareReviewed(sql string, review Reviewer, allowed ...string) (*UserStatement, error) {
	p, err := c.PrepareUser(sql, allowed...)
	if err != nil {
		return nil, err
	}
	u := &UserStatement{Stmt: p, Wrote: c.Guard.Wrote, DDL: c.Guard.DDL}
	tables := map[string][]Column{}
	for _, table := range append(c.Guard.read, u.Wrote...) {
		if tables[table], err = c.declared(table); err != nil {
			return nil, errors.Join(err, p.Close())
		}
	}
	if review != nil {
		u.check = review(sql, tables)
	}
	if u.DDL || len(u.Wrote) == 0 {
		return u, nil
	}
	if safe := keepingText(sql, u.Wrote[0], tables[u.Wrote[0]]); safe != sql {
		_ = p.Close()
		u.Stmt, err = c.PrepareUser(safe, allowed...)
	}
	return u, err
}

const columnsSQL = `SELECT lower(name), iif(type = 'ANY' AND (SELECT strict FROM pragma_table_list(?1)), '', upper(type)), dflt_value, hidden
	FROM pragma_table_xinfo(?1)`

// declared returns the columns of a table or view.
func (c *Conn) declared(table string) ([]Column, error) {
	columns, ok := c.Users.columns[table]
	if ok {
		return columns, nil
	}
	err := c.Rows(context.Background(), columnsSQL, []driver.Value{table}, func(r []record.Value) error {
		columns = append(columns, Column{Name: r[0].Data, Type: r[1].Data, Default: r[2].Data, Generated: r[3].Int != 0})
		return nil
	})
	if err == nil && columns != nil && c.Users.columns != nil {
		c.Users.columns[table] = columns
	}
	return columns, err
}

// keepingText passes the values for such columns through [native.KeepText]. A trigger or a CHECK
// would see them only after the conversion.
func keepingText(sql, table string, columns []Column) string {
	var stored []string
	calls := map[string]string{}
	for _, c := range columns {
		if c.Generated {
			continue
		}
		stored = append(stored, c.Name)
		if schema.ConvertsText(c.Type) {
			label := record.Of(fmt.Sprintf("the %s column %s.%s", c.Type, table, c.Name))
			holdsNumbers := strings.HasPrefix(c.Type, "JSON") || c.Type == "ANY"
			calls[c.Name] = fmt.Sprint(schema.Literal(label), ", ", record.Of(holdsNumbers))
		}
	}
	if len(calls) == 0 {
		return sql
	}
	return sqltext.WrapStored(sql, stored, native.KeepText, calls)
}
