package dbfile

import (
	"errors"
	"fmt"
	"slices"

	"github.com/mattn/go-sqlite3"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile/native"
)

// ParametersError says that the number of values differs from the number of parameters of a
// statement.
type ParametersError struct{ Want, Given int }

func (e *ParametersError) Error() string {
	return fmt.Sprintf("statement has %d parameters, but %d values were given", e.Want, e.Given)
}

// Bind returns the values for the parameters of a prepared statement, in their order.
func Bind(p *sqlite3.SQLiteStmt, s Statement) ([]record.Value, error) {
	want := p.NumInput()
	if len(s.Named) == 0 {
		if want != len(s.Args) {
			return nil, &ParametersError{want, len(s.Args)}
		}
		return s.Args, nil
	}
	if len(s.Args) > 0 {
		return nil, errors.New("both positional and named parameters were given: use only one kind")
	}
	n, err := native.Of(p)
	if err != nil {
		return nil, err
	}
	names := n.Params()
	for name := range s.Named {
		if !slices.Contains(names, name) {
			return nil, fmt.Errorf("parameter %q is not in the statement (include the prefix in the name, as in %q)", name, ":name")
		}
	}
	args := make([]record.Value, want)
	for i, name := range names {
		v, ok := s.Named[name]
		if !ok {
			return nil, fmt.Errorf("parameter %d (%q) has no value", i+1, name)
		}
		args[i] = v
	}
	return args, nil
}

// userLimits are SQLite's limits for statements of users.
var userLimits = [...]struct{ id, limit int }{
	{sqlite3.SQLITE_LIMIT_LENGTH, 16 << 20},
	{sqlite3.SQLITE_LIMIT_SQL_LENGTH, sqltext.MaxStatement},
	{sqlite3.SQLITE_LIMIT_EXPR_DEPTH, 1000},
	{sqlite3.SQLITE_LIMIT_COMPOUND_SELECT, 500},
	{sqlite3.SQLITE_LIMIT_COLUMN, 1000},
	{sqlite3.SQLITE_LIMIT_ATTACHED, 0},
	{sqlite3.SQLITE_LIMIT_LIKE_PATTERN_LENGTH, 1000},
	{sqlite3.SQLITE_LIMIT_VARIABLE_NUMBER, maxArgs},
	{sqlite3.SQLITE_LIMIT_WORKER_THREADS, 0},
}

// LimitUser sets the limits for statements of users. Reset restores the limits that the connection
// had.
func (c *Conn) LimitUser() (reset func()) {
	was := userLimits
	for i, l := range userLimits {
		was[i].limit = c.Driver.GetLimit(l.id)
		c.Driver.SetLimit(l.id, l.limit)
	}
	return func() {
		for _, l := range was {
			c.Driver.SetLimit(l.id, l.limit)
		}
	}
}

// Statement is an SQL statement with its parameters, either by position or by name.
type Statement struct {
	SQL   string
	Args  []record.Value
	Named map[string]record.Value // names include their prefix, as in ":p"

	Reviewed bool // the caller has checked its comparisons, so the [Reviewer] is not asked
}

// size returns the bytes of the text and the parameters.
func (s Statement) size() int {
	n := len(s.SQL)
	for _, v := range s.Args {
		n += len(v.Data)
	}
	for _, v := range s.Named {
		n += len(v.Data)
	}
	return n
}
