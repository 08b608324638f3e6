package pgcatalog

import (
	"errors"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgcatalog/pgselect"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/sqlstate"
)

func TestEachRowOfAJoinCountsBeforeItIsSorted(t *testing.T) {
	c := &catalog{needed: map[string]bool{}, joined: maxJoined - 1000}
	s, err := pgselect.Translate(c, `SELECT 1 FROM pg_type a, pg_type b, pg_am c ORDER BY a.oid + b.oid LIMIT 1`, nil)
	if err == nil {
		_, err = c.run(t.Context(), s.SQL)
	}
	if e, ok := errors.AsType[*sqlstate.Error](err); !ok || e.Code != sqlstate.OverLimit {
		t.Errorf("got %v, want the limit", err)
	}
}
