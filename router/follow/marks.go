package follow

import (
	"cmp"
	"iter"
	"slices"
	"unique"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
)

// keptMarks is how many marks an app keeps at least of workers that do not run it any more.
const keptMarks = 64

// Marks has the latest position that a reader has seen of each worker, for one app. A mark outlives the
// worker's machines, so that a source which lags cannot bring them back. The zero value has none.
type Marks struct {
	sorted []mark // by worker
	clock  uint32 // counts the changes
	limit  uint32 // forgetOldest does nothing below this number of marks
}

type mark struct {
	worker    unique.Handle[fleet.Worker]
	at        claim.Position
	changedAt uint32 // of Marks.clock

	// spent says that the reader knows more than the position shows: a machine has ended at an unknown one, or is
	// a pod. A source that is not ready then needs a later position for its list to count.
	spent bool
}

func (m *Marks) search(w fleet.Worker) (int, bool) {
	return slices.BinarySearchFunc(m.sorted, w, func(one mark, w fleet.Worker) int { return cmp.Compare(one.worker.Value(), w) })
}

func (m *Marks) find(w fleet.Worker) *mark {
	if i, ok := m.search(w); ok {
		return &m.sorted[i]
	}
	return nil
}

// Of returns the mark of a worker. It is unknown if there is none.
func (m *Marks) Of(w fleet.Worker) claim.Position {
	if one := m.find(w); one != nil {
		return one.at
	}
	return claim.Position{}
}

// change returns the mark of a worker, and adds it if there is none.
func (m *Marks) change(w fleet.Worker) *mark {
	i, ok := m.search(w)
	if !ok {
		m.sorted = slices.Insert(m.sorted, i, mark{worker: unique.Make(w)})
	}
	m.clock++
	m.sorted[i].changedAt = m.clock
	return &m.sorted[i]
}

func (m *Marks) raise(w fleet.Worker, at claim.Position) {
	if at.IsKnown() && m.Of(w).Before(at) {
		m.set(w, at)
	}
}

func (m *Marks) set(w fleet.Worker, at claim.Position) {
	if at.IsKnown() {
		one := m.change(w)
		one.spent = one.spent && one.at == at
		one.at = at
	}
}

func (m *Marks) spend(w fleet.Worker) { m.change(w).spent = true }

// forgetOldest bounds the marks of an app whose workers come and go. keys are the machines that it has.
func (m *Marks) forgetOldest(keys iter.Seq[Key]) {
	if len(m.sorted) <= max(int(m.limit), 2*keptMarks) {
		return
	}
	runs := map[fleet.Worker]bool{}
	for k := range keys {
		runs[k.Worker] = true
	}
	var ages []uint32
	for _, one := range m.sorted {
		if !runs[one.worker.Value()] {
			ages = append(ages, m.clock-one.changedAt)
		}
	}
	if keep := max(keptMarks, len(runs)); len(ages) > keep {
		slices.Sort(ages)
		m.sorted = slices.DeleteFunc(m.sorted, func(one mark) bool {
			return !runs[one.worker.Value()] && m.clock-one.changedAt >= ages[keep]
		})
	}
	m.limit = uint32(len(m.sorted) + len(m.sorted)/2)
}

// Points returns the marks that have a position, as a status has them.
func (m *Marks) Points() (points []*clusterv1.Point) {
	for _, one := range m.sorted {
		if p := one.at.Proto(); p != nil {
			p.Node = string(one.worker.Value())
			points = append(points, p)
		}
	}
	return points
}
