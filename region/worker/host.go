package worker

import (
	"math"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// place says where the daemon runs.
type place struct {
	region, worker string
	address        string // of the host; empty if unknown
	boot           string // of the host; empty if the node does not say
	generation     uint64 // of the region; a reseed changes it
}

// host decides which rows the worker should have. It does no I/O, and is given the time.
type host struct {
	place   place
	sources []*sourceState               // those of the Config first
	entries map[string]*entry            // by id: the machines that the daemon manages
	rows    map[string]*regionv1.Machine // by id: what the node has, of these and of others
	ending  map[string]bool              // ids of rows that have lost their entry, and must be withdrawn
	backlog backlog
	limits  limits
	lists   uint64 // of all sources so far; they are numbered from 1

	origins map[string]string // by app, for the apps of newcomers: see readOrigins

	meanwhile func() // called during a long merge; it may apply results of checks, and publish them

	unsettled map[string]*entry // has at least the entries that are not settled: see settled.go

	generation uint64    // of the region when rows was read
	staleUntil time.Time // until then, a list does not bring back a disproved machine; zero once it has passed
}

// sourceState is what the daemon knows of a source.
type sourceState struct {
	Source
	entries     int                    // its number of entries
	list        []Machine              // the last one
	number      uint64                 // of that list
	disproved   map[string]bool        // ids in that list whose machines have ended since
	listed      bool                   // there has been a list
	sync        uint64                 // calls of Sync before the list began
	changed     bool                   // the list has yet to be merged into the entries
	interrupted bool                   // the source has failed, or the daemon has started, since the last merge
	err         error                  // why it cannot be asked; nil if it can
	keepsOld    bool                   // a part that it cannot list has machines from before such an interruption
	leftOut     []Problem              // of the last merge
	ignored     []Problem              // likewise
	reused      []string               // likewise: the ids of the machines with ReusedPort
	notes       []*regionv1.SourceNote // likewise
}

func newHost(sources []Source) *host {
	h := &host{entries: map[string]*entry{}, unsettled: map[string]*entry{}, ending: map[string]bool{}, limits: newLimits()}
	h.origins = map[string]string{}
	h.meanwhile = func() {}
	h.clearBacklog()
	for _, s := range sources {
		h.sources = append(h.sources, &sourceState{Source: s, interrupted: true, disproved: map[string]bool{}})
	}
	return h
}

// source returns the source of a name, or nil.
func (h *host) source(name string) *sourceState {
	if i := slices.IndexFunc(h.sources, func(s *sourceState) bool { return s.Name == name }); i >= 0 {
		return h.sources[i]
	}
	return nil
}

func (h *host) sourceListed(name string, list []Machine, sync uint64) {
	s := h.source(name)
	h.lists++
	s.list, s.sync, s.listed, s.changed, s.err = list, sync, true, true, nil
	s.number = h.lists
	if !s.Verify || h.staleUntil.IsZero() {
		clear(s.disproved)
	}
}

func (h *host) sourceFailed(name string, err error) {
	s := h.source(name)
	s.err, s.interrupted = err, true
	h.unsettleAll()
}

// awaited returns the names of the sources that have neither answered nor failed yet.
func (h *host) awaited() (names []string) {
	for _, s := range h.sources {
		if !s.listed && s.err == nil {
			names = append(names, s.Name)
		}
	}
	return names
}

// listedUpTo returns the last call of Sync that all sources have answered.
func (h *host) listedUpTo() (sync uint64) {
	sync = math.MaxUint64
	for _, s := range h.sources {
		sync = min(sync, s.sync)
	}
	return sync
}

// isCompared reports whether each row of a source has been compared with a list of that source.
func (h *host) isCompared() bool {
	for _, e := range h.unsettled {
		if !e.source.listed {
			return false
		}
	}
	return len(h.awaited()) == 0
}

// isCurrent reports whether there is a shared source that answers, and the entries have all of a list
// that it has given since its last failure.
func (h *host) isCurrent() bool {
	return slices.ContainsFunc(h.sources, func(s *sourceState) bool {
		return s.Shared && s.listed && !s.interrupted && !s.keepsOld && len(s.disproved) == 0
	})
}

// setPlace has all machines described again if the host's address has changed.
func (h *host) setPlace(at place) {
	h.place = at
	for _, s := range h.sources {
		s.changed = s.listed
	}
}

// setRows takes the rows that the node has. Those of a source become entries, and stay as they are
// until that source lists its machines. Rows without a source do so only if the node has asked
// for a full list. setRows reports whether the sources should list their machines again.
func (h *host) setRows(rows []*regionv1.Machine, asked bool) (relist bool) {
	before := h.rows
	if h.generation != h.place.generation {
		before = nil // a row that the checkpoint lacks was not withdrawn
	}
	h.generation = h.place.generation
	h.rows = make(map[string]*regionv1.Machine, len(rows))
	for _, m := range rows {
		row := asPublished(m)
		h.rows[row.Id] = row
		if e := h.entries[row.Id]; e == nil && !h.ending[row.Id] {
			h.adopt(row, asked)
		} else if e != nil && sameRow(e.want, row) {
			e.want = row
		}
	}
	for id, e := range h.entries {
		e.refusal = nil
		if h.rows[id] == nil && (e.missing || !e.described || e.source.Verify && before[id] != nil) {
			h.remove(e) // an operator or the node has withdrawn it, and may know more than the last list
			e.source.disproved[id] = true
			relist = true
		}
	}
	h.clearBacklog()
	h.unsettleAll()
	return relist
}

func (h *host) adopt(row *regionv1.Machine, asked bool) {
	traits := trait.Of(row.Metadata)
	s := h.source(traits.Source)
	if traits.Source == "" && (s == nil || !asked) {
		return
	}
	if s == nil { // a source that was turned off counts as one that lists nothing
		s = &sourceState{Source: Source{Name: traits.Source}, listed: true, sync: math.MaxUint64, interrupted: true}
		s.disproved = map[string]bool{}
		h.sources = append(h.sources, s)
	}
	h.put(adoptedEntry(s, row, traits))
	s.changed = s.listed
}

// advance merges new lists, and ends the machines that are gone. It returns the length of those lists.
func (h *host) advance(now time.Time) (machines int) {
	merged := false
	for _, s := range h.sources {
		if s.changed {
			h.merge(s, now)
			s.changed, s.interrupted, merged = false, s.err != nil, true
			machines += len(s.list)
		}
	}
	for _, s := range h.sources {
		if merged && len(h.sources) > 1 && len(s.leftOut) > 0 { // another source may have freed an id
			h.merge(s, now)
		}
	}
	h.weighDoubts(now)
	h.findTakenPorts()
	h.expireReserved(now)
	h.limits.forget(now)
	return machines
}

// waits reports whether time alone may change what the host wants.
func (h *host) waits() bool {
	for _, e := range h.unsettled {
		if e.doubt != nil && !e.overdue || !e.reserved.IsZero() {
			return true
		}
	}
	return h.limits.delays() || !h.staleUntil.IsZero()
}

// drop ends a machine.
func (h *host) drop(e *entry, now time.Time) {
	h.remove(e)
	if h.rows[e.id] != nil {
		h.ending[e.id] = true
		h.limits.ended(e, now)
	}
}

// toPublish returns the machines whose rows differ, may be written now and are not in the backlog, sorted by id.
func (h *host) toPublish(now time.Time) (out []*entry) {
	for id, e := range h.unsettled {
		row := h.rows[id]
		delete(h.ending, id)
		if e.queued != e.want {
			e.queued = nil
		}
		switch {
		case h.isSettled(e):
			delete(h.unsettled, id)
		case e.isOver() && e.lost.due:
			e.lost.due, h.ending[id] = false, true // also without a row: the node waits for that
		case e.isOver() || e.refusal != nil && !e.given.Keep:
			h.endRow(id)
		case e.refusal != nil:
		case row == e.want || e.queued != nil:
		case sameRow(e.want, row):
			e.want = row
		case h.limits.allow(e, row, now):
			out = append(out, e)
		case row != nil && !sameSockets(row, e.want):
			h.endRow(id) // its port may belong to another app by now
		}
	}
	slices.SortFunc(out, func(a, b *entry) int { return strings.Compare(a.id, b.id) })
	return out
}

func (h *host) endRow(id string) {
	if h.rows[id] != nil {
		h.ending[id] = true
	}
}

func (h *host) published(e *entry, now time.Time) {
	h.limits.wrote(e, h.rows[e.id], now)
	h.rows[e.id] = e.want
	e.queued = nil
}

// refused leaves a machine out until it changes, or until the next full comparison. If its id was
// destroyed, its source should stop it.
func (h *host) refused(e *entry, err error, destroyed bool) {
	h.put(e)
	if e.refusal = err; !e.given.Keep {
		h.endRow(e.id)
	}
	if destroyed && e.source.Stop != nil && e.lost == nil {
		e.lost = &loss{destroyed: true, due: true}
	}
}

func (h *host) withdrawn(ids []string) {
	for _, id := range ids {
		delete(h.rows, id)
		delete(h.ending, id)
	}
}
