package postgres

import (
	"sync/atomic"

	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/sqlstate"
)

// budget limits the bytes that a session holds, or all sessions together. Safe for concurrent use.
type budget struct {
	what  string // for the error
	limit int64
	whole *budget // of all sessions; nil if this is that one
	used  atomic.Int64
}

// reserve adds n bytes, unless they are over the limit.
func (b *budget) reserve(n int64) error {
	var err error
	if b.used.Add(n) > b.limit {
		err = sqlstate.OutOfResources.Errorf("%s are over the limit of %d MiB", b.what, b.limit>>20).
			WithHint("Select fewer rows, or close statements and cursors.")
	} else if b.whole != nil {
		err = b.whole.reserve(n)
	}
	if err != nil {
		b.used.Add(-n)
	}
	return err
}

// release gives n bytes back.
func (b *budget) release(n int64) {
	for ; b != nil; b = b.whole {
		b.used.Add(-n)
	}
}
