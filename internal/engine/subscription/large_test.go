package subscription_test

import (
	"errors"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/subscription"
)

const manyRows = "WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s LIMIT ?) INSERT INTO m (id, port) SELECT i, 1 FROM s"

func TestAReaderGetsAllOfATransactionWithMoreChangesThanAreKept(t *testing.T) {
	n := newNode(t, subscription.Config{Keep: 5})
	const sql = "SELECT id, port FROM m"
	r := n.watch(sql)
	n.exec(manyRows, 1500)
	r.settle(sql)
	n.exec("DELETE FROM m")
	r.settle(sql)
	if err := r.w.Check(n.ctx(), 1000); !errors.Is(err, subscription.ErrBehind) {
		t.Errorf("changes of the first transaction: %v", err)
	}
}

func TestUpdatesWaitForAReaderOfALargeTransaction(t *testing.T) {
	n := newNode(t, subscription.Config{})
	u, err := n.e.Updates(n.ctx(), "m")
	if err != nil {
		t.Fatal(err)
	}
	defer u.Close()
	const sql, rows = "SELECT port FROM m WHERE id = 'last'", 11_000
	r := n.watch(sql)
	n.exec(manyRows, rows)
	n.exec("INSERT INTO m (id, port) VALUES ('last', 1)")
	r.settle(sql) // so all changes wait
	for got := 0; got <= rows; {
		keys, err := u.Next(n.ctx())
		if err != nil {
			t.Fatal(err)
		}
		got += len(keys)
	}
}

func TestTheTimeToStoreALargeStepDoesNotDelayTheNext(t *testing.T) {
	clock := newClock()
	n := newNode(t, subscription.Config{Now: clock.now})
	const sql = "SELECT id, port FROM m"
	r := n.watch(sql)
	n.quiet()
	if err := subscription.StallJournal(n.e, func() { n.exec(manyRows, 500) }, func() { clock.forward(5 * time.Second) }); err != nil {
		t.Fatal(err)
	}
	r.settle(sql)
	n.quiet()
	if pause := subscription.Pause(r.w); pause != 0 {
		t.Errorf("the query took no time, and the next run waits for %v", pause)
	}
}
