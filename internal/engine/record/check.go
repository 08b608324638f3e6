package record

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unsafe"
)

// Check reports whether r is malformed: an unknown kind, a bad key, order or cells, or a
// row over its limit. Whether a table can show r is another question.
func (r Record) Check() error {
	switch {
	case r.Kind < Owned || r.Kind > Ranked:
		return fmt.Errorf("record: unknown %v", r.Kind)
	case r.Deleted && len(r.Cells) > 0:
		return errors.New("record: a tombstone must not have column values")
	case r.Stub != nil && len(r.Cells) > 0:
		return errors.New("record: the placeholder for a discarded row must not have column values")
	case r.Stub != nil && (r.Stub.Reason == "" || len(r.Stub.Reason) > maxReason):
		return fmt.Errorf("record: the placeholder for a discarded row has a reason of invalid length (%d bytes)", len(r.Stub.Reason))
	case len(r.Key)+len(r.Cells) > MaxRow:
		return fmt.Errorf("record: row of %d bytes is over the limit of %d", len(r.Key)+len(r.Cells), MaxRow)
	case r.Kind == Owned && r.Order != "", r.Kind == Shared && len(r.Order) != 8:
		return fmt.Errorf("record: the field that orders conflicting writes has %d bytes, which is invalid in a record of kind %v", len(r.Order), r.Kind)
	}
	if err := r.Key.check(); err != nil {
		return err
	}
	if r.Kind == Ranked {
		if err := Key(r.Order).check(); err != nil {
			return fmt.Errorf("rank columns: %w", err)
		}
	}
	// The cells are only looked at, so the string may share their memory.
	return EachCell(unsafe.String(unsafe.SliceData(r.Cells), len(r.Cells)), func(Cell) {})
}

// CheckAll checks the records of one changeset: each by itself, that no key comes twice,
// and their size together.
func CheckAll(rs []Record) error {
	size := 0
	for _, r := range rs {
		if err := r.Check(); err != nil {
			return err
		}
		if size += len(r.Key) + len(r.Order) + len(r.Cells); size > MaxChangeset {
			return fmt.Errorf("the records are over the limit of %d bytes", MaxChangeset)
		}
	}
	compare := func(a, b Record) int {
		return cmp.Or(cmp.Compare(a.Table, b.Table), strings.Compare(string(a.Key), string(b.Key)))
	}
	if !slices.IsSortedFunc(rs, compare) { // nodes send them in order
		rs = slices.SortedFunc(slices.Values(rs), compare)
	}
	for i := 1; i < len(rs); i++ {
		if compare(rs[i-1], rs[i]) == 0 {
			return errors.New("two records have the same key")
		}
	}
	return nil
}

const (
	maxNode     = 63        // bytes of a node's name
	maxSequence = 1<<62 - 1 // no node gets that far
)

// Check reports whether c is malformed, as far as that can be told without a store.
func (c Changeset) Check() error {
	err := error(nil)
	switch w := c.Incarnation; {
	case w.Node == "" || len(w.Node) > maxNode:
		err = errors.New("invalid node name")
	case w.Boot == 0 || w.Boot > MaxBoot:
		err = errors.New("boot number out of range")
	case c.Sequence > maxSequence, c.Sequence == 0 && len(c.Records) > 0, !c.Before().Before(c.Position()) && c.Sequence > 0:
		err = errors.New("invalid sequence number")
	case len(c.Records) > MaxRecords:
		err = fmt.Errorf("%d records are over the limit of %d", len(c.Records), MaxRecords)
	default:
		err = CheckAll(c.Records)
	}
	if err != nil {
		return fmt.Errorf("changeset %v: %w", c.Position(), err)
	}
	return nil
}
