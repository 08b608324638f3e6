package sqlite

import (
	"errors"
	"slices"
)

// release checks a withheld record again. If the result has changed, it merges the record. If a
// later record has replaced it since it was read, nothing happens.
func (w *work) release(h *withheldRecord) error {
	if now, err := w.withheldFor(h.Table, h.Key); err != nil || now == nil || now.hash != h.hash {
		return err
	}
	writes := make([]rowWrite, 1)
	r := &writes[0]
	if err := w.incoming(r, w.sourceOf(h), h.Record); err != nil {
		return err
	}
	if err := r.check(w); err != nil || r.refusal.reason == h.reason {
		return err
	}
	if err := w.dropWithheld(h); err != nil {
		return err
	}
	return w.merge(writes)
}

// retryWithheld checks all withheld records again, as the schema or the program may have changed.
func (m *merger) retryWithheld() error {
	var table int64 = -1 << 63
	key := []byte{}
	for {
		var withheld []*withheldRecord
		err := m.db.writer.write(mode{}, func(w *work) (err error) {
			withheld, err = w.list(sqlWithheldToRetry, table, key)
			return err
		})
		if err != nil || len(withheld) == 0 {
			return err
		}
		for _, h := range withheld {
			table, key = int64(h.Table), []byte(h.Key)
		}
		if err := m.releaseAll(withheld); err != nil {
			return err
		}
	}
}

// releaseAll calls release for records in one transaction. If that fails, or has ended the process
// before, it releases each by itself.
func (m *merger) releaseAll(withheld []*withheldRecord) error {
	crashed := func(h *withheldRecord) bool { return m.suspects.crashes[h.hash] > 0 }
	if !slices.ContainsFunc(withheld, crashed) {
		err := m.db.writer.write(mode{}, func(w *work) error {
			return catchPanic(func() error {
				for _, h := range withheld {
					if err := w.release(h); err != nil {
						return err
					}
				}
				w.logOtherRows()
				return nil
			})
		})
		if err == nil || isStoreError(err) {
			return err
		}
	}
	for _, h := range withheld {
		if err := m.releaseAlone(h, false); err != nil {
			return err
		}
	}
	return nil
}

// releaseAlone calls release for one record in a savepoint. Unless again is set, it skips records
// that have ended the process too often. It returns only errors of the store itself.
func (m *merger) releaseAlone(h *withheldRecord, again bool) error {
	return m.db.writer.write(mode{}, func(w *work) error {
		if n := m.suspects.crashes[h.hash]; n >= maxCrashes && !again {
			return nil
		}
		m.intents.addAlone(h.hash)
		defer m.intents.clear()
		err := w.inSavepoint(func() error { return w.release(h) })
		if err != nil && !isStoreError(err) {
			m.db.cfg.Logger.Warn("a withheld record still cannot be applied; 'firebreak withheld list' shows why", "hash", h.hash.String(), "err", err)
			return nil
		}
		if err == nil {
			delete(m.suspects.crashes, h.hash)
			err = w.c.Exec(sqlDropCrash, h.hash[:])
		}
		w.logOtherRows()
		return errors.Join(err)
	})
}
