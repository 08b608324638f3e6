package sqlite

import (
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
)

// scratch is memory that writes use again. It belongs to the holder of the write lock.
type scratch struct {
	writes            []rowWrite
	sources           []source
	seen              map[record.Key]bool
	keys, rows, sides dbfile.Batch
	log               []byte
	row               []record.Value
	next              batch
	lists             [rowStatements][]*rowWrite
}

// batch returns how many of the first writes can be merged together: those of one
// table, each with another key.
func (s *scratch) batch(writes []rowWrite) int {
	t, n := writes[0].table, 1
	if t == nil {
		return 1
	}
	if s.seen == nil {
		s.seen = map[record.Key]bool{}
	}
	clear(s.seen)
	for ; n < len(writes) && writes[n].table == t; n++ {
		s.seen[writes[n-1].Key] = true
		if s.seen[writes[n].Key] {
			break
		}
	}
	return n
}
