package postgres

import (
	"context"
	"errors"
	"strings"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/spool"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite/mergedsql"
	"github.com/firebreak-dev/firebreak/internal/engine/store/throttle"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgrewrite"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/sqlstate"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/sqladvice"
)

const dialectHint = "Statements are in SQLite's dialect, not in PostgreSQL's."

// sqliteErrors has the codes for SQLite's messages. SQLite has one code for most of these, and a
// router gets only the message.
var sqliteErrors = [...]struct {
	text string
	code sqlstate.Code
	hint string
}{
	{"UNIQUE constraint failed", sqlstate.UniqueViolation, ""},
	{"NOT NULL constraint failed", sqlstate.NotNullViolation, ""},
	{"CHECK constraint failed", sqlstate.CheckViolation, ""},
	{"constraint failed", sqlstate.ConstraintViolation, ""},
	{"no such table", sqlstate.UnknownTable, ""},
	{"no such column", sqlstate.UnknownColumn, ""},
	{"has no column named", sqlstate.UnknownColumn, ""},
	{"ambiguous column name", sqlstate.AmbiguousColumn, ""},
	{"no such function: now", sqlstate.UnknownFunction, "SQLite has datetime('now') and unixepoch()."},
	{"no such function", sqlstate.UnknownFunction, dialectHint},
	{"syntax error", sqlstate.SyntaxError, dialectHint},
	{"unrecognized token", sqlstate.SyntaxError, dialectHint},
	{"incomplete input", sqlstate.SyntaxError, ""},
	{"is not allowed here", sqlstate.NotPermitted, ""},
	{sqladvice.Refusal, sqlstate.TypeMismatch, ""},
	{"datatype mismatch", sqlstate.TypeMismatch, ""},
	{"cannot store", sqlstate.TypeMismatch, ""},
	{"malformed JSON", sqlstate.BadData, ""},
	{"integer overflow", sqlstate.BadData, ""},
	{"over the limit", sqlstate.OverLimit, ""},
	{"too big", sqlstate.OverLimit, ""},
	{"disk is full", sqlstate.OutOfResources, ""},
	{"disk I/O error", sqlstate.Internal, ""},
}

// errorOf returns an error as a client gets it.
func errorOf(err error) *sqlstate.Error {
	var (
		known   *sqlstate.Error
		limit   *sqlite.LimitError
		local   *mergedsql.LimitError
		idle    *sqlite.TimeoutError
		owner   *store.NotOwnerError
		waiting *store.NotBegunError
	)
	text := strings.TrimPrefix(err.Error(), "query: ")
	switch {
	case errors.As(err, &known):
		return known
	case errors.Is(err, context.Canceled):
		return sqlstate.Canceled.Errorf("the statement was canceled")
	case errors.As(err, &idle):
		return sqlstate.TransactionTimeout.Errorf("%s", text).WithHint("Send BEGIN … COMMIT in one query, as psql -c does. If the transaction needs more time, split it into smaller ones.")
	case errors.As(err, &waiting), errors.Is(err, store.ErrClosed):
		return sqlstate.NotReady.Errorf("%s", text)
	case errors.Is(err, sqlite.ErrWaited):
		return sqlstate.Canceled.Errorf("the statement was canceled: %v", sqlite.ErrWaited)
	case errors.As(err, &limit) && limit.What == "time", errors.Is(err, context.DeadlineExceeded):
		return sqlstate.Canceled.Errorf("the statement took too long").WithHint("SET statement_timeout allows up to %.0f s.", maxTimeout.Seconds())
	case errors.As(err, &limit), errors.As(err, &local), errors.Is(err, store.ErrTooLarge):
		return sqlstate.OverLimit.Errorf("%s", text)
	case errors.Is(err, throttle.ErrFull), errors.Is(err, spool.ErrNoSpace), errors.Is(err, sqlite.ErrNearlyFull):
		return sqlstate.OutOfResources.Errorf("%s", text)
	case errors.As(err, &owner):
		return sqlstate.NotPermitted.Errorf("%s", text)
	}
	if e := pgrewrite.Failure(text); e != nil {
		return e
	}
	for _, e := range sqliteErrors {
		if strings.Contains(text, e.text) {
			return &sqlstate.Error{Code: e.code, Message: text, Hint: e.hint}
		}
	}
	return sqlstate.InvalidStatement.Errorf("%s", text)
}

func response(severity string, e *sqlstate.Error) pgproto3.ErrorResponse {
	r := pgproto3.ErrorResponse{
		Severity: severity, SeverityUnlocalized: severity, Code: string(e.Code), Message: cString(e.Message), Hint: cString(e.Hint),
	}
	if e == errChanged {
		r.Routine = "RevalidateCachedQuery" // JDBC knows the error by this
	}
	return r
}

// cString makes a text fit for a field of the protocol that ends at a NUL byte. A region may send
// any name or message.
func cString(text string) string {
	return strings.ToValidUTF8(strings.ReplaceAll(text, "\x00", "\uFFFD"), "\uFFFD")
}
