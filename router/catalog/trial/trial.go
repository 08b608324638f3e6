// Package trial lets a proxy try new rows on itself, and withhold those that have killed it.
//
// A row is on trial from the moment that the proxy loads it until it has passed two checks, a second apart.
// If the proxy dies meanwhile, it continues without the versions that were on trial. The death may have been
// chance, so it tries them once more. After a second death, they wait until their content changes, or an
// operator releases them. Ends and state always apply.
//
// A check that merely fails is repeated at once. If it fails again, its rows are withheld too. That costs no
// restart, so they are tried again and again, with growing pauses.
//
// The package does no I/O, and nothing in it is safe for concurrent use.
//
// This package is not a supported API: any release may change it.
package trial

import (
	"cmp"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
	"github.com/firebreak-dev/firebreak/router/content"
	"github.com/firebreak-dev/firebreak/router/follow"
)

// Topic is an app in one region.
type Topic struct{ Region, App string }

// Row identifies one worker's claim for a machine.
type Row struct {
	Topic
	follow.Key
}

func compareRows(a, b Row) int {
	return cmp.Or(compareTopics(a.Topic, b.Topic), follow.Compare(a.Key, b.Key))
}

func compareTopics(a, b Topic) int {
	return cmp.Or(cmp.Compare(a.App, b.App), cmp.Compare(a.Region, b.Region))
}

// Version is one state of a row, as the catalog stores it. The zero Version is no row.
type Version struct {
	Data   string
	Digest content.Digest // zero if the proxy cannot vouch for the row
}

// Catalog has the rows that the proxy loads.
type Catalog interface {
	Served(Row) Version
	Serve(Row, Version)
	StandIn(previous, newest string) string // as content.StandIn, but an idle row in place of none
	Uses(Topic) bool                        // the proxy's pool has the topic's machines, if they are healthy
}

// Config configures Trials.
type Config struct {
	Catalog Catalog
	Checks  bool                              // the proxy has a check; otherwise no row is ever on trial
	Within  time.Duration                     // how long a check should take
	Random  func(time.Duration) time.Duration // below its argument
}

// Trials has the rows that a proxy tries or withholds.
type Trials struct {
	cfg Config
	now time.Time

	entries  map[Topic]map[follow.Key]*entry // no inner map is empty
	count    int                             // of all entries
	withheld map[*entry]struct{}
	untested map[Topic]bool      // its last rows have left the trial without a test
	former   map[Row]*entry      // the last entry with a death that each row has had before its present one
	unused   map[string][]string // for each app, the regions that may have unused entries
	loaded   bool                // see TakeLoaded
	restedAt time.Time           // when an entry has last lost its data; zero once endMissing has seen it

	check   checker
	retries retries
	journal journal
	askers  []*Asker
	version uint64 // rises when the result of state changes
}

// entry is one try of a row's content. A further try has a new entry, so queues may keep old ones.
type entry struct {
	row      Row
	newest   Version // without data until a source has sent it, and while the app is not watched
	previous string  // the last version that the proxy has survived
	since    time.Time
	deaths   uint8
	failures uint8 // of checks
	passed   bool  // it has passed its first check
	unused   bool  // its trial rests until a pool has it
	fromFile bool  // newest.Data is from the last-good file, and may not be what the digest stands for
}

// New returns Trials without rows.
func New(cfg Config) *Trials {
	return &Trials{
		cfg: cfg, entries: map[Topic]map[follow.Key]*entry{}, withheld: map[*entry]struct{}{}, untested: map[Topic]bool{},
		former: map[Row]*entry{}, unused: map[string][]string{}, check: checker{hasProxy: cfg.Checks},
	}
}

// Checks returns Config.Checks.
func (t *Trials) Checks() bool { return t.cfg.Checks }

// Has reports whether a row is on trial or withheld. The caller must Offer each version of such a row.
func (t *Trials) Has(row Row) bool { return t.get(row) != nil }

func (t *Trials) get(row Row) *entry { return t.entries[row.Topic][row.Key] }

func (t *Trials) isWithheld(e *entry) bool {
	_, found := t.withheld[e]
	return found
}

// isOpen reports whether the proxy has loaded an entry's row, and has not survived it yet.
func (t *Trials) isOpen(e *entry) bool {
	return t.get(e.row) == e && e.newest.Data != "" && !e.unused && !t.isWithheld(e)
}

// Offer takes a source's version of a row, and returns the version to serve. One without a digest has
// come in place of the row, and is not tried.
func (t *Trials) Offer(row Row, v Version, now time.Time) Version {
	t.now = now
	e := t.get(row)
	switch {
	case e == nil:
		return t.offerNew(row, v)
	case v.Digest == 0:
		t.rest(e)
		return Version{Data: t.cfg.Catalog.StandIn(e.previous, v.Data)} // it may have the content that is on trial
	case !e.newest.Digest.Same(v.Digest):
		return t.begin(e.row, v, e.previous)
	case t.isWithheld(e):
		if e.newest.Data == "" {
			t.version++
		}
		e.newest = v
		return Version{Data: t.cfg.Catalog.StandIn(e.previous, v.Data)}
	case e.newest.Data != "" && e.newest.Digest == v.Digest && !e.fromFile:
		e.newest = v
	default:
		next := *e
		next.newest = v
		next.fromFile = false
		t.open(next)
	}
	return v
}

func (t *Trials) offerNew(row Row, v Version) Version {
	switch served := t.cfg.Catalog.Served(row); {
	case served.Digest.Covers(v.Digest):
		v.Digest = served.Digest
	case served.Data == v.Data: // the proxy has nothing new to load
		t.tellAskers(row.Topic)
	default:
		return t.begin(row, v, served.Data)
	}
	return v
}

// begin takes content that is not on trial, and returns the version to serve. Its earlier deaths count: it may
// have slept through its last trial, or a source that lags may have replaced it for a while.
func (t *Trials) begin(row Row, v Version, previous string) Version {
	e := entry{row: row, newest: v, previous: previous, since: t.now}
	if former := t.former[row]; former != nil && former.newest.Digest.Same(v.Digest) {
		e.deaths = former.deaths
	}
	if e.deaths < maxDeaths {
		t.open(e)
		return v
	}
	t.put(&e)
	t.withhold(&e)
	return Version{Data: t.cfg.Catalog.StandIn(previous, v.Data)}
}

// maxFormer limits Trials.former.
const maxFormer = 1024

// retire must be called when an entry is replaced or removed.
func (t *Trials) retire(e *entry) {
	t.stopWithholding(e)
	t.count--
	if e.deaths == 0 {
		return
	}
	if len(t.former) >= maxFormer {
		clear(t.former)
	}
	t.former[e.row] = e
}

// open begins a try.
func (t *Trials) open(e entry) {
	e.passed = false
	e.unused = false
	t.put(&e)
	if e.newest.Data != "" {
		t.loaded = true
		t.enqueue(&e)
	}
}

func (t *Trials) put(e *entry) {
	if t.entries[e.row.Topic] == nil {
		t.entries[e.row.Topic] = map[follow.Key]*entry{}
	}
	if old := t.get(e.row); old != nil {
		t.retire(old)
	}
	t.entries[e.row.Topic][e.row.Key] = e
	t.count++
	t.record(e)
}

func (t *Trials) stopWithholding(e *entry) {
	if t.isWithheld(e) {
		delete(t.withheld, e)
		t.version++
	}
}

// rest keeps only what an entry has done to the proxy, until a source sends its row again.
func (t *Trials) rest(e *entry) {
	if t.isWithheld(e) {
		t.version++
	}
	e.newest.Data = ""
	t.restedAt = t.now
	t.record(e)
}

// endMissing ends the rows that no source has sent for long, since they may have ended while the proxy was
// down. If one comes after all, its deaths still count.
func (t *Trials) endMissing() {
	if t.restedAt.IsZero() || t.now.Sub(t.restedAt) < patience.LostWrite {
		return
	}
	t.restedAt = time.Time{}
	for _, e := range t.sorted(func(e *entry) bool { return e.newest.Data == "" && t.cfg.Catalog.Served(e.row).Data == "" }) {
		t.End(e.row)
	}
}

// End must be called when a machine has ended.
func (t *Trials) End(row Row) {
	e := t.get(row)
	if e == nil {
		return
	}
	t.retire(e)
	delete(t.entries[row.Topic], row.Key)
	if len(t.entries[row.Topic]) == 0 {
		delete(t.entries, row.Topic)
	}
	t.record(e)
}

// Forget must be called when the catalog drops a topic. The proxy remembers the rows that have killed it.
func (t *Trials) Forget(topic Topic) {
	t.tellAskers(topic)
	delete(t.untested, topic)
	for _, e := range t.entries[topic] { // in any order
		if e.deaths == 0 {
			t.End(e.row)
		} else {
			t.rest(e)
		}
	}
}

// sorted returns the entries for which keep returns true.
func (t *Trials) sorted(keep func(*entry) bool) (out []*entry) {
	for _, ofTopic := range t.entries { // in any order
		for _, e := range ofTopic { // in any order
			if keep(e) {
				out = append(out, e)
			}
		}
	}
	slices.SortFunc(out, func(a, b *entry) int { return compareRows(a.row, b.row) })
	return out
}

// TakeLoaded reports whether a row has been put on trial or withheld since the last call.
func (t *Trials) TakeLoaded() bool {
	loaded := t.loaded
	t.loaded = false
	return loaded
}

// Status says whether the proxy withholds a row, or else whether it has yet to survive it.
func (t *Trials) Status(row Row) (withheld, onTrial bool) {
	e := t.get(row)
	if e == nil {
		return false, false
	}
	return t.isWithheld(e), t.isOpen(e) && t.check.hasProxy
}

// Unproven returns the rows of a topic that the end of the process would withhold, each with the version that
// it has replaced.
func (t *Trials) Unproven(topic Topic) (previous map[follow.Key]string) {
	for k, e := range t.entries[topic] { // in any order
		if t.isOpen(e) && t.check.hasProxy && !t.journal.stopped {
			if previous == nil {
				previous = map[follow.Key]string{}
			}
			previous[k] = e.previous
		}
	}
	return previous
}

// WithheldSince returns when the proxy first loaded a row that it withholds, for each app that has one.
func (t *Trials) WithheldSince() map[string]time.Time {
	since := map[string]time.Time{}
	for e := range t.withheld { // in any order
		if first, found := since[e.row.App]; !found || e.since.Before(first) {
			since[e.row.App] = e.since
		}
	}
	return since
}
