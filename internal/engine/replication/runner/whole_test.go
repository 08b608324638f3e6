package runner_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
)

// observed is a store that calls took, unless that is nil, after it has applied pages.
type observed struct {
	store.Store
	node *node
	took func(*node)
}

func (s observed) Receive(why store.Purpose) store.Receiver {
	return observedReceiver{s.Store.Receive(why), s}
}

type observedReceiver struct {
	store.Receiver
	of observed
}

func (r observedReceiver) Take(ctx context.Context, pages ...store.Page) error {
	err := r.Receiver.Take(ctx, pages...)
	if r.of.took != nil {
		r.of.took(r.of.node)
	}
	return err
}

func TestANodeThatMissedTransactionsShowsEachWholeOrNotAtAll(t *testing.T) {
	const transactions, rows = 4, 20
	dir, net := t.TempDir(), newCluster(t)
	a := start(t, net, dir, "a", true)
	var last store.Commit
	for i := range transactions { // together more than an answer takes from the log
		var err error
		last, err = a.db.Update(t.Context(), func(tx store.Tx) error {
			err := tx.Put("things", store.Row{record.Of("a"), record.Of(fmt.Sprint(i)), record.Of(i)})
			for j := range rows {
				err = errors.Join(err, tx.Put("notes", store.Row{record.Of(fmt.Sprintf("%d-%020000d", j, i)), record.Of(i)}))
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	var complete atomic.Bool
	net.took = func(n *node) {
		shared, owned := len(n.rows("notes")), len(n.rows("things"))
		if shared != rows*owned {
			t.Errorf("%d shared rows beside %d owned ones", shared, owned)
		}
		complete.Store(owned == transactions)
	}
	b := start(t, net, dir, "b", false)
	b.has(last.Point)
	if b.stop(); !complete.Load() {
		t.Error("the rows did not come by a sync")
	}
}
