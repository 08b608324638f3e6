package watch

import (
	"context"
	"fmt"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/sqlvalue"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// tableRow is a row (nil if there is none) and the definition of its table when the row
// was read. Columns may be added and removed while clients watch.
type tableRow struct {
	of  *schema.Table
	row store.Row
}

// rowEvents returns the events for changed rows of a table.
func (s *session) rowEvents(ctx context.Context, table string, keys []record.Key) ([]*regionv1.WatchResponse, error) {
	rows, err := s.readRows(ctx, table, keys)
	if err != nil {
		return nil, err
	}
	columns, width := rows[0].of.Names(), len(rows[0].of.Key) // all rows are from one table
	var out []*regionv1.WatchResponse
	for i, r := range rows {
		if r.row != nil {
			out = append(out, &regionv1.WatchResponse{Event: &regionv1.WatchResponse_Row{
				Row: &regionv1.WatchRow{Table: table, Columns: columns, Row: sqlvalue.ToRow(r.row)}}})
			continue
		}
		key, err := keys[i].Columns()
		if err != nil {
			return nil, fmt.Errorf("watch table %s: %w", table, err)
		}
		if len(key) != width {
			continue // belongs to an earlier table of the same name
		}
		out = append(out, &regionv1.WatchResponse{Event: &regionv1.WatchResponse_Deleted{
			Deleted: &regionv1.WatchRow{Table: table, Columns: columns[:width], Row: sqlvalue.ToRow(key)}}})
	}
	return out, nil
}

// readRows returns a row for each key. It reads a row again if the table's columns have
// changed since it was cached.
func (s *session) readRows(ctx context.Context, table string, keys []record.Key) ([]tableRow, error) {
	all := make([]Target, len(keys))
	for i, k := range keys {
		all[i] = Target{Table: table, Key: k}
	}
	for {
		rows, err := s.Hub.rowCache.get(ctx, all, s.readTable)
		if err != nil {
			return nil, err
		}
		var old []Target
		tables := s.Reader.Store.Tables()
		now := slices.IndexFunc(tables, func(t schema.Table) bool { return t.Name == table })
		for i, r := range rows {
			if now < 0 || !r.of.SameRows(tables[now]) {
				old = append(old, all[i])
			}
		}
		if len(old) == 0 {
			return rows, nil
		}
		s.Hub.rowCache.invalidate(old)
	}
}

// readTable reads rows of one table from the store.
func (s *Server) readTable(ctx context.Context, all []Target) ([]tableRow, error) {
	keys := make([]record.Key, len(all))
	for i, w := range all {
		keys[i] = w.Key
	}
	rows, t, err := s.Reader.Rows(ctx, all[0].Table, keys)
	if err != nil {
		return nil, err
	}
	out := make([]tableRow, len(rows))
	for i, row := range rows {
		out[i] = tableRow{&t, row}
	}
	return out, nil
}
