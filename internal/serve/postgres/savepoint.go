package postgres

import (
	"maps"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/serve/postgres/sqlstate"
)

const (
	maxSavepoints    = 100
	maxSavepointName = 255
)

// savepoint is a place in a transaction. Drivers set one before statements that may fail. A node
// cannot undo a part of a transaction's writes, so a client can return only to one before the first.
type savepoint struct {
	name           string
	afterWrite     bool
	current, local map[string]string // the settings
}

func (s *session) setSavepoint(w words) error {
	name, t := w.name(), &s.transaction
	switch {
	case !t.block:
		return sqlstate.NoTransaction.Errorf("SAVEPOINT needs a transaction").WithHint("Send BEGIN first.")
	case len(t.savepoints) == maxSavepoints || len(name) > maxSavepointName:
		return sqlstate.OverLimit.Errorf("a transaction may have at most %d savepoints, with names of at most %d bytes", maxSavepoints, maxSavepointName)
	}
	t.savepoints = append(t.savepoints, savepoint{name, t.writes != nil, maps.Clone(s.settings.current), maps.Clone(s.settings.local)})
	return w.end()
}

// findSavepoint returns the index of the latest savepoint that w names.
func (s *session) findSavepoint(w words) (int, error) {
	w.skip("SAVEPOINT")
	name := w.name()
	for i, point := range slices.Backward(s.transaction.savepoints) {
		if point.name == name {
			return i, w.end()
		}
	}
	return 0, sqlstate.UnknownSavepoint.Errorf("savepoint %.60q does not exist", name)
}

func (s *session) releaseSavepoint(w words) error {
	i, err := s.findSavepoint(w)
	if err == nil {
		s.transaction.savepoints = s.transaction.savepoints[:i]
	}
	return err
}

func (s *session) rollbackTo(w words) error {
	i, err := s.findSavepoint(w)
	if err != nil {
		return err
	}
	kept := s.transaction.savepoints[:i+1]
	if kept[i].afterWrite {
		return sqlstate.NotSupported.Errorf("ROLLBACK TO is not supported for a savepoint that was created after a write").WithHint("Roll back the whole transaction.")
	}
	s.rollback()
	s.transaction = transaction{block: true, savepoints: kept}
	s.settings.current, s.settings.local = maps.Clone(kept[i].current), maps.Clone(kept[i].local)
	return nil
}
