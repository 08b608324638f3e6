package sqlite_test

import (
	"context"
	"errors"
	"fmt"

	"github.com/firebreak-dev/firebreak/internal/engine/hlc"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/sqlfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
)

// writeUntilKilled writes own rows and a peer's, of every kind, and prints each
// changeset once it is acknowledged: "+ID POINT" for a row that it has put, "-ID
// POINT" for one that went, "=POINT" for a peer's.
func writeUntilKilled(ctx context.Context, db *sqlite.DB) {
	tables, err := sqlfile.ParseSQL(sqlite.TestSchema)
	dieOf(err)
	boot, before := db.Incarnation().Boot, db.At("w2")
	for i := 1; ; i++ {
		id, last := rowOf(boot, i), rowOf(boot, i-1)
		note := store.Row{record.Of(id), record.Of("x"), record.Of(i)}
		c, err := db.Update(ctx, func(x store.Tx) error {
			if i%3 == 0 {
				if err := x.Delete("machines", record.Of("w1"), record.Of(last)); err != nil {
					return err
				}
			}
			return errors.Join(x.Put("machines", machine("w1", id, "web")), x.Put("notes", note))
		})
		dieOf(err)
		theirs := pushed(record.Incarnation{Node: "w2", Boot: boot, Bits: 1}, record.Sequence(i),
			recordOf(tables[0], machine("w2", fmt.Sprint(i%20), id), ""), recordOf(tables[1], store.Row{record.Of("w2"), {}, record.Of(i)}, record.TimestampOrder(hlc.Timestamp(i))))
		if i == 1 {
			theirs.Prev = before
		}
		out, err := db.Push(ctx, []record.Changeset{theirs})
		if dieOf(err); out[0].Status != store.Applied {
			dieOf(fmt.Errorf("%v after %v: %+v", theirs.Position(), before, out))
		}
		if i%3 == 0 {
			fmt.Printf("-%s %v\n", last, c.Point)
		}
		fmt.Printf("+%s %v\n", id, c.Point)
		fmt.Printf("=%s@%d .\n", theirs.Incarnation, i)
	}
}

func rowOf(boot uint64, i int) string { return fmt.Sprintf("b%d-%d", boot, i) }
