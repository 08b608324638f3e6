package subscription

import (
	"context"

	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
)

// recoverJournal replaces the journal whenever it is found damaged. All watches then end
// with ErrLost, and their readers must start again.
func (e *Engine) recoverJournal(ctx context.Context) error {
	for {
		select {
		case <-e.currentJournal().damaged:
		case <-ctx.Done():
			return nil
		}
		err := e.replaceJournal()
		if err == nil {
			e.metrics.renewed.Inc()
			e.cfg.Logger.Error("the watch journal was damaged and has been recreated; check the disk", "path", e.cfg.Path)
			continue
		}
		e.cfg.Logger.Error("cannot recreate the damaged watch journal yet; queries cannot be watched until then", "err", err)
		if backoff.Wait(ctx, sweepEvery) != nil {
			return nil
		}
	}
}

// replaceJournal opens an empty journal. The damaged one is not closed, because its locks
// may be held forever.
func (e *Engine) replaceJournal() error {
	j, _, _, err := openJournal(e.cfg.Path, uint64(e.cfg.Keep), e.knowsPosition)
	if err != nil {
		return err
	}
	e.journal.Store(j)
	var old []*result
	e.mu.Lock()
	for _, w := range e.byID {
		w.mu.Lock()
		old = append(old, e.removeLocked(w, ErrLost))
		w.mu.Unlock()
	}
	e.mu.Unlock()
	for _, r := range old {
		e.oldResults.retire(r)
	}
	return nil
}

// removeLocked ends and removes w. It returns the result that readers may still read.
// Called with e.mu and w.mu held.
func (e *Engine) removeLocked(w *Watch, why error) *result {
	if !w.resting {
		e.index.remove(w)
		e.cfg.DB.TellOld(!e.index.empty())
		e.bytes.Add(int64(-w.content.bytes))
		w.setOrigins(nil)
		w.resting, w.content.bytes = true, 0
	}
	if w.err == nil {
		w.fail(why)
	}
	delete(e.byID, w.id)
	if text := watchKey(w.sql, w.args); e.byText[text] == w {
		delete(e.byText, text)
	}
	old := w.content.latest
	w.content.latest = nil
	return old
}
