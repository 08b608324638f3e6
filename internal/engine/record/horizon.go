package record

import "github.com/firebreak-dev/firebreak/internal/engine/hlc"

// lastDelete returns the key under which a horizon has the LastDelete of a table. With boot 0 and no
// node, the entry covers no changeset.
func lastDelete(t TableID) Incarnation { return Incarnation{Bits: uint64(t)} }

func (w Incarnation) isTable() bool { return w.Boot == 0 && w.Bits != 0 }

// LastDelete returns the highest timestamp of a table's dropped tombstones; zero if there is none.
// The vector is a tombstone horizon.
func (v Vector) LastDelete(t TableID) hlc.Timestamp { return hlc.Timestamp(v[lastDelete(t)]) }

// AddDelete raises the LastDelete of a tombstone's table, if that is shared.
func (v Vector) AddDelete(r Record) {
	if r.Timestamp() > v.LastDelete(r.Table) {
		v[lastDelete(r.Table)] = Sequence(r.Timestamp())
	}
}

// MayHaveDeleted reports whether a tombstone that was dropped may be later than the shared row r.
func (v Vector) MayHaveDeleted(r Record) bool {
	return r.Kind == Shared && !r.Deleted && r.Timestamp() <= v.LastDelete(r.Table)
}
