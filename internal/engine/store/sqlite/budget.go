package sqlite

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"golang.org/x/time/rate"

	"github.com/firebreak-dev/firebreak/internal/host/backoff"
)

// Budget limits how many records this node writes. Writes beyond it are delayed, not refused.
type Budget struct {
	Rate  int // records per second; zero means no budget
	Burst int // records at once after a pause; zero means ten seconds' worth
}

// limiter returns a full token bucket for the budget, or nil if there is no budget.
func (b Budget) limiter() *rate.Limiter {
	if b.Rate <= 0 {
		return nil
	}
	return rate.NewLimiter(rate.Limit(b.Rate), cmp.Or(max(b.Burst, 0), 10*b.Rate))
}

// spend takes the records of a commit from the budget. That may overdraw it, because a
// changeset is never split.
func (db *DB) spend(records int) {
	if db.budget == nil {
		return
	}
	// A limiter refuses to reserve more than its burst at once.
	for burst := db.budget.Burst(); records > 0; records -= burst {
		db.budget.ReserveN(time.Now(), min(records, burst))
	}
}

// delay waits until this node is within its budget again.
func (db *DB) delay(ctx context.Context) (waited time.Duration, err error) {
	if db.budget == nil {
		return 0, nil
	}
	start, perSecond := time.Now(), db.cfg.Budget.Rate
	for left := db.budget.Tokens(); left < 0; left = db.budget.Tokens() {
		refill := time.Duration(-left / float64(perSecond) * float64(time.Second))
		if err := backoff.Wait(ctx, refill+time.Millisecond); err != nil {
			return 0, fmt.Errorf("delayed: this node writes more than %d records a second: %w", perSecond, err)
		}
		waited = time.Since(start)
	}
	db.metrics.delayed.Add(waited.Seconds())
	if waited > time.Second {
		db.cfg.Logger.Warn("local write was delayed: this node writes more than its budget",
			"rate", perSecond, "waited", waited)
	}
	return waited, nil
}
