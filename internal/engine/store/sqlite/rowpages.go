package sqlite

import (
	"context"
	"fmt"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store/layout"
)

// rowPage is how many bytes of rows one SELECT reads.
const rowPage = 64 << 10

// rowPages reads the rows and tombstones of a table in the order of their keys, a page at a time.
type rowPages struct {
	table *layout.Table
	owner record.Node    // only the rows of this node; empty for all
	after []record.Value // the last key that was read
}

// next calls fn for the keys of the next page. For a tombstone, the columns of the row are NULL.
// The arguments of fn are valid until fn returns. If fn returns an error for a key, the next page
// begins with that key.
func (p *rowPages) next(ctx context.Context, c *dbfile.Conn, fn func(s *stored, key []record.Value) error) (more bool, err error) {
	if err := ctx.Err(); err != nil {
		return false, err
	}
	sql, args := pageOf(p.table, p.owner, p.after)
	width, keys := sideWidth(p.table), len(p.table.Key)
	var s stored
	return c.First(sql, args, rowPage, func(r []record.Value) error {
		s = stored{}
		readMetadata(p.table, r[:width], &s)
		key := r[width : width+keys]
		s.row = store.Row(r[width+keys:])
		err := fn(&s, key)
		if err == nil {
			p.after = append(p.after[:0], key...)
		}
		return err
	})
}

// eachRow calls fn as rowPages.next does, for all keys of a table.
func eachRow(ctx context.Context, c *dbfile.Conn, t *layout.Table, fn func(s *stored, key []record.Value) error) (err error) {
	rows := rowPages{table: t}
	for more := true; more && err == nil; {
		more, err = rows.next(ctx, c, fn)
	}
	return err
}

// sideWidth returns the number of columns of t's metadata.
func sideWidth(t *layout.Table) int {
	if t.Kind == record.Owned {
		return 1
	}
	return layout.MetaWidth
}

// pageOf returns a SELECT of metadata, key and row for the next keys after one, tombstones
// included. For a key without a row, the columns of the row are NULL. An owner limits it to the
// rows of a node.
func pageOf(t *layout.Table, owner record.Node, after []record.Value) (string, []record.Value) {
	cols := layout.QuoteAll(t.Names())
	key := cols[:len(t.Key)]
	first, from := "r.", t.Metadata+" r LEFT JOIN "+schema.Quote(t.Name)+" t"
	if t.Kind == record.Owned { // few owned rows have metadata
		first, from = "t.", schema.Quote(t.Name)+" t LEFT JOIN "+t.Metadata+" r"
	}
	var where []string
	var args []record.Value
	if owner != "" {
		where, args = append(where, first+key[0]+" = ?"), append(args, record.Of(string(owner)))
	}
	if after != nil {
		rest := key
		if owner != "" && len(key) > 1 { // with the owner in both conditions, SQLite would read all its rows up to after
			rest, after = key[1:], after[1:]
		}
		where, args = append(where, fmt.Sprintf("(%s) > (%s)", layout.List(layout.Prefix(first, rest)), layout.Placeholders(len(rest)))), append(args, after...)
	}
	sql := "SELECT " + t.MetadataColumns() + ", " + layout.List(layout.Prefix(first, key)) + ", " + layout.List(layout.Prefix("t.", cols)) + " FROM " + from + " ON " + layout.SameKey(key, "t.", "r.")
	if len(where) > 0 {
		sql += " WHERE " + strings.Join(where, " AND ")
	}
	return sql + " ORDER BY " + layout.List(layout.Prefix(first, key)), args
}
