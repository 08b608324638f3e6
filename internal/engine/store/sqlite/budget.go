package sqlite

import (
	"cmp"
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store/throttle"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
)

// Budget limits how much this node writes. Writes beyond it are delayed.
type Budget struct {
	Rate  int // records per second; zero means no budget
	Burst int // records at once after a pause; zero means ten seconds' worth

	Rewrites throttle.Config
	Client   func(context.Context) string // describes the caller of a delayed write; nil means throttle.Client
}

// bucket is the token bucket of a budget.
type bucket struct {
	*rate.Limiter
	// large is the records of the last transaction of several changesets, until the bucket has
	// recovered from it. Only SQL waits for those: the worker's machines must not.
	large atomic.Int64
}

// bucket returns a full token bucket for the budget, or nil if there is no budget.
func (b Budget) bucket() *bucket {
	if b.Rate <= 0 {
		return nil
	}
	return &bucket{Limiter: rate.NewLimiter(rate.Limit(b.Rate), cmp.Or(max(b.Burst, 0), 10*b.Rate))}
}

// spend takes the records of a commit from the budget. That may overdraw it, because a
// transaction commits whole.
func (db *DB) spend(records int) {
	if db.budget == nil {
		return
	}
	if records > record.MaxRecords {
		db.budget.large.Store(int64(records))
	} else if db.budget.Tokens() >= 0 {
		db.budget.large.Store(0)
	}
	// A limiter refuses to reserve more than its burst at once.
	for burst := db.budget.Burst(); records > 0; records -= burst {
		db.budget.ReserveN(time.Now(), min(records, burst))
	}
}

// left returns the tokens that are left for a write. It is negative if the write must wait.
func (b *bucket) left(sql bool) float64 {
	if sql {
		return b.Tokens()
	}
	return b.Tokens() + float64(b.large.Load())
}

// rewriteCost returns the least cost of a rewritten row. It is zero until only a tenth of the burst
// is left, and then slows rewrites to the bucket's rate or less. So a loop of small rows leaves that
// reserve to other clients.
func (b *bucket) rewriteCost() time.Duration {
	if b == nil {
		return 0
	}
	reserve := float64(b.Burst()) / 10
	left := max(b.left(false), reserve/2)
	if left > reserve {
		return 0
	}
	return time.Duration(reserve / left / float64(b.Limit()) * float64(time.Second))
}

// delay waits until this node is within its budget of records again.
func (db *DB) delay(ctx context.Context, sql bool) (waited time.Duration, err error) {
	if db.budget == nil || db.budget.left(sql) >= 0 || throttle.ModeOf(ctx) != throttle.BeforeCommit {
		return 0, nil
	}
	return db.wait(ctx, func() error {
		perSecond := db.cfg.Budget.Rate
		for left := db.budget.left(sql); left < 0; left = db.budget.left(sql) {
			refill := time.Duration(-left / float64(perSecond) * float64(time.Second))
			if err := backoff.Wait(ctx, refill+time.Millisecond); err != nil {
				return fmt.Errorf("write was delayed by this node's rate limit of %d records a second: %w", perSecond, err)
			}
		}
		return nil
	})
}

// wait calls until without the caller's lock, and counts its time as a delay.
func (db *DB) wait(ctx context.Context, until func() error) (time.Duration, error) {
	defer throttle.Unlock(ctx)()
	defer db.storm.Delay()()
	start := time.Now()
	err := until()
	waited := time.Since(start)
	db.metrics.delayed.Add(waited.Seconds())
	if waited > time.Second {
		db.delayLog.Do(func() {
			cause, _ := db.storm.Cause(0)
			db.cfg.Logger.Warn("local write was delayed: this node is over its write rate limit",
				"waited", waited, "table", cause.Table, "client", cause.Client)
		})
	}
	return waited, err
}
