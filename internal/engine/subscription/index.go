package subscription

import (
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
)

// index finds the watches that a change may affect: those that check every change of the
// table, and those that compare a column with the changed row's old or new value.
type index struct {
	tables     map[string]map[*Watch]struct{}
	equalities map[equalityKey]map[*Watch]struct{}
	columns    map[string]map[int]int // table → column → number of equalities
}

type equalityKey struct {
	table  string
	column int
	value  record.Value
}

func newIndex() index {
	return index{map[string]map[*Watch]struct{}{}, map[equalityKey]map[*Watch]struct{}{}, map[string]map[int]int{}}
}

func (x *index) add(w *Watch) {
	if m, table := w.indexedEquality(); m != nil {
		for _, v := range m.values {
			addWatchTo(x.equalities, equalityKey{table, m.column, v}, w)
		}
		if x.columns[table] == nil {
			x.columns[table] = map[int]int{}
		}
		x.columns[table][m.column]++
		return
	}
	for _, t := range w.plan.tables {
		addWatchTo(x.tables, t, w)
	}
}

func (x *index) empty() bool { return len(x.tables)+len(x.equalities) == 0 }

func (x *index) remove(w *Watch) {
	if m, table := w.indexedEquality(); m != nil {
		for _, v := range m.values {
			removeWatchFrom(x.equalities, equalityKey{table, m.column, v}, w)
		}
		if x.columns[table][m.column]--; x.columns[table][m.column] == 0 {
			delete(x.columns[table], m.column)
		}
		return
	}
	for _, t := range w.plan.tables {
		removeWatchFrom(x.tables, t, w)
	}
}

func (w *Watch) indexedEquality() (*equality, string) {
	if w.tableIndexed || w.plan.rows == nil {
		return nil, ""
	}
	return w.plan.rows.equality, w.plan.rows.table
}

func addWatchTo[K comparable](m map[K]map[*Watch]struct{}, k K, w *Watch) {
	if m[k] == nil {
		m[k] = map[*Watch]struct{}{}
	}
	m[k][w] = struct{}{}
}

func removeWatchFrom[K comparable](m map[K]map[*Watch]struct{}, k K, w *Watch) {
	if delete(m[k], w); len(m[k]) == 0 {
		delete(m, k)
	}
}

// affected calls fn for every watch that c may affect, for some of them twice.
func (x *index) affected(c store.Change, fn func(*Watch)) {
	for w := range x.tables[c.Table] {
		fn(w)
	}
	if !c.OldKnown {
		for k, of := range x.equalities {
			if k.table == c.Table {
				for w := range of {
					fn(w)
				}
			}
		}
		return
	}
	for column := range x.columns[c.Table] {
		for _, row := range []store.Row{c.Old, c.New} {
			if column < len(row) {
				for w := range x.equalities[equalityKey{c.Table, column, row[column]}] {
					fn(w)
				}
			}
		}
	}
}

// all returns every watch.
func (x *index) all() []*Watch {
	seen := map[*Watch]struct{}{}
	for _, of := range x.tables {
		for w := range of {
			seen[w] = struct{}{}
		}
	}
	for _, of := range x.equalities {
		for w := range of {
			seen[w] = struct{}{}
		}
	}
	out := make([]*Watch, 0, len(seen))
	for w := range seen {
		out = append(out, w)
	}
	return out
}

// unchanged reports whether a change left the row's values as they were.
func unchanged(c store.Change) bool {
	return c.OldKnown && c.Old != nil && c.New != nil && slices.EqualFunc(c.Old, c.New, record.Value.Equal)
}
