package sqlite_test

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/hlc"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
)

// BenchmarkPush applies changesets of a peer, 64 in one call, that replace rows of an
// owned or a shared table.
func BenchmarkPush(b *testing.B) {
	const together, rows = 64, 1000
	for _, kind := range []record.Kind{record.Owned, record.Shared} {
		b.Run("kind="+kind.String(), func(b *testing.B) {
			db := openAt(b, filepath.Join(b.TempDir(), "node.db"), sqlite.Config{Durability: sqlite.OS})
			b.ReportAllocs()
			var v record.Sequence
			for b.Loop() {
				cs := make([]record.Changeset, together)
				for i := range cs {
					v++
					id, text := fmt.Sprint(v%rows), fmt.Sprint("text ", v)
					r := machineRecord("w2", id, text)
					if kind == record.Shared {
						r = noteAt(b, id, text, hlc.Timestamp(v))
					}
					cs[i] = pushed(peer, v, r)
				}
				for _, o := range push(b, db, cs...) {
					if o.Status != store.Applied || o.Withheld > 0 {
						b.Fatalf("outcome %+v", o)
					}
				}
			}
		})
	}
}

// A merge uses its buffers again, so an update of a peer needs few allocations.
func TestAnUpdateOfAPeerAllocatesLittle(t *testing.T) {
	const runs, most = 200, 12
	db := openAt(t, filepath.Join(t.TempDir(), "node.db"), sqlite.Config{Durability: sqlite.OS})
	db.TellOld(false)
	var cs []record.Changeset
	for v := range record.Sequence(runs + 1) {
		cs = append(cs, pushed(peer, v+1, machineRecord("w2", "m", fmt.Sprint("app-", v))))
	}
	got := testing.AllocsPerRun(runs, func() {
		if out, err := db.Push(t.Context(), cs[:1]); err != nil || out[0].Status != store.Applied {
			t.Fatal(out, err)
		}
		cs = cs[1:]
	})
	if got > most {
		t.Errorf("%v allocations, want at most %d", got, most)
	}
}
