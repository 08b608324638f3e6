package machineindex

import (
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/region/machine"
	"github.com/firebreak-dev/firebreak/region/table"
)

// Kind says who finds a row. The kinds other than Owned belong to a shared source: see package replicaset.
type Kind uint8

// The kinds.
const (
	Owned Kind = iota // found by its app and by its worker
	Copy              // found by its worker; it is not counted, and has no sockets
	Shown             // found by its app; it stands for a Copy, and is not in the store
)

// Row is what an index keeps of a machine.
type Row struct {
	claim.Row
	Kind     Kind
	Sockets  Sockets
	Image    string
	Routed   bool
	Excluded bool // see IsExcluded
	Asleep   bool
}

// RowOf returns a machine as an Owned row. For oneHost, see SocketsOf.
func RowOf(region fleet.Region, m table.Machine, oneHost bool) Row {
	return Row{
		Row: m.Claim(region), Sockets: SocketsOf(m, oneHost), Image: m.Image,
		Routed: len(trait.Routes(m.Metadata)) > 0, Excluded: IsExcluded(m), Asleep: machine.Sleeps(m),
	}
}

// Key returns the key of the row.
func (r Row) Key() Key { return Key{r.Location.Worker, r.ID} }

// Put adds or replaces a row.
func (x *Index) Put(row Row) Effect {
	e := newEntry(row)
	k := e.key()
	before := x.entryOf(k)
	t := x.change(e.id, func() {
		x.remove(k)
		x.add(e)
	})
	t.Displaced = x.rowChanged(k, before, e)
	if row.Routed && row.IsClaim() {
		x.routed.add(e.app.Value(), e)
	}
	if row.Excluded {
		x.excluded[e] = true
	}
	return t
}
