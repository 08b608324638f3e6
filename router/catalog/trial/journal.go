package trial

import (
	"bytes"
	"encoding/binary"
	"maps"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
	"github.com/firebreak-dev/firebreak/internal/host/varint"
	"github.com/firebreak-dev/firebreak/router/content"
	"github.com/firebreak-dev/firebreak/router/follow"
)

// Format of the journal: a line that names it, and records. A row's last record counts. Each has the row,
// its digest, its state, its deaths, the time of its first try, and the version that it has replaced.
const magic = "firebreak trials 1\n"

// The states of a row in the journal.
const (
	over   = iota
	safe   // it is withheld, or no proxy that runs has it
	loaded // the end of the process counts as a death of which it is a suspect
)

// journal has what the file lacks.
type journal struct {
	pending  []byte
	records  int  // in the file, and pending
	outdated bool // the file must be replaced
	stopped  bool // see Stop
}

func (t *Trials) record(e *entry) {
	if j := &t.journal; !j.outdated {
		j.pending = t.appendRecord(j.pending, e)
		j.records++
	}
}

func (t *Trials) appendRecord(b []byte, e *entry) []byte {
	state := safe
	switch {
	case t.get(e.row) != e:
		state = over
	case t.isOpen(e) && t.check.hasProxy && !t.check.dead && !t.journal.stopped:
		state = loaded
	}
	return appendEntry(b, e, state)
}

func appendEntry(b []byte, e *entry, state int) []byte {
	for _, name := range []string{e.row.Region, e.row.App, string(e.row.Worker), string(e.row.ID)} {
		b = varint.AppendString(b, name)
	}
	b = append(b, byte(state))
	if state == over {
		return b
	}
	b = binary.AppendUvarint(b, uint64(e.newest.Digest))
	b = binary.AppendUvarint(b, uint64(e.deaths))
	b = binary.AppendVarint(b, e.since.UnixMilli())
	return varint.AppendString(b, e.previous)
}

// TakeJournal returns what to append to the journal, or to replace it with. The caller must write that before
// the proxy sees a row. Only the death of the process must not lose it.
func (t *Trials) TakeJournal() (data []byte, replace bool) {
	j := &t.journal
	data = j.pending
	j.pending = nil
	isMostlyOver := len(data) > 0 && (t.count == 0 || j.records > 4*t.count+1024)
	if !j.outdated && !isMostlyOver {
		return data, false
	}
	data = []byte(magic)
	for _, row := range slices.SortedFunc(maps.Keys(t.former), compareRows) {
		data = appendEntry(data, t.former[row], safe)
		data = appendEntry(data, t.former[row], over)
	}
	for _, e := range t.sorted(func(*entry) bool { return true }) {
		data = t.appendRecord(data, e)
	}
	j.outdated = false
	j.records = t.count
	return data, true
}

// RewriteJournal makes the next TakeJournal replace it, because a write has failed.
func (t *Trials) RewriteJournal() { t.journal.outdated = true }

// Stop must be called before the last TakeJournal. An orderly stop is no death, unless the check hangs.
func (t *Trials) Stop() {
	if !t.check.lateAt.IsZero() {
		t.die()
	}
	t.journal.stopped = true
	t.journal.outdated = true
}

// Load reads the journal of the last run, which may be empty, and withholds what has killed the proxy. Call it once,
// after the catalog has loaded its rows. It ignores a last record that is cut off, and returns how many rows it withholds.
func (t *Trials) Load(data []byte, now time.Time) (withheld int) {
	t.now = now
	t.restedAt = now
	t.journal.outdated = true
	records, isJournal := bytes.CutPrefix(data, []byte(magic))
	var suspects []*entry
	for d := (&varint.Reader{Rest: records}); t.cfg.Checks && isJournal && len(d.Rest) > 0; {
		e, state := readRecord(d)
		if d.Err != nil {
			break
		}
		if state == over {
			t.End(e.row)
		} else {
			t.put(e)
		}
		if state == loaded {
			suspects = append(suspects, e)
		}
	}
	for _, e := range suspects {
		if t.get(e.row) == e {
			e.deaths++
		}
	}
	for _, e := range t.sorted(func(e *entry) bool { return e.deaths == 0 }) {
		if served := t.cfg.Catalog.Served(e.row); served.Data != e.previous { // the proxy starts with it, so its trial goes on
			e.newest.Data = served.Data
			e.fromFile = true
			t.open(*e)
		}
	}
	guilty := t.sorted(func(e *entry) bool { return e.deaths > 0 })
	for _, e := range guilty {
		t.withhold(e)
	}
	t.retries.awaited = guilty
	t.retries.lookAt = now.Add(patience.Survival)
	return len(guilty)
}

func readRecord(d *varint.Reader) (e *entry, state uint64) {
	e = &entry{row: Row{Topic{d.String(), d.String()}, follow.Key{Worker: fleet.Worker(d.String()), ID: fleet.MachineID(d.String())}}}
	if state = d.Uvarint(); state == over {
		return e, state
	}
	e.newest.Digest = content.Digest(d.Uvarint())
	e.deaths = uint8(min(d.Uvarint(), maxDeaths))
	e.since = time.UnixMilli(d.Varint())
	e.previous = d.String()
	return e, state
}
