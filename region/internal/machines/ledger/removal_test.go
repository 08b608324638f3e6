package ledger_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/region/internal/machines/ledger"
)

// counted is a store that counts the rows read from its snapshots.
type counted struct {
	store.Store
	rows *int
}

type countedSnapshot struct {
	store.Snapshot
	rows *int
}

func (c counted) Snapshot(ctx context.Context) (store.Snapshot, error) {
	s, err := c.Store.Snapshot(ctx)
	return countedSnapshot{s, c.rows}, err
}

func (c countedSnapshot) Scan(name string, prefix []record.Value, fn func(store.Row, record.Position, int64) error) error {
	return c.Snapshot.Scan(name, prefix, func(row store.Row, at record.Position, wall int64) error {
		*c.rows++
		return fn(row, at, wall)
	})
}

// On a host that destroys machines all day, very many rows are kept for a day.
func TestDestroyedMachinesAreNotReadInEveryRound(t *testing.T) {
	w := newWorld(t)
	rows := 0
	var err error
	w.Ledger, err = ledger.New(ledger.Config{
		Region: "iad", Worker: "w1", Store: counted{w.store, &rows}, Index: w.hub, Peers: w.peers, Now: func() time.Time { return w.now },
	})
	if err != nil {
		t.Fatal(err)
	}
	w.Remover = ledger.NewRemover(w.Ledger)
	const many = 300
	w.publish(ins(many)...)
	var ids []fleet.MachineID
	for _, m := range ins(many) {
		ids = append(ids, m.Machine.ID)
	}
	w.withdraw(claim.Destroyed, ids...)
	read := func() int {
		rows = 0
		w.settle()
		return rows
	}
	if got := read(); got != many {
		t.Errorf("the first round read %d rows, want %d", got, many)
	}
	for i := range 5 {
		id := fmt.Sprint("job", i)
		w.publish(in(id, claim.Started))
		w.withdraw(claim.Destroyed, fleet.MachineID(id))
		if got := read(); got != 0 {
			t.Errorf("a round after another machine was destroyed read %d rows", got)
		}
	}
	w.publish(in("short", claim.Started))
	w.withdraw(claim.Withdrawn, "short")
	if got := read(); got != 1 || has(w, "short") {
		t.Errorf("the round that removed one row read %d, want 1; it is there: %v", got, has(w, "short"))
	}
	w.now = w.now.Add(time.Minute)
	w.settle() // this call scans the other rows too
	w.now = w.now.Add(24 * time.Hour)
	if w.settle(); has(w, "m0000") || has(w, "job4") {
		t.Error("destroyed machines are there after a day")
	}
}
