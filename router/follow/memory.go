package follow

import (
	"encoding/binary"
	"iter"
	"maps"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/host/varint"
)

// keptApps is for how many of the apps that were dropped last a Memory has the marks at least.
const keptApps = 4096

// Memory has the marks of the apps for which a reader has no store now. The zero value is empty.
type Memory struct {
	recent, older map[fleet.App]Marks
}

func (m *Memory) remember(app fleet.App, marks Marks) {
	if len(marks.sorted) == 0 {
		return
	}
	if m.recent == nil || len(m.recent) >= keptApps {
		m.older = m.recent
		m.recent = map[fleet.App]Marks{}
	}
	m.recent[app] = marks
}

// Recall returns the marks for a new store of an app, and forgets them.
func (m *Memory) Recall(app fleet.App) Marks {
	marks, found := m.recent[app]
	if !found {
		marks = m.older[app]
	}
	delete(m.recent, app)
	delete(m.older, app)
	if len(m.recent) == 0 {
		m.recent = nil // after a restart it had every app, and a map never shrinks
	}
	return marks
}

// Append appends the remembered marks and those of the reader's stores, for Load. The format is a list
// of apps, ended by an empty name. Each has its name, and a counted list of worker, boot, sequence and a flag.
func (m *Memory) Append(b []byte, stores iter.Seq2[fleet.App, *Marks]) []byte {
	for _, apps := range []map[fleet.App]Marks{m.older, m.recent} {
		for _, app := range slices.Sorted(maps.Keys(apps)) {
			b = appendMarks(b, app, new(apps[app]))
		}
	}
	for app, marks := range stores {
		b = appendMarks(b, app, marks)
	}
	return varint.AppendString(b, "")
}

func appendMarks(b []byte, app fleet.App, marks *Marks) []byte {
	if len(marks.sorted) == 0 {
		return b
	}
	b = varint.AppendString(b, string(app))
	b = binary.AppendUvarint(b, uint64(len(marks.sorted)))
	for _, one := range marks.sorted {
		b = varint.AppendString(b, string(one.worker.Value()))
		b = binary.AppendUvarint(b, one.at.Boot)
		b = binary.AppendUvarint(b, one.at.Sequence)
		b = append(b, 0)
		if one.spent {
			b[len(b)-1] = 1
		}
	}
	return b
}

// Load reads the result of Append. The reader has any error.
func Load(d *varint.Reader) Memory {
	m := Memory{recent: map[fleet.App]Marks{}}
	for app := d.String(); app != "" && d.Err == nil; app = d.String() {
		var marks Marks
		for n := d.Uvarint(); n > 0 && d.Err == nil; n-- {
			one := marks.change(fleet.Worker(d.String()))
			one.at = claim.Position{Boot: d.Uvarint(), Sequence: d.Uvarint()}
			one.spent = d.Uvarint() == 1
		}
		m.recent[fleet.App(app)] = marks
	}
	return m
}
