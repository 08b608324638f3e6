package subscription_test

import (
	"fmt"
	"math"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/subscription"
)

// BenchmarkCommitToEvent measures a write and the event that it causes, while other watches
// are followed that the write does not affect.
func BenchmarkCommitToEvent(b *testing.B) {
	for _, others := range []int{0, 10, 10_000} {
		for name, sql := range map[string]string{"keyed": "SELECT id, port FROM m WHERE id = 'mine'", "query": "SELECT count(*), max(port) FROM m"} {
			b.Run(fmt.Sprintf("others=%d/%s", others, name), func(b *testing.B) {
				n := newNode(b, subscription.Config{})
				for i := range others {
					n.watch("SELECT id, port FROM m WHERE id = ?", fmt.Sprint("other", i))
				}
				n.exec("INSERT INTO m (id, port) VALUES ('mine', 0)")
				r := n.watch(sql)
				port := 0
				b.ReportAllocs()
				for b.Loop() {
					port++
					n.exec("UPDATE m SET port = ? WHERE id = 'mine'", port)
					cs, err := r.w.Next(b.Context(), r.last)
					if err != nil {
						b.Fatal(err)
					}
					r.last = cs[len(cs)-1].ID
				}
			})
		}
	}
}

// BenchmarkUnconcerned measures a write that affects none of many watches.
func BenchmarkUnconcerned(b *testing.B) {
	for _, watches := range []int{0, 10, 10_000} {
		b.Run(fmt.Sprintf("watches=%d", watches), func(b *testing.B) {
			n := newNode(b, subscription.Config{})
			for i := range watches {
				n.watch("SELECT id, port FROM m WHERE id = ?", fmt.Sprint("other", i))
			}
			port := 0
			b.ReportAllocs()
			for b.Loop() {
				port++
				n.exec("INSERT OR REPLACE INTO m (id, port) VALUES ('mine', ?)", port)
			}
		})
	}
}

// The cost of a change depends on the affected watches only. 300 watches of other keys are
// not checked and allocate nothing.
func TestUnconcernedWatchesCostNothing(t *testing.T) {
	n := newNode(t, subscription.Config{})
	key, err := record.EncodeKey(record.Of("mine"))
	if err != nil {
		t.Fatal(err)
	}
	cost := func() float64 {
		row := store.Row{record.Of("mine"), record.Of("web"), record.Of(int64(1)), {}}
		c := store.Change{Table: "m", Key: key, New: row, OldKnown: true}
		if got := subscription.Concerned(n.e, c); got != 1 {
			t.Fatalf("a change concerns %d watches, want 1", got)
		}
		least := math.Inf(1) // the node runs in the same process and sometimes allocates
		for range 10 {
			least = min(least, testing.AllocsPerRun(100, func() { subscription.Concerned(n.e, c) }))
		}
		return least
	}
	n.watch("SELECT id, port FROM m WHERE id = 'mine'")
	before := cost()
	for i := range 300 {
		w, err := n.e.Open(t.Context(), "SELECT id, port FROM m WHERE id = ?", values([]any{fmt.Sprint("other", i)}))
		if err != nil {
			t.Fatal(err)
		}
		defer w.Release()
	}
	n.quiet()
	looks := subscription.Looks(n.e)
	if after := cost(); after > before {
		t.Errorf("%v allocations beside 300 watches, %v beside none", after, before)
	}
	for i := range 20 {
		n.exec("INSERT OR REPLACE INTO m (id, port) VALUES ('nobody', ?)", i)
	}
	n.quiet()
	if after := subscription.Looks(n.e); after != looks {
		t.Errorf("20 changes that concern nobody made %v looks", after-looks)
	}
}
