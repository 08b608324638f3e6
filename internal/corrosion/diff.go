package corrosion

import (
	"context"
	"hash/maphash"
	"iter"
	"maps"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
)

// diff lists the keys whose rows differed while both sides were read. Either side
// may have changed since, so callers read these rows again.
type diff struct {
	sourceRows, targetRows int
	stale                  []key // the target lacks them, or has other values
	extra                  []key // the source lacks them
}

// diff reads the table on both sides, and calls between after each page. It keeps the
// key and a hash of each row.
func (p pair) diff(ctx context.Context, between func() error) (d diff, err error) {
	// While the source is down, each attempt would read the whole target for nothing.
	if _, err := p.from.db.query(ctx, sqlOf("SELECT 1")); err != nil {
		return d, err
	}
	seed, buffer := maphash.MakeSeed(), []byte(nil)
	hash := func(row []record.Value) uint64 {
		buffer = appendValues(buffer[:0], row)
		return maphash.Bytes(seed, buffer)
	}
	target := map[key]uint64{}
	err = p.to.scan(ctx, func(rows [][]record.Value) error {
		for _, r := range rows {
			target[keyOf(r[:p.to.keys])] = hash(r)
		}
		return between()
	})
	if err != nil {
		return d, err
	}
	d.targetRows = len(target)
	err = p.from.scan(ctx, func(rows [][]record.Value) error {
		d.sourceRows += len(rows)
		for _, r := range rows {
			k := keyOf(r[:p.from.keys])
			if h, there := target[k]; !there || h != hash(r) {
				d.stale = append(d.stale, k)
			}
			delete(target, k)
		}
		return between()
	})
	d.extra = slices.Sorted(maps.Keys(target))
	return d, err
}

// Limits of one request: half of what a changeset holds, so that a transaction stays
// well within a node's limit of one second.
const (
	batchRows  = 500
	batchBytes = 512 << 10
)

// batches splits items at the limits of a request. A larger item is a batch of its own.
func batches[T any](items []T, size func(T) int) iter.Seq[[]T] {
	return func(yield func([]T) bool) {
		for rest := items; len(rest) > 0; {
			n := 1
			for bytes := size(rest[0]); n < min(len(rest), batchRows); n++ {
				bytes += size(rest[n])
				if bytes > batchBytes {
					break
				}
			}
			if !yield(rest[:n]) {
				return
			}
			rest = rest[n:]
		}
	}
}

// rowPair is one row as both sides have it now.
type rowPair struct {
	key            key
	source, target storedRow
}

// readRows reads rows on both sides, and calls fn with each batch.
func (p pair) readRows(ctx context.Context, keys []key, fn func([]rowPair) error) error {
	for batch := range batches(keys, func(k key) int { return len(k) }) {
		source, err := p.from.lookup(ctx, batch)
		if err != nil {
			return err
		}
		target, err := p.to.lookup(ctx, batch)
		if err != nil {
			return err
		}
		current := make([]rowPair, len(batch))
		for i, k := range batch {
			current[i] = rowPair{k, source[k], target[k]}
		}
		if err := fn(current); err != nil {
			return err
		}
	}
	return nil
}

// stale reports whether the target lacks the row of the source, or has other values.
func (r rowPair) stale() bool {
	return r.source.inFilter && !slices.EqualFunc(r.source.cells, r.target.cells, record.Value.Equal)
}

// extra reports whether only the target has the row within the filter.
func (r rowPair) extra() bool { return r.target.inFilter && !r.source.inFilter }

// movedOut reports whether the source still has an extra row, but outside of the filter.
func (r rowPair) movedOut() bool { return r.extra() && r.source.cells != nil }
