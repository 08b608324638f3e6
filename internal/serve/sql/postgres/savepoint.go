package postgres

import (
	"cmp"
	"maps"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/sqlstate"
)

const (
	maxSavepoints    = 100
	maxSavepointName = 255
)

// savepoint is a place in a transaction. Drivers set one before statements that may fail.
type savepoint struct {
	name           string
	writes         *sqlite.Savepoint // nil if the transaction did not have the write lock yet
	lastPortal     int64             // number of the latest portal before it
	current, local map[string]string // the settings
}

func (s *session) setSavepoint(w words) error {
	t := &s.transaction
	name, err := w.lastIdentifier()
	switch {
	case err != nil:
		return err
	case !t.block:
		return sqlstate.NoTransaction.Errorf("SAVEPOINT needs a transaction").WithHint("Send BEGIN first.")
	case len(t.savepoints) == maxSavepoints || len(name) > maxSavepointName:
		return sqlstate.OverLimit.Errorf("a transaction may have at most %d savepoints, with names of at most %d bytes", maxSavepoints, maxSavepointName)
	}
	point := savepoint{name: name, lastPortal: s.lastPortal, current: maps.Clone(s.settings.current), local: maps.Clone(s.settings.local)}
	if t.writes != nil {
		stored, err := t.writes.Savepoint()
		if err != nil {
			return err
		}
		point.writes = &stored
	}
	t.savepoints = append(t.savepoints, point)
	return nil
}

// findSavepoint returns the index of the latest savepoint that w names.
func (s *session) findSavepoint(w words) (int, error) {
	w.skip("SAVEPOINT")
	name, err := w.lastIdentifier()
	if err != nil {
		return 0, err
	}
	for i, point := range slices.Backward(s.transaction.savepoints) {
		if point.name == name {
			return i, nil
		}
	}
	return 0, sqlstate.UnknownSavepoint.Errorf("savepoint %.60q does not exist", name)
}

func (s *session) releaseSavepoint(w words) error {
	i, err := s.findSavepoint(w)
	if err != nil {
		return err
	}
	t := &s.transaction
	released := t.savepoints[i:]
	if first := slices.IndexFunc(released, func(p savepoint) bool { return p.writes != nil }); first >= 0 {
		if err := t.writes.Release(*released[first].writes); err != nil {
			return err
		}
	}
	t.savepoints = t.savepoints[:i]
	return nil
}

// rollbackTo runs ROLLBACK TO. Some drivers only log its error and then commit, so the transaction
// keeps the error for COMMIT.
func (s *session) rollbackTo(w words) error {
	t := &s.transaction
	i, err := s.findSavepoint(w)
	if err != nil {
		t.commitError = lostTransaction(err)
		return err
	}
	point := t.savepoints[i]
	if point.writes == nil {
		t.unlock()
	} else if err := t.writes.RollbackTo(*point.writes); err != nil {
		t.commitError = lostTransaction(err)
		return t.commitError
	}
	t.savepoints = t.savepoints[:i+1]
	t.failed = false
	t.commitError = nil
	s.closePortalsAfter(point.lastPortal)
	s.settings.current = maps.Clone(point.current)
	s.settings.local = maps.Clone(point.local)
	return nil
}

// lostTransaction returns the error for a transaction that could not return to a savepoint. It does
// not have the code of a statement's error, which the application may expect and ignore.
func lostTransaction(cause error) error {
	e := errorOf(cause)
	if e.Code == sqlstate.TransactionTimeout {
		return e
	}
	return sqlstate.RolledBack.Errorf("ROLLBACK TO failed, and the whole transaction was rolled back: %s", e.Message).
		WithHint("%s", cmp.Or(e.Hint, "Nothing was written. Fix the cause, and run the transaction again."))
}
