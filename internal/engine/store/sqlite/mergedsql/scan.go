package mergedsql

import (
	"context"
	"database/sql/driver"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
)

const binary = "BINARY"

// NoLimit is the Limit of a scan that needs all rows that meet its conditions.
const NoLimit = -1

// Scan is one use of a table by a statement. The statement has the same result over any rows that
// include those of all its scans.
type Scan struct {
	Table      int   // position in the statement's tables
	Columns    []int // the columns that it reads
	Conditions []Condition

	// The scan needs only its first Limit rows in this Order. Only the sole scan of a statement
	// has a limit above 0.
	Limit int64
	Order []Order
}

// Condition compares a column with constants. It means the same in any table whose column has the
// same affinity.
type Condition struct {
	Column    int
	Op        string // in SQL; an equality is IN with one value
	Collation string // empty for the column's own
	Values    []record.Value
}

// Order is a term of ORDER BY.
type Order struct {
	Column     int
	Descending bool
	Nulls      string // NULLS FIRST, NULLS LAST, or empty
}

// Scans returns what a statement reads of its tables, which need no parts yet.
func (e *Engine) Scans(ctx context.Context, s Statement) (scans []Scan, err error) {
	sql, err := oneSelect(s.SQL)
	if err != nil {
		return nil, err
	}
	err = e.withDatabase(ctx, s.Tables, true, func(ctx context.Context, db *database) error {
		p := newProbe(sql, s.Args)
		found, err := db.explain(ctx, p.sql)
		if err != nil { // report the error in the user's words, or do without conditions
			found, err = db.explain(ctx, sql)
			for i := range found {
				found[i].Constraints = nil
			}
		}
		scans = nil
		for _, d := range found {
			scans = append(scans, p.scan(d, s.Tables[d.Table], len(found) == 1))
		}
		return err
	})
	if want := len(sqltext.Parameters(sql)); err == nil && want != len(s.Args) {
		return nil, &dbfile.ParametersError{Want: want, Given: len(s.Args)}
	}
	return scans, err
}

// description is a scan as native.Table describes it.
type description struct {
	Table       int
	Used        uint64 // a bit for each column; the last bit stands for all further columns
	Constraints []constraint
	Others      int // the number of constraints that are not described
	Order       []Order
}

type constraint struct {
	Column, Op int
	Collation  string
	Type       record.Type
	Bits       int64
	Hex        string
}

// The operators of https://www.sqlite.org/c3ref/c_index_constraint_eq.html
const (
	opLimit  = 73
	opOffset = 74
)

var operators = map[int]string{
	2: "IN", 4: ">", 8: "<=", 16: "<", 32: ">=", 65: "LIKE", 66: "GLOB", 68: "<>", 69: "IS NOT", 70: "IS NOT", 71: "IS", 72: "IS",
}

func (c constraint) value() record.Value {
	switch c.Type {
	case record.Integer:
		return record.Int(c.Bits)
	case record.Real:
		return record.Of(math.Float64frombits(uint64(c.Bits)))
	}
	data, _ := hex.DecodeString(c.Hex) // the table has written it
	return record.Value{Type: c.Type, Data: string(data)}
}

// explain returns the scans of the plan that SQLite chooses for a statement.
func (db *database) explain(ctx context.Context, sql string) (found []description, err error) {
	s, err := db.prepare("EXPLAIN " + sql)
	if err != nil {
		return nil, err
	}
	defer s.Close()
	const opcode, operand = 1, 5
	err = dbfile.ReadRows(ctx, s, make([]driver.Value, s.NumInput()), nil, func(row []record.Value) error {
		if row[opcode].Data != "VFilter" || !strings.HasPrefix(row[operand].Data, "{") {
			return nil
		}
		var d description
		if err := json.Unmarshal([]byte(row[operand].Data), &d); err != nil {
			return fmt.Errorf("read the statement's plan: %w", err)
		}
		found = append(found, d)
		return nil
	})
	return found, err
}

// scan keeps what is safe of a description.
func (p *probe) scan(d description, t Table, sole bool) Scan {
	s := Scan{Table: d.Table, Limit: NoLimit}
	for i := range t.Columns {
		if d.Used&(1<<min(i, 63)) != 0 {
			s.Columns = append(s.Columns, i)
		}
	}
	exact := d.Others == 0 // the conditions select no more rows than the statement
	limited := false
	var limit int64
	for _, c := range d.Constraints {
		if c.Op == opLimit || c.Op == opOffset {
			exact = exact && c.Type == record.Integer && c.Bits >= 0 && c.Bits <= math.MaxInt32
			limited = limited || c.Op == opLimit
			limit += c.Bits
			continue
		}
		condition, safe := p.condition(c, t)
		if safe {
			s.Conditions = append(s.Conditions, condition)
		}
		exact = exact && safe && condition.Collation == ""
	}
	exact = exact && !slices.ContainsFunc(d.Order, func(o Order) bool { return o.Column < 0 }) // the rowid
	if nulls := p.nulls(); len(nulls) == len(d.Order) {
		for i := range d.Order {
			d.Order[i].Nulls = nulls[i]
		}
	} else if p.words["NULLS"] > 0 {
		exact = false
	}
	switch {
	case p.has(len(p.tokens)-2, "LIMIT") && p.tokens[len(p.tokens)-1].Text == "0":
		s.Limit = 0
	case limited && exact && sole && p.plain() && (p.words["ORDER"] == 0 || len(d.Order) > 0):
		s.Limit = limit
		s.Order = d.Order
	}
	return s
}

// plain reports whether SQLite shows the whole WHERE of the statement to its table. It may show
// only a consequence of an OR or of a LIKE with ESCAPE.
func (p *probe) plain() bool {
	return p.words["SELECT"] == 1 && p.words["VALUES"]+p.words["OR"]+p.words["ESCAPE"]+p.words["COLLATE"] == 0
}

// condition returns a condition that every row meets that meets c.
func (p *probe) condition(c constraint, t Table) (_ Condition, safe bool) {
	out := Condition{Column: c.Column, Op: operators[c.Op], Collation: schema.Upper(c.Collation), Values: []record.Value{c.value()}}
	if out.Op == "" || c.Column < 0 {
		return Condition{}, false
	}
	column := t.Columns[c.Column]
	if list, ok := p.lists[out.Values[0].Data]; ok {
		if out.Op != "IN" {
			return Condition{}, false
		}
		out.Values = list
	}
	switch out.Op {
	case "LIKE", "GLOB":
		out.Collation = ""
	case "<>", "IS NOT":
		out.Collation = binary // SQLite does not tell their collation, and this one excludes the fewest rows
	case "<", ">=":
		if c.Type == record.Text && p.words["LIKE"]+p.words["GLOB"] > 0 {
			return Condition{}, false // SQLite may have derived it from a pattern, which also matches blobs
		}
	}
	if out.Collation == column.Collation || out.Collation == binary && column.Collation == "" {
		out.Collation = ""
	}
	// SQLite does not tell whether it compares a number with a text column as text or as a number.
	isNumber := func(v record.Value) bool { return v.Type == record.Integer || v.Type == record.Real }
	pattern := out.Op == "LIKE" || out.Op == "GLOB"
	return out, column.Numeric() && !pattern || !slices.ContainsFunc(out.Values, isNumber)
}
