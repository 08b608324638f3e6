package sqlite

import (
	"context"
	"fmt"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
)

// lookupBatch is the number of rows that one call of SQLite reads. They share their memory, so a
// caller that keeps one value keeps them all.
const lookupBatch = 16

func (s *snapshot) Lookup(name string, keys []record.Value, fn func(int, store.Row) error) error {
	t := s.tables.ByName[name]
	if t == nil || t.Kind == 0 {
		return fmt.Errorf("table %s is unknown", name)
	}
	width := len(t.Key)
	if len(keys)%width != 0 {
		return fmt.Errorf("table %s: the keys have %d values, but each needs %d", name, len(keys), width)
	}
	return s.read(func(ctx context.Context, c *dbfile.Conn) error {
		var batch dbfile.Batch
		var row []record.Value
		done := 0
		for part := range slices.Chunk(keys, lookupBatch*width) {
			if err := ctx.Err(); err != nil {
				return err
			}
			batch.Reset()
			for key := range slices.Chunk(part, width) {
				batch.Add(key)
			}
			rows, runs, err := c.Many(t.GetRow, &batch)
			if err != nil {
				return err
			}
			for end := done + runs; done < end; {
				var found bool
				row, found = rows.Next(row[:0])
				if !found { // the end of this key's result
					done++
				} else if err := fn(done, row); err != nil {
					return err
				}
			}
		}
		return nil
	})
}
