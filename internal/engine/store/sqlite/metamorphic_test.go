package sqlite_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/engine/hlc"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/testkit/seeded"
)

// workload is what two starts of each of some nodes wrote over a few keys of every
// kind of table, with all in it that a node may have to withhold.
func workload(t *testing.T, rng *rand.Rand) map[string][]record.Changeset {
	out := map[string][]record.Changeset{}
	for _, node := range []string{"w2", "w3", "w4"} {
		var last record.Position
		for boot := range uint64(2) {
			w := record.Incarnation{Node: record.Node(node), Boot: 10 + boot, Bits: boot + 1}
			for v := 1; v <= 25; v++ {
				records := map[string]record.Record{}
				for range 1 + rng.IntN(4) {
					r := someRecord(t, rng, node, v)
					records[fmt.Sprint(r.Table, r.Key)] = r
				}
				c := pushed(w, record.Sequence(v))
				if v == 1 {
					c.Prev = last
				}
				for _, k := range slices.Sorted(maps.Keys(records)) {
					c.Records = append(c.Records, records[k])
				}
				out[node], last = append(out[node], c), c.Position()
			}
		}
	}
	return out
}

func someRecord(t *testing.T, rng *rand.Rand, node string, v int) record.Record {
	ts := tables(t)
	id := record.Of(string(rune('a' + rng.IntN(5))))
	timestamp := hlc.At(time.Unix(1_700_000_000+int64(rng.IntN(4)), 0)) + hlc.Timestamp(v)
	if rng.IntN(8) == 0 {
		timestamp = hlc.At(time.Date(3001+rng.IntN(2), 1, 1, 0, 0, 0, 0, time.UTC)) // of no clock
	}
	dead := func(r record.Record) record.Record {
		r.Deleted, r.Cells = true, nil
		return r
	}
	row := store.Row{record.Of(node), id, record.Of(fmt.Sprint("app", v)), {}, {}}
	note := store.Row{id, record.Of(fmt.Sprint(node, v)), record.Of(v)}
	switch rng.IntN(10) {
	case 0:
		row[2] = record.Of("bad") // the CHECK refuses it
		return recordOf(ts[0], row, "")
	case 1:
		row[0] = record.Of("w4") // mostly another's
		return recordOf(ts[0], row, "")
	case 2:
		return dead(recordOf(ts[0], row, ""))
	case 3, 4:
		return recordOf(ts[1], note, record.TimestampOrder(timestamp))
	case 5:
		return dead(recordOf(ts[1], note, record.TimestampOrder(timestamp)))
	case 6, 7:
		return recordOf(ts[2], store.Row{id, record.Of(rng.IntN(5)), record.Of(fmt.Sprint(node, v))}, "")
	case 8:
		r := recordOf(ts[1], note, record.TimestampOrder(timestamp))
		r.Table = 4711 // nobody knows it
		return r
	}
	return recordOf(ts[0], row, "")
}

// content is what a store shows and what it has, but for its own node.
func content(t *testing.T, db *sqlite.DB) map[string]any {
	t.Helper()
	s := sums(t, db)
	delete(s.Nodes, "w1")
	var held []string
	for _, h := range withheld(t, db) {
		held = append(held, fmt.Sprint(h.Table, h.Key, h.Point, h.Hash, h.Reason))
	}
	slices.Sort(held)
	return map[string]any{
		"machines": query(t, db, "SELECT * FROM machines ORDER BY worker, id"), "notes": query(t, db, "SELECT * FROM notes ORDER BY id"),
		"grants": query(t, db, "SELECT * FROM grants ORDER BY id"), "sums": s, "withheld": held,
	}
}

// image copies a database as it is on disk at this moment: what a crash of the
// process would leave.
func image(t *testing.T, from, to string) {
	t.Helper()
	for _, ext := range []string{"", "-wal"} {
		data, err := os.ReadFile(from + ext)
		if err == nil {
			err = os.WriteFile(to+ext, data, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

// However a workload comes (the nodes in which order, in how big batches, how
// often, and over how many crashes, some of them of a decoder), the end is the same.
func TestWorkloadEndsEqualHoweverItComes(t *testing.T) {
	seeds := uint64(5)
	if testing.Short() {
		seeds = 1
	}
	for seed := range seeded.Range(t, seeds) {
		rng := rand.New(rand.NewPCG(seed, 5))
		all := workload(t, rng)
		plain := openAt(t, filepath.Join(t.TempDir(), "node.db"), sqlite.Config{Durability: sqlite.OS})
		for _, n := range slices.Sorted(maps.Keys(all)) {
			push(t, plain, all[n]...)
		}
		sound(t, plain)
		if diff := cmp.Diff(content(t, plain), throughCrashes(t, rng, all)); diff != "" {
			t.Fatalf("seed %d (-in order +through crashes):\n%s", seed, diff)
		}
	}
}

func throughCrashes(t *testing.T, rng *rand.Rand, all map[string][]record.Changeset) map[string]any {
	t.Helper()
	dir, n := t.TempDir(), 0
	panics := rng.IntN(200)
	trip := func(string, store.Row) {
		if panics--; panics == 0 {
			panics = 50 + rng.IntN(200)
			panic("once")
		}
	}
	path := func() string { return filepath.Join(dir, fmt.Sprintf("node%d.db", n)) }
	open := func() *sqlite.DB { return openAt(t, path(), sqlite.Config{Trip: trip, Durability: sqlite.OS}) }
	db, rest := open(), maps.Clone(all)
	for len(rest) > 0 {
		var batch []record.Changeset
		for range 1 + rng.IntN(6) {
			names := slices.Sorted(maps.Keys(rest))
			if len(names) == 0 {
				break
			}
			of := names[rng.IntN(len(names))]
			k := min(len(rest[of]), 1+rng.IntN(10))
			batch = append(batch, rest[of][:k]...)
			if rng.IntN(3) == 0 {
				batch = append(batch, all[of][:rng.IntN(5)]...) // once more
			}
			if rest[of] = rest[of][k:]; len(rest[of]) == 0 {
				delete(rest, of)
			}
		}
		for i, o := range push(t, db, batch...) {
			if o.Status != store.Applied && o.Status != store.Known {
				t.Fatalf("%v: %+v", batch[i].Position(), o)
			}
		}
		if rng.IntN(3) == 0 {
			old := path()
			n++
			image(t, old, path())
			db = open()
		}
	}
	sound(t, db)
	return content(t, db)
}
