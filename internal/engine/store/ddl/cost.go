package ddl

import (
	"fmt"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/schemaplan"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/schemarecord"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
)

// Cost is the cost of a step on this node.
type Cost struct {
	Rows  int64         // that it reads or drops
	Pause time.Duration // for which writes have to wait
}

// costsOf returns the cost of each step of a plan.
func costsOf(c *dbfile.Conn, p schemaplan.Plan) ([]Cost, error) {
	out := make([]Cost, len(p.Steps))
	for i, s := range p.Steps {
		a := s.Act
		if s.Act == schemaplan.AddColumn && !slices.ContainsFunc(p.Define, func(d schemarecord.Definition) bool {
			return slices.ContainsFunc(d.Table.Columns, func(c schema.Column) bool { return d.Table.Name == s.Table && c.Name == s.Name && addable(c) })
		}) {
			a = ActRebuild
		}
		if !heavy(a) && s.Act != schemaplan.DropTable && s.Act != schemaplan.DropLocal {
			continue
		}
		var err error
		if out[i].Rows, out[i].Pause, err = pauseOf(c, a, s.Table); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// sampled is how many rows are read to estimate the size of a row.
const sampled = 1000

// pauseOf counts the rows of a table, and estimates how long a step on it blocks writes. Both are
// zero if there is no such table.
func pauseOf(c *dbfile.Conn, a schemaplan.Act, table string) (rows int64, pause time.Duration, err error) {
	r, err := c.Row(`SELECT 1 FROM sqlite_schema WHERE type = 'table' AND lower(name) = ?`, table)
	if err != nil || r == nil {
		return 0, 0, err
	}
	if rows, err = dbfile.Number(c, "SELECT count(*) FROM "+schema.Quote(table)); err != nil {
		return 0, 0, err
	}
	perRow := time.Duration(0)
	switch a {
	case schemaplan.DropIndex:
		perRow = 30 * time.Nanosecond
	case schemaplan.CreateIndex:
		perRow = 1500 * time.Nanosecond
	case ActRebuild:
		perRow = 20 * time.Microsecond
	case schemaplan.DropColumn:
		bytes, err := rowBytes(c, table)
		if err != nil {
			return 0, 0, err
		}
		perRow = 200*time.Nanosecond + time.Duration(bytes)*time.Nanosecond
	}
	return rows, time.Duration(rows) * perRow, nil
}

// rowBytes estimates the average size of a row in bytes.
func rowBytes(c *dbfile.Conn, table string) (int64, error) {
	have, err := dbfile.Columns(c, table)
	if err != nil {
		return 0, err
	}
	sum := "0"
	for name := range have {
		sum += fmt.Sprintf(" + ifnull(octet_length(%s), 0)", schema.Quote(name))
	}
	return dbfile.Number(c, fmt.Sprintf("SELECT CAST(ifnull(avg(%s), 0) AS INTEGER) FROM (SELECT * FROM %s LIMIT %d)", sum, schema.Quote(table), sampled))
}
