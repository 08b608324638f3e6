package machineindex

import (
	"slices"
	"strings"
	"unique"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
)

// entry is a row in 64 bytes. Its strings are copies, because those of a row share the memory of
// the whole record.
type entry struct {
	id    fleet.MachineID
	app   unique.Handle[fleet.App]
	image unique.Handle[string] // zero for none
	rest  unique.Handle[common] // the other fields, which are the same for most rows of a worker
	next  *entry                // the row of another worker for the same machine

	sockets Sockets // empty unless the row is a claim
}

type common struct {
	claim.Row
	kind   Kind
	asleep bool
}

func newEntry(row Row) *entry {
	e := &entry{id: fleet.MachineID(strings.Clone(string(row.ID))), app: unique.Make(row.App)}
	if row.IsClaim() {
		e.sockets = row.Sockets
	}
	if row.Image != "" {
		e.image = unique.Make(row.Image)
	}
	row.ID = ""
	row.App = ""
	e.rest = unique.Make(common{row.Row, row.Kind, row.Asleep})
	return e
}

func (e *entry) row() claim.Row {
	row := e.rest.Value().Row
	row.ID = e.id
	row.App = e.app.Value()
	return row
}

func (e *entry) kind() Kind { return e.rest.Value().kind }

func (e *entry) key() Key { return Key{e.rest.Value().Location.Worker, e.id} }

// groups has a set of entries for each name. No set is empty.
type groups[Name comparable] map[Name]map[*entry]struct{}

func (g groups[Name]) add(name Name, e *entry) {
	if g[name] == nil {
		g[name] = map[*entry]struct{}{}
	}
	g[name][e] = struct{}{}
}

func (g groups[Name]) remove(name Name, e *entry) {
	if delete(g[name], e); len(g[name]) == 0 {
		delete(g, name)
	}
}

// keys returns the sorted keys of a set.
func (g groups[Name]) keys(name Name) []Key {
	out := slices.Grow([]Key(nil), len(g[name]))
	for e := range g[name] {
		out = append(out, e.key())
	}
	slices.SortFunc(out, Key.Compare)
	return out
}

// ends returns the sorted ids of the ended rows in a set.
func (g groups[Name]) ends(name Name) (out []fleet.MachineID) {
	for e := range g[name] {
		if !e.rest.Value().IsClaim() {
			out = append(out, e.id)
		}
	}
	slices.Sort(out)
	return out
}
