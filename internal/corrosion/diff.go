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

	unrecorded []key             // they do not differ within the filter, but their agreement may be outdated
	expired    map[key]agreement // tombstones
}

// diff reads the table on both sides and its agreements, and calls between after each page. It
// keeps the key and hashes of each row.
func (p pair) diff(ctx context.Context, between func() error) (d diff, err error) {
	// While the source is down, each attempt would read the whole target for nothing.
	if _, err := p.from.db.query(ctx, sqlOf("SELECT 1")); err != nil {
		return d, err
	}
	agreed, err := p.agreed.all(ctx)
	if err != nil {
		return d, err
	}
	scan := func(t *table, fn func(key, []record.Value)) error {
		return t.scan(ctx, func(rows [][]record.Value) error {
			for _, r := range rows {
				fn(keyOf(r[:t.keys]), r)
			}
			return between()
		})
	}
	seed, buffer := maphash.MakeSeed(), []byte(nil)
	hash := func(row []record.Value) uint64 {
		buffer = record.AppendValues(buffer[:0], row)
		return maphash.Bytes(seed, buffer)
	}
	target := map[key]uint64{}
	if err := scan(p.to, func(k key, row []record.Value) { target[k] = hash(row) }); err != nil {
		return d, err
	}
	d.targetRows = len(target)
	err = scan(p.from, func(k key, row []record.Value) {
		d.sourceRows++
		if h, there := target[k]; !there || h != hash(row) {
			d.stale = append(d.stale, k)
		} else if a := agreed[k]; a.sending || a.row != p.hasher.digest(row) {
			d.unrecorded = append(d.unrecorded, k)
		}
		delete(target, k)
		delete(agreed, k)
	})
	if err == nil && p.from.filter != "" {
		err = scan(p.node().complement(), func(k key, _ []record.Value) {
			if !agreed[k].sending {
				delete(agreed, k)
			}
		})
	}
	d.extra, d.expired = slices.Sorted(maps.Keys(target)), map[key]agreement{}
	for _, k := range slices.Sorted(maps.Keys(agreed)) { // of rows that are gone, or were in doubt
		if _, extra := target[k]; extra {
			continue
		} else if a := agreed[k]; a.expired() {
			d.expired[k] = a
		} else if a.row != 0 || a.sending {
			d.unrecorded = append(d.unrecorded, k)
		}
	}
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

func keyBatches(keys []key) iter.Seq[[]key] { return batches(keys, func(k key) int { return len(k) }) }

// read reads a batch of rows. It reads their agreements first, so that no agreement is newer than
// the rows. It then calls before, which may be nil, and reads both sides.
func (p pair) read(ctx context.Context, keys []key, before func() error) ([]rowPair, error) {
	agreed, err := p.agreed.some(ctx, keys)
	if err == nil && before != nil {
		err = before()
	}
	if err != nil {
		return nil, err
	}
	source, err := p.from.lookup(ctx, keys)
	if err != nil {
		return nil, err
	}
	target, err := p.to.lookup(ctx, keys)
	if err != nil {
		return nil, err
	}
	current := make([]rowPair, len(keys))
	for i, k := range keys {
		row := rowPair{k, source[k], target[k], agreed[k]}
		row.source.digest, row.target.digest = p.hasher.digest(row.source.cells), p.hasher.digest(row.target.cells)
		current[i] = row
	}
	return current, nil
}
