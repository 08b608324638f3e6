package reporter

import (
	"context"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
)

// token is a request of a global node for a confirmation.
type token struct {
	global  int
	token   uint64
	arrived time.Time
}

// addToken stores a token. It replaces an older token of the same global node.
func (r *Reporter) addToken(t token) {
	r.mu.Lock()
	r.tokens = append(slices.DeleteFunc(r.tokens, func(o token) bool { return o.global == t.global }), t)
	r.mu.Unlock()
	wakeup.Send(r.wake)
}

func (r *Reporter) takeTokens() []token {
	r.mu.Lock()
	defer r.mu.Unlock()
	asked := r.tokens
	r.tokens = nil
	return asked
}

// answerTokens passes tokens to the loop once this node has caught up with its region,
// so that a confirmation covers everything that the live nodes had when its token
// arrived. One wait covers all tokens that arrived before it began.
func (r *Reporter) answerTokens(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-r.wake:
		}
		asked := r.takeTokens()
		if len(asked) == 0 || !r.confirms.Load() {
			continue // another node confirms, or none may
		}
		if !r.mayConfirm() || !r.waitCaughtUp(ctx) {
			r.metrics.unconfirmed.Add(float64(len(asked)))
			continue
		}
		select {
		case r.caughtUpTokens <- asked:
		case <-ctx.Done():
			return nil
		}
	}
}

func (r *Reporter) waitCaughtUp(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	if err := r.cfg.View.WaitCaughtUp(ctx); err != nil {
		r.cfg.Logger.Debug("cannot confirm that the region's reported apps are current: this node has not caught up", "err", err)
		return false
	}
	return r.mayConfirm()
}

// mayConfirm reports whether this node's rows are complete enough for a confirmation.
func (r *Reporter) mayConfirm() bool { return r.cfg.View.Fit() || r.cfg.Alone() }
