package postgres

import (
	"context"
	"maps"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgrewrite"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/sqlstate"
)

// command runs a statement about the session, and returns its tag.
func (s *session) command(ctx context.Context, p *portal) (tag string, err error) {
	st := p.statement
	w := words(st.tokens[1:])
	switch st.verb {
	case "BEGIN", "START":
		return "BEGIN", s.begin(ctx, w)
	case "COMMIT", "END", "ROLLBACK", "ABORT":
		return s.end(ctx, w, st.verb == "COMMIT" || st.verb == "END")
	case "SAVEPOINT":
		return "SAVEPOINT", s.setSavepoint(w)
	case "RELEASE":
		return "RELEASE", s.releaseSavepoint(w)
	case "SET":
		return "SET", s.set(w)
	case "RESET":
		return "RESET", s.reset(w)
	case "DEALLOCATE":
		return s.deallocate(w)
	case "DISCARD":
		if w.skip("ALL") {
			s.settings.resetAll()
			s.closeStatements()
			s.closePortalsAfter(0)
			return "DISCARD ALL", w.end()
		}
		return "DISCARD", nil // there are no plans, sequences or temporary tables
	case "FETCH":
		return "", s.fetch(ctx, p)
	case "MOVE":
		return s.move(ctx, p)
	case "CLOSE":
		return s.closeCursor(w)
	}
	return st.verb, nil // UNLISTEN, which pools send; nothing can listen
}

func (s *session) begin(ctx context.Context, w words) error {
	if s.transaction.block {
		s.warn(sqlstate.InTransaction.Errorf("there is already a transaction in progress"))
	}
	immediate := w.skip("IMMEDIATE") || w.skip("EXCLUSIVE")
	w.skip("DEFERRED")
	_ = w.skip("TRANSACTION") || w.skip("WORK")
	err := s.setModes(w, "transaction_")
	if err == nil && immediate {
		err = s.lock(ctx, "BEGIN IMMEDIATE")
	}
	s.transaction.block = s.transaction.block || err == nil
	return err
}

// setModes sets the modes of this transaction or of all later ones, as the prefix says.
func (s *session) setModes(w words, prefix string) (err error) {
	for len(w) > 0 && err == nil {
		switch {
		case w.skip(","), w.skip("DEFERRABLE"), w.skip("NOT", "DEFERRABLE"):
		case w.skip("READ", "ONLY"):
			err = s.settings.set(prefix+"read_only", "on", false)
		case w.skip("READ", "WRITE"):
			err = s.settings.set(prefix+"read_only", "off", false)
		case w.skip("ISOLATION", "LEVEL", "SERIALIZABLE"):
			err = s.settings.set(prefix+"isolation", "serializable", false)
		case w.skip("ISOLATION", "LEVEL"):
			err = s.settings.set(prefix+"isolation", w.name()+" "+w.name(), false)
		default:
			err = w.end()
		}
	}
	return err
}

func (s *session) end(ctx context.Context, w words, commit bool) (tag string, err error) {
	_ = w.skip("TRANSACTION") || w.skip("WORK")
	w.skip("AND", "NO", "CHAIN")
	if !commit && w.skip("TO") {
		return "ROLLBACK", s.rollbackTo(w)
	}
	if err := w.end(); err != nil {
		return "", err
	}
	if !s.transaction.block {
		s.warn(sqlstate.NoTransaction.Errorf("there is no transaction in progress"))
	}
	if commit && !s.transaction.failed {
		return "COMMIT", s.commit(ctx)
	}
	if commit {
		err = s.transaction.commitError
	}
	s.rollback()
	return "ROLLBACK", err
}

func (s *session) set(w words) error {
	if w.skip("SESSION", "CHARACTERISTICS", "AS", "TRANSACTION") {
		return s.setModes(w, "default_transaction_")
	}
	local := !w.skip("SESSION") && w.skip("LOCAL")
	s.transaction.unusedLocal = local
	var name string
	switch {
	case w.skip("TRANSACTION"):
		return s.setModes(w, "transaction_")
	case w.skip("TIME", "ZONE"):
		name = "timezone"
	case w.skip("NAMES"):
		name = "client_encoding"
	case w.skip("ROLE"), w.skip("AUTHORIZATION"):
		return sqlstate.NotSupported.Errorf("SET ROLE is not supported").WithHint("The client's certificate determines the role.")
	default:
		name = w.name()
		_ = w.skip("=") || w.skip("TO")
	}
	if len(w) == 0 || slices.ContainsFunc(w, func(t pgrewrite.Token) bool { return t.Kind == sqltext.Parameter }) {
		return sqlstate.SyntaxError.Errorf("SET needs a name and a literal value, not a parameter")
	}
	if _, ok := known[name]; !ok && !isOurs(name) { // tools set much that means nothing here
		s.warn(sqlstate.Warning.Errorf("the setting %.60s has no effect", name))
		return nil
	}
	if len(w) == 1 && w.skip("DEFAULT") {
		return s.settings.set(name, s.settings.atStart(name), local)
	}
	return s.settings.set(name, w.value(), local)
}

func (s *session) reset(w words) error {
	if w.skip("ALL") {
		s.settings.resetAll()
		return nil
	}
	name := w.name()
	if _, ok := known[name]; !ok && !isOurs(name) {
		return nil
	}
	return s.settings.set(name, s.settings.atStart(name), false)
}

func (s *session) deallocate(w words) (tag string, err error) {
	if w.skip("PREPARE"); w.skip("ALL") {
		s.closeStatements()
		return "DEALLOCATE ALL", nil
	}
	name := w.value()
	if _, err := s.statement(name); err != nil {
		return "", err
	}
	s.closeStatement(name)
	return "DEALLOCATE", nil
}

func (s *session) show(w words, out *Result) error {
	if w.skip("ALL") {
		out.SetColumns([]string{"name", "setting"})
		values := s.settings.all()
		for _, name := range slices.Sorted(maps.Keys(values)) {
			if err := out.Add("", []record.Value{record.Of(name), record.Of(values[name])}); err != nil {
				return err
			}
		}
		return nil
	}
	var name string
	switch {
	case w.skip("TRANSACTION", "ISOLATION", "LEVEL"):
		name = transactionIsolation
	case w.skip("TIME", "ZONE"):
		name = "timezone"
	default:
		name = w.name()
	}
	if err := s.settings.checkName(name); err != nil {
		return err
	}
	out.SetColumns([]string{name})
	return out.Add("", []record.Value{record.Of(s.settings.get(name))})
}
