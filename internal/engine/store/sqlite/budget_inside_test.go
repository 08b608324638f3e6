package sqlite

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/store"
)

// A node beyond its own budget is delayed, and told; nothing is refused.
func TestWriterBeyondItsBudgetIsDelayedAndTold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := openInside(t, Config{Budget: Budget{Rate: 10, Burst: 10}, Durability: OS})
		start := time.Now()
		var delayed time.Duration
		for i := range 40 {
			c, err := db.Update(t.Context(), func(x store.Tx) error { return x.Put("machines", bigRow("w1", i)) })
			if err != nil || c.Records != 1 {
				t.Fatalf("write %d: %+v, %v", i, c, err)
			}
			if i < 10 && c.Delayed > 0 {
				t.Errorf("write %d within the budget was delayed by %v", i, c.Delayed)
			}
			delayed += c.Delayed
		}
		if took := time.Since(start); took < 2900*time.Millisecond || delayed < 2*time.Second {
			t.Errorf("40 writes took %v of fake time, %v of it delay: want 30 at 10 a second", took, delayed)
		}
	})
}

func TestACommitLargerThanTheBurstIsPaidInFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := openInside(t, Config{Budget: Budget{Rate: 10, Burst: 10}, Durability: OS})
		db.spend(45)
		if waited, err := db.delay(t.Context(), false); err != nil || waited.Round(10*time.Millisecond) != 3500*time.Millisecond {
			t.Errorf("waited %v, %v: want 35 records at 10 a second", waited, err)
		}
	})
}

func TestOnlySQLWaitsForTheDebtOfALargeTransaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := openInside(t, Config{Budget: Budget{Rate: 1000, Burst: 1000}, Durability: OS})
		waits := func(sql bool, want time.Duration) {
			t.Helper()
			if waited, err := db.delay(t.Context(), sql); err != nil || waited.Round(100*time.Millisecond) != want {
				t.Errorf("sql %v: waited %v, %v; want %v", sql, waited, err, want)
			}
		}
		db.spend(21_000)
		waits(false, 0)
		waits(true, 20*time.Second)
		db.spend(1000)
		waits(false, time.Second)
	})
}
