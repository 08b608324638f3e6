package corrosion_test

import (
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/fleettest"
)

// place is an agent or a node.
type place interface {
	Exec(sql string, args ...record.Value)
	Rows(sql string) [][]record.Value
}

type nodePlace struct{ node *fleettest.Database }

func (p nodePlace) Exec(sql string, _ ...record.Value) { p.node.Exec(sql) }

func (p nodePlace) Rows(sql string) (out [][]record.Value) {
	rows, err := p.node.Query(sql)
	if err != nil {
		panic(err)
	}
	for _, r := range rows {
		out = append(out, r)
	}
	return out
}

// host is a row. Each write stores its own number.
type host struct {
	region string
	write  int
}

func hostsAt(p place) map[string]host {
	out := map[string]host{}
	for _, r := range p.Rows("SELECT id, region, seen FROM hosts") {
		out[r[0].Data] = host{r[1].Data, int(r[2].Int)}
	}
	return out
}

// ledger has every acknowledged write.
type ledger struct {
	writes    []write
	forgotten int // number of writes when a node last lost its agreements
}

type write struct {
	id, region string // a delete has no region
	at         place
	parent     int  // the write that it replaces; negative for an insert
	replaced   bool // a writer has seen it, and has written the row again
}

// add adds a write that replaces the write seen, or none if that is negative. It returns its number.
func (l *ledger) add(w write, seen int) int {
	if seen >= 0 {
		l.writes[seen].replaced = true
	}
	w.parent = seen
	l.writes = append(l.writes, w)
	return len(l.writes) - 1
}

// precedes reports whether write b replaces write a, directly or through others.
func (l *ledger) precedes(a, b int) bool {
	parent := l.writes[b].parent
	return parent == a || parent >= 0 && l.precedes(a, parent)
}

// leaves returns the writes of a row that are not replaced, or those of all rows.
func (l *ledger) leaves(id string) (out []int) {
	for n, w := range l.writes {
		if !w.replaced && (id == "" || w.id == id) {
			out = append(out, n)
		}
	}
	return out
}

// remembered reports whether a row is younger than the last loss of agreements. Without
// an agreement, a follower cannot tell a delete on one side from an insert on the other.
func (l *ledger) remembered(id string) bool {
	return slices.IndexFunc(l.writes, func(w write) bool { return w.id == id }) >= l.forgotten
}
