package canary

import (
	"time"

	"github.com/zeebo/xxh3"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/router/watch/packed"
)

// maxSavedSuspects limits the rows that are saved of one trial.
const maxSavedSuspects = 10_000

// Saved is what a router remembers of a topic over its restart: its hold and its denials.
type Saved struct {
	Region fleet.Region `json:"region"`
	App    fleet.App    `json:"app"`
	Hold   *SavedHold   `json:"hold,omitempty"`
	Denied []SavedRow   `json:"denied,omitempty"`
}

// SavedHold is an overdue trial. Its fields are those of trial.
type SavedHold struct {
	Suspects      []SavedRow `json:"suspects"`
	Proxies       []string   `json:"proxies"`
	Since         int64      `json:"since_unix_ms"`
	Tries         int        `json:"tries"`
	Failed        int        `json:"failed,omitempty"`
	Others        int        `json:"others,omitempty"`
	Working       int        `json:"working,omitempty"`
	WorkingAtHome int        `json:"working_at_home,omitempty"`
	AtHome        bool       `json:"at_home,omitempty"`
	Hurt          bool       `json:"hurt,omitempty"`
	AfterAnswer   bool       `json:"after_answer,omitempty"`
	Reserves      []string   `json:"reserves,omitempty"`
}

// SavedRow is one version of a machine. Proxies and Since are set only if it is denied.
type SavedRow struct {
	Worker  fleet.Worker    `json:"worker"`
	ID      fleet.MachineID `json:"id"`
	Digest  uint64          `json:"digest,string"`
	Proxies []string        `json:"proxies,omitempty"`
	Since   int64           `json:"since_unix_ms,omitempty"`
}

// savedSuspect finds a restored suspect when its region sends it again, under a new version number.
type savedSuspect struct {
	index  int // in trial.suspects
	digest uint64
}

func digestOf(m packed.Machine) uint64 { return xxh3.HashString(string(m)) }

// Save returns the holds and denials. start is the zero of the monotonic clock.
func (c *Core) Save(start time.Time) (out []Saved) {
	for _, t := range c.active {
		s := Saved{Region: t.Region, App: t.App}
		// A region forgets the rows of an app whose last watcher is lost.
		if tr := t.trial; tr != nil && (t.isHeld() || tr.state == restored || tr.lost() > 0 && len(t.watchers) == 0) {
			s.Hold = tr.save(start.Add(t.since))
		}
		for _, h := range t.denials() {
			s.Denied = append(s.Denied, SavedRow{Worker: h.Worker, ID: h.ID, Digest: h.digest, Proxies: h.Proxies, Since: start.Add(h.Since).UnixMilli()})
		}
		if s.Hold != nil || len(s.Denied) > 0 {
			out = append(out, s)
		}
	}
	return out
}

func (tr *trial) save(since time.Time) *SavedHold {
	h := &SavedHold{
		Proxies: tr.names, Since: since.UnixMilli(), Tries: tr.tries, Failed: tr.failed,
		Others: tr.others, Working: tr.working, WorkingAtHome: tr.workingAtHome,
		AtHome: tr.home != "", Hurt: tr.hurt, AfterAnswer: tr.afterAnswer, Reserves: tr.reserves,
	}
	for _, ch := range tr.suspects {
		row := SavedRow{Worker: ch.Worker, ID: ch.ID, Digest: digestOf(ch.Machine)}
		if s, ok := tr.saved[ch.name()]; ok {
			row.Digest = s.digest
		} else if ch.Machine == packed.None { // no region sends an end again
			continue
		}
		if len(h.Suspects) < maxSavedSuspects {
			h.Suspects = append(h.Suspects, row)
		}
	}
	return h
}

// Restore takes the result of Save in the router's previous run. Call it before any proxy joins.
func (c *Core) Restore(saved []Saved, start time.Time) {
	clock := func(unixMS int64) time.Duration { return min(time.UnixMilli(unixMS).Sub(start), c.now) }
	for _, s := range saved {
		if c.off || s.Region.Check() != nil || s.App.Check() != nil {
			continue
		}
		t := c.topic(Topic{s.Region, s.App})
		t.since = c.now
		if h := s.Hold; h != nil && len(h.Suspects) > 0 && len(h.Proxies) > 0 {
			t.since = clock(h.Since)
			c.restoreTrial(t, h)
		}
		for _, row := range s.Denied {
			ch := Change{Row: Row{Topic: t.Topic, Worker: row.Worker, ID: row.ID}}
			t.addDenial(&Hold{Change: ch, Proxies: row.Proxies, Rows: 1, Since: clock(row.Since), Denied: true, digest: row.Digest})
		}
		t.seenAt = c.now
		c.review([]*topic{t})
	}
}

func (c *Core) restoreTrial(t *topic, h *SavedHold) {
	tr := c.beginTrial(t, h.AtHome)
	tr.state = restored
	tr.names = h.Proxies
	tr.tries = max(h.Tries, 1)
	tr.failed = max(h.Failed, 0)
	tr.others = max(h.Others, 0)
	tr.working = h.Working
	tr.workingAtHome = h.WorkingAtHome
	tr.hurt = h.Hurt
	tr.afterAnswer = h.AfterAnswer
	tr.reserves = h.Reserves
	tr.saved = map[rowName]savedSuspect{}
	for i, row := range h.Suspects {
		ch := Change{Row: Row{Topic: t.Topic, Worker: row.Worker, ID: row.ID}}
		tr.suspects = append(tr.suspects, ch)
		tr.saved[ch.name()] = savedSuspect{index: i, digest: row.Digest}
	}
	tr.rows = tr.suspects
	t.forgot = true
	c.hasHomes = c.hasHomes || h.AtHome
}

// recognize puts a change in the place of the restored suspect that has the same content.
func (tr *trial) recognize(ch Change) {
	if s, ok := tr.saved[ch.name()]; ok && s.digest == digestOf(ch.Machine) {
		tr.suspects[s.index] = ch
	}
}
