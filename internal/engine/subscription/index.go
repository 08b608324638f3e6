package subscription

import (
	"maps"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
)

// index finds the watches that a change may affect: those that check every change of the
// table, those that compare a column with the changed row's old or new value, and those of
// a view to which the change matters.
type index struct {
	watches      map[*Watch]struct{}
	tables       map[string]map[*Watch]struct{}
	dependencies map[*schema.Dependency]map[*Watch]struct{}
	equalities   map[equalityKey]map[*Watch]struct{}
	columns      map[string]map[int]int // table → column → number of equalities
}

type equalityKey struct {
	table  string
	column int
	value  record.Value
}

func newIndex() index {
	return index{
		watches: map[*Watch]struct{}{}, tables: map[string]map[*Watch]struct{}{}, dependencies: map[*schema.Dependency]map[*Watch]struct{}{},
		equalities: map[equalityKey]map[*Watch]struct{}{}, columns: map[string]map[int]int{},
	}
}

func (x *index) add(w *Watch) {
	x.watches[w] = struct{}{}
	for _, r := range w.plan.rules {
		switch {
		case r.dependency != nil:
			addTo(x.dependencies, r.dependency, w)
		case r.equality == nil || w.tableIndexed:
			addTo(x.tables, r.table, w)
		default:
			for _, v := range r.equality.values {
				addTo(x.equalities, equalityKey{r.table, r.equality.column, v}, w)
			}
			x.countColumn(r.table, r.equality.column, 1)
		}
	}
}

func (x *index) empty() bool { return len(x.watches) == 0 }

func (x *index) remove(w *Watch) {
	delete(x.watches, w)
	for _, r := range w.plan.rules {
		switch {
		case r.dependency != nil:
			removeFrom(x.dependencies, r.dependency, w)
		case r.equality == nil || w.tableIndexed:
			removeFrom(x.tables, r.table, w)
		default:
			for _, v := range r.equality.values {
				removeFrom(x.equalities, equalityKey{r.table, r.equality.column, v}, w)
			}
			x.countColumn(r.table, r.equality.column, -1)
		}
	}
}

func (x *index) countColumn(table string, column, more int) {
	if x.columns[table] == nil {
		x.columns[table] = map[int]int{}
	}
	x.columns[table][column] += more
	if x.columns[table][column] == 0 {
		delete(x.columns[table], column)
	}
}

func addTo[K, V comparable](m map[K]map[V]struct{}, k K, v V) {
	if m[k] == nil {
		m[k] = map[V]struct{}{}
	}
	m[k][v] = struct{}{}
}

func removeFrom[K, V comparable](m map[K]map[V]struct{}, k K, v V) {
	if delete(m[k], v); len(m[k]) == 0 {
		delete(m, k)
	}
}

// affected calls fn for every watch that c may affect, for some of them twice.
func (x *index) affected(c *store.Change, fn func(*Watch)) {
	for w := range x.tables[c.Table] {
		fn(w)
	}
	for d, of := range x.dependencies {
		if matters(d, c) {
			for w := range of {
				fn(w)
			}
		}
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
func (x *index) all() []*Watch { return slices.Collect(maps.Keys(x.watches)) }

// unchanged reports whether a change left the row's values as they were.
func unchanged(c *store.Change) bool {
	return c.OldKnown && c.Old != nil && c.New != nil && slices.EqualFunc(c.Old, c.New, record.Value.Equal)
}
