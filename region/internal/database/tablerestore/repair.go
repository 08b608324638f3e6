package tablerestore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// Limits of a result.
const (
	maxKeys     = 5
	maxKeyBytes = 60
	maxWorkers  = 256
)

// repair is the restore of one table.
type repair struct {
	sqlite.Match
	restorer *Restorer
	request  *regionv1.RestoreTablesRequest
	table    schema.Table
	upsert   string // takes the key and the columns
	remove   string // takes the key
	result   *regionv1.RestoredTable
}

func newRepair(r *Restorer, m sqlite.Match, t schema.Table, request *regionv1.RestoreTablesRequest) *repair {
	name := schema.Quote(m.Table)
	key := list(m.Key, "%s")
	all := slices.Concat(m.Key, m.Columns)
	onConflict := "NOTHING"
	if len(m.Columns) > 0 {
		onConflict = "UPDATE SET " + list(m.Columns, "%[1]s = excluded.%[1]s")
	}
	return &repair{
		Match: m, restorer: r, request: request, table: t,
		upsert: fmt.Sprintf("INSERT INTO %s (%s) VALUES (%s) ON CONFLICT (%s) DO %s", name, list(all, "%s"), parameters(all), key, onConflict),
		remove: fmt.Sprintf("DELETE FROM %s WHERE (%s) = (%s)", name, key, parameters(m.Key)),
		result: &regionv1.RestoredTable{
			Table: m.Table, AddedColumns: m.Added, DroppedColumns: m.Dropped,
			Returned: &regionv1.RestoredRows{}, Changed: &regionv1.RestoredRows{},
			Newer: &regionv1.RestoredRows{}, Refused: &regionv1.RestoredRows{},
		},
	}
}

// list formats each quoted name, and separates them with commas.
func list(names []string, format string) string {
	out := make([]string, len(names))
	for i, name := range names {
		out[i] = fmt.Sprintf(format, schema.Quote(name))
	}
	return strings.Join(out, ", ")
}

func parameters(names []string) string { return "?" + strings.Repeat(", ?", len(names)-1) }

// handle counts the rows of a page, and writes those that the request asks for.
func (p *repair) handle(ctx context.Context, page []sqlite.ComparedRow) error {
	var batch []sqlite.ComparedRow
	for _, row := range page {
		mustChange := row.Verdict != sqlite.Same && (row.Verdict != sqlite.OnlyDatabase || p.request.GetDeleteNewer())
		switch {
		case p.table.Kind == record.Owned && row.Row[0].Data != string(p.restorer.cfg.Node):
			if mustChange {
				p.addWorker(row.Row[0].Data)
			}
		case mustChange && p.request.GetWrite():
			batch = append(batch, row)
		default:
			p.count(row)
		}
	}
	if len(batch) == 0 {
		return nil
	}
	if err := p.restorer.checkRoom(0); err != nil {
		return err
	}
	return p.write(ctx, batch)
}

// write writes rows in one transaction. If that fails, it tries each half: the table may refuse a single
// row, and a busy node may finish a smaller transaction in time.
func (p *repair) write(ctx context.Context, batch []sqlite.ComparedRow) error {
	var request sqlite.Request
	for _, row := range batch {
		sql := p.upsert
		if row.Verdict == sqlite.OnlyDatabase {
			sql = p.remove
		}
		request.Statements = append(request.Statements, sqlite.Statement{SQL: sql, Args: row.Row})
	}
	_, _, err := p.restorer.cfg.DB.Exec(ctx, request)
	switch {
	case err == nil:
		for _, row := range batch {
			p.count(row)
		}
		return nil
	case len(batch) > 1 && (sqlite.RefusesRow(err) || errors.As(err, new(*sqlite.LimitError))):
		if err := p.write(ctx, batch[:len(batch)/2]); err != nil {
			return err
		}
		return p.write(ctx, batch[len(batch)/2:])
	case sqlite.RefusesRow(err):
		if p.result.RefusedWhy == "" {
			p.result.RefusedWhy = strings.ToValidUTF8(strings.TrimPrefix(err.Error(), "exec: statement 1: "), "?")
		}
		p.add(p.result.Refused, batch[0])
		return nil
	}
	return err
}

func (p *repair) count(row sqlite.ComparedRow) {
	switch row.Verdict {
	case sqlite.Same:
		p.result.Unchanged++
	case sqlite.Different:
		p.add(p.result.Changed, row)
	case sqlite.OnlyCopy:
		p.add(p.result.Returned, row)
	case sqlite.OnlyDatabase:
		p.add(p.result.Newer, row)
	}
}

func (p *repair) add(to *regionv1.RestoredRows, row sqlite.ComparedRow) {
	to.Count++
	if len(to.Keys) == maxKeys {
		return
	}
	values := make([]string, len(p.Key))
	for i := range values {
		values[i] = schema.Literal(row.Row[i])
	}
	key := strings.Join(values, ", ")
	if len(key) > maxKeyBytes {
		key = key[:maxKeyBytes] + "…"
	}
	to.Keys = append(to.Keys, strings.ToValidUTF8(key, "?"))
}

func (p *repair) addWorker(name string) {
	if all := p.result.OtherWorkers; len(all) < maxWorkers && !slices.Contains(all, name) {
		p.result.OtherWorkers = append(all, name)
	}
}
