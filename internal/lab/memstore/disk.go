package memstore

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/hlc"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
)

// Disk is the part of a store that survives its end. Only one store at a time may use it.
type Disk struct {
	now    *state // nil if the disk is empty
	synced *state // what remains after a power failure
}

// Copy returns a copy of the disk.
func (d *Disk) Copy() *Disk {
	if d.now == nil {
		return &Disk{}
	}
	st := *d.now
	st.log, st.foreign = slices.Clip(st.log), slices.Clip(st.foreign) // so that the copy does not append into the memory of the original
	return &Disk{&st, &st}
}

// state is the content of a disk. Each write makes a new one, and none changes afterwards.
type state struct {
	tables  []schema.Table // definitions in effect
	have    record.Received
	horizon record.Vector // shared between states: clone it before a change
	rows    rows
	foreign []*stored // rows that were written in another node's name, or set aside
	log     []entry   // the latest entries; the first only marks where the others begin
	clock   hlc.Clock
	age     store.Age // measures the age of tombstones
}

// entry is an entry of the log: a changeset, or only changes if its sequence is zero.
type entry struct {
	record.Changeset
	told store.Entry
}

// stored is a record in the store.
type stored struct {
	rec    record.Record
	at     record.Position
	wall   int64
	row    store.Row    // as its table shows it; nil for tombstones and withheld records
	since  int64        // when it was first shown, by [store.Age]
	reason store.Reason // why it is withheld
}

// rank returns the rank of a record; empty for nil.
func (k *stored) rank() record.Rank {
	if k == nil {
		return ""
	}
	return k.rec.Rank(k.at)
}

// slot is what the store has for a key.
type slot struct {
	visible  *stored // the row that the table shows, or a tombstone
	withheld *stored // a later record that the table cannot show
}

// latest returns the latest record for the key.
func (is slot) latest() *stored { return cmp.Or(is.withheld, is.visible) }

// row returns the row that the table shows; nil if it shows none.
func (is slot) row() store.Row {
	if is.visible == nil {
		return nil
	}
	return is.visible.row
}

// owner returns the node that owns the row; empty for shared and ranked rows.
func (is slot) owner() record.Node {
	if k := is.latest(); k.rec.Kind == record.Owned {
		return k.at.Incarnation.Node
	}
	return ""
}

// place identifies a row.
type place struct {
	table record.TableID
	key   record.Key
}

func placeOf(r record.Record) place { return place{r.Table, r.Key} }

func (is slot) place() place { return placeOf(is.latest().rec) }

func (p place) compare(q place) int {
	return cmp.Or(cmp.Compare(p.table, q.table), strings.Compare(string(p.key), string(q.key)))
}

// sorted returns the places of m in order.
func sorted(m map[place]slot) []place { return slices.SortedFunc(maps.Keys(m), place.compare) }

// rows has all rows by table and key. Neither the slice nor its slots ever change, so loops and
// snapshots go on with what they began with.
type rows []*slot

func (r rows) find(p place) (int, bool) {
	return slices.BinarySearchFunc(r, p, func(is *slot, p place) int { return is.place().compare(p) })
}

// get returns what there is at a place.
func (r rows) get(p place) slot {
	if i, ok := r.find(p); ok {
		return *r[i]
	}
	return slot{}
}

// put returns the rows with another slot at a place.
func (r rows) put(p place, to slot) rows {
	i, ok := r.find(p)
	rest := r[i:]
	if ok {
		rest = rest[1:]
	}
	if to == (slot{}) {
		return slices.Concat(r[:i], rest)
	}
	return slices.Concat(r[:i], rows{&to}, rest)
}

func (st *state) clone() *state {
	c := *st
	c.have = record.Received{Nodes: maps.Clone(st.have.Nodes), Shared: maps.Clone(st.have.Shared)}
	return &c
}

// last returns the feed position of the last entry of the log.
func (st *state) last() store.Position { return st.log[len(st.log)-1].told.Position }

// table returns the table with an id; nil if it is unknown.
func (st *state) table(id record.TableID) *schema.Table {
	for i := range st.tables {
		if st.tables[i].ID == id {
			return &st.tables[i]
		}
	}
	return nil
}

// find returns a table, and the place of a key or of its first columns.
func (st *state) find(name string, key []record.Value) (schema.Table, place, error) {
	for _, t := range st.tables {
		if t.Name == name {
			k, err := record.EncodeKey(key...)
			return t, place{t.ID, k}, err
		}
	}
	return schema.Table{}, place{}, fmt.Errorf("table %s is unknown", name)
}

// scan calls fn for each visible row whose key begins with prefix, in key order.
func (st *state) scan(name string, prefix []record.Value, fn func(*stored) error) error {
	_, from, err := st.find(name, prefix)
	i, _ := st.rows.find(from)
	for ; err == nil && i < len(st.rows); i++ {
		is := st.rows[i]
		if p := is.place(); p.table != from.table || !strings.HasPrefix(string(p.key), string(from.key)) {
			break
		}
		if is.row() != nil {
			err = fn(is.visible)
		}
	}
	return err
}
