package postgres

import (
	"context"
	"fmt"

	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/engine/store/throttle"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/sqlstate"
)

// transaction is the state of a session's transaction. Without BEGIN, a transaction ends with the
// simple query or at Sync.
type transaction struct {
	block  bool                // BEGIN has opened it
	failed bool                // an error has aborted the block, and the client has not rolled back yet
	writes *sqlite.Transaction // nil before the first write

	reads       []pastRead // only if the client wants a snapshot
	savepoints  []savepoint
	unusedLocal bool  // no statement has followed SET LOCAL
	commitError error // set while the latest ROLLBACK TO has failed
}

// unlock undoes all writes, and gives up the write lock.
func (t *transaction) unlock() {
	if t.writes != nil {
		t.writes.Rollback()
		t.writes = nil
	}
}

// status returns the state as ReadyForQuery has it.
func (t *transaction) status() byte {
	switch {
	case t.failed:
		return 'E'
	case t.block:
		return 'T'
	}
	return 'I'
}

var errFailed = sqlstate.FailedTransaction.Errorf("an error has aborted the transaction").WithHint("End it with ROLLBACK.")

// lock takes the node's write lock, unless the transaction has it.
func (s *session) lock(ctx context.Context, verb string) (err error) {
	switch {
	case s.readOnly != "":
		return sqlstate.ReadOnly.Errorf("cannot run %s in a read-only session", verb).WithHint("%s", s.readOnly)
	case s.settings.get(transactionReadOnly) == "on":
		return sqlstate.ReadOnly.Errorf("cannot run %s in a read-only transaction", verb)
	case s.wantsSnapshot():
		return sqlstate.NotSupported.Errorf("cannot run %s at the isolation level %s", verb, s.settings.get(transactionIsolation)).
			WithHint("Use READ COMMITTED. To read a row and then change it, use BEGIN IMMEDIATE.")
	case s.transaction.writes == nil:
		wait, cancel := context.WithTimeout(ctx, s.settings.timeout())
		defer cancel()
		s.transaction.writes, err = s.server.cfg.Writer.Transaction(s.withClient(wait))
	}
	return err
}

// withClient names this session as the client of writes.
func (s *session) withClient(ctx context.Context) context.Context {
	application := s.settings.get("application_name")
	return throttle.WithClient(ctx, func() string {
		return fmt.Sprintf("PostgreSQL user %.40q at %v, application %.40q", s.user, s.raw.RemoteAddr(), application)
	})
}

// commit ends the transaction, also if it fails.
func (s *session) commit(ctx context.Context) error {
	if writes := s.transaction.writes; writes != nil {
		s.transaction.writes = nil
		if _, err := writes.Commit(); err != nil {
			s.rollback()
			return err
		}
		writes.AwaitLimit(s.withClient(ctx))
	}
	s.settings.commit()
	for name, p := range s.portals {
		if !p.hold {
			s.closePortal(name)
		}
	}
	s.committedPortal = s.lastPortal
	s.transaction = transaction{}
	return nil
}

func (s *session) rollback() {
	s.transaction.unlock()
	s.settings.rollback()
	s.closePortalsAfter(s.committedPortal)
	s.transaction = transaction{}
}

// abort follows an error. A block stays open until the client ends it, and keeps what a return to one
// of its savepoints needs.
func (s *session) abort() {
	t := &s.transaction
	if !t.block {
		s.rollback()
		return
	}
	t.failed = true
	latest := savepoint{lastPortal: s.committedPortal}
	if len(t.savepoints) > 0 {
		latest = t.savepoints[len(t.savepoints)-1]
	}
	s.closePortalsAfter(latest.lastPortal)
	if latest.writes == nil {
		t.unlock()
	}
}

// endImplicit commits, unless a block is open.
func (s *session) endImplicit(ctx context.Context) error {
	if s.transaction.block {
		return nil
	}
	if s.transaction.unusedLocal {
		s.warn(sqlstate.NoTransaction.Errorf("SET LOCAL has no effect outside of a transaction").WithHint("Send BEGIN first, or send SET LOCAL and your statement in one query."))
	}
	return s.commit(ctx)
}
