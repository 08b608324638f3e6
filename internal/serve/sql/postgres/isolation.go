package postgres

import (
	"context"
	"hash/maphash"

	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/sqlstate"
)

// maxReads limits the reads of a transaction that wants a snapshot, because each repeats all earlier ones.
const maxReads = 64

var rowSeed = maphash.MakeSeed()

// pastRead is a query that a transaction has run, with the checksum of its rows.
type pastRead struct {
	query Query
	sum   uint64
}

// wantsSnapshot reports whether the client asked for one snapshot for the whole transaction, as
// postgres_fdw and DuckDB do. Such a transaction cannot write.
func (s *session) wantsSnapshot() bool {
	level := s.settings.get(transactionIsolation)
	return level == "repeatable read" || level == "serializable"
}

// readRepeatably runs a query, and then the earlier ones of its transaction again. If those give the same
// rows as before, all answers fit one moment. So no idle client holds a snapshot of the database.
func (s *session) readRepeatably(ctx context.Context, q Query, out *Result) error {
	const remedy = "Read the rows in one SELECT, or use READ COMMITTED."
	t := &s.transaction
	size := q.size()
	for _, past := range t.reads {
		size += past.query.size()
	}
	if len(t.reads) == maxReads || size > maxMessage {
		return sqlstate.OverLimit.Errorf("a transaction at this isolation level may have %d reads, with %d MiB of SQL and parameters", maxReads, maxMessage>>20).
			WithHint(remedy)
	}
	out.summed = true
	if err := s.server.cfg.Reader.Read(ctx, q, out); err != nil {
		return err
	}
	for _, past := range t.reads {
		again := s.newResult()
		again.summed = true
		err := s.server.cfg.Reader.Read(ctx, past.query, again)
		again.close()
		if err != nil {
			return err
		}
		if again.sum != past.sum {
			return sqlstate.ConcurrentChange.Errorf("could not serialize access: rows that this transaction has read have changed").
				WithHint("Run the transaction again. " + remedy)
		}
	}
	t.reads = append(t.reads, pastRead{q, out.sum})
	return nil
}

// size returns the bytes of a query's text and values.
func (q Query) size() int {
	n := len(q.SQL)
	for _, arg := range q.Args {
		n += len(arg.Data)
	}
	return n
}
