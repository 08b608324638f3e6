package directory

import (
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
)

const (
	maxHistory   = 1024 // entries of a region's digest history
	maxReporters = 8    // reporters whose last confirmation is kept
)

// Region is the copy of one region's rows. Not safe for concurrent use.
type Region struct {
	name   fleet.Region
	hasher *appreport.Hasher

	rows      map[fleet.App]row
	withdrawn map[fleet.App]withdrawal // of each row in class 0
	missing   int                      // number of apps with machines that the last snapshot lacked
	braked    int                      // number of apps with machines whose withdrawal the brake holds

	record     appreport.Region
	recordRank string
	recordHash appreport.Digest

	generation     appreport.Generation
	generationRank string
	removed        bool // an operator removed the region
	settings       Settings
	offered        *Settings // as the followed global node has them; nil until it has sent them
	unlisted       bool      // the last snapshot lacked the whole region

	// The digest of the rows, and its history.
	digest  appreport.Digest
	history []digestPeriod
	first   uint64 // sequence number of history[0]

	confirmations []Confirmation  // the latest one of each reporter
	confirmedAt   instant.Instant // time of the newest confirmation
	everConfirmed bool

	snapshot  *snapshot        // in progress, or nil
	snapshots uint32           // number of the last one that began
	outranked outrankedEntries // entries of the followed global node that rank below this copy
}

// row is the copy's row of one app. Class 0 is a withdrawal; it is kept so that an older
// entry cannot bring the app back. A router has a million rows, so they are small.
type row struct {
	rank    appreport.EntryRank
	namedIn uint32 // number of the last snapshot that contained it
	class   appreport.Class
	braked  bool
	missing bool // the last snapshot lacked it
}

// isDropped reports whether the app was removed without a withdrawal: see Region.drop.
func (w row) isDropped() bool { return w.rank == appreport.EntryRank{} }

// withdrawal says when an app has left the region.
type withdrawal struct {
	at       int64  // Unix milliseconds
	sequence uint64 // number in history from which on the app is absent; 0 if this copy never had it
}

type digestPeriod struct {
	digest appreport.Digest
	from   instant.Instant
}

// snapshot records what a snapshot in progress has contained so far.
type snapshot struct {
	source  string
	replace bool // it replaces all rows, whatever their rank
	listed  bool // it contained any entry of the region
	record  bool
	gen     bool
}

// NewRegion returns the empty copy of a region.
func NewRegion(fleetName string, name fleet.Region, now instant.Instant) *Region {
	return &Region{
		name: name, hasher: appreport.NewHasher(fleetName, name),
		rows: map[fleet.App]row{}, withdrawn: map[fleet.App]withdrawal{}, history: []digestPeriod{{from: now}},
	}
}

// Name returns the region's name.
func (r *Region) Name() fleet.Region { return r.name }

// HasReported reports whether anything shows that the region has ever run. A token adds a region to
// the list before its first host joins. A region that was removed and added again counts as new.
func (r *Region) HasReported() bool {
	if len(r.record.Gateways) == 0 && r.AppCount() == 0 && !r.everConfirmed {
		if removal, _ := r.Removal(); removal > 0 {
			return false
		}
	}
	return r.recordRank != "" || len(r.rows) > 0 || r.everConfirmed || r.generation.Number > 1
}

// BeginSnapshot must be called when the global node source starts a snapshot. If replace is
// set, the snapshot replaces all rows, whatever their rank.
func (r *Region) BeginSnapshot(source string, replace bool) {
	r.outranked = outrankedEntries{}
	r.offered = nil
	r.snapshot = &snapshot{source: source, replace: replace}
	r.snapshots++
}

// Merge merges an entry of this region, from a snapshot or a later change. It reports
// whether that changed the copy.
func (r *Region) Merge(e Entry, now instant.Instant) bool {
	switch {
	case e.Presence != nil:
		return r.mergePresence(e, now)
	case e.Record != nil:
		fresh := r.snapshot != nil && r.snapshot.replace && !r.snapshot.record
		if r.snapshot != nil {
			r.snapshot.record, r.snapshot.listed = true, true
		}
		r.outranked.record = nil
		if e.Rank <= r.recordRank && !fresh {
			if e.Rank < r.recordRank {
				r.outranked.record = &e
			}
			return false
		}
		r.putRecord(e, now)
		return true
	case e.Generation != nil:
		fresh := r.snapshot != nil && r.snapshot.replace && !r.snapshot.gen
		if r.snapshot != nil {
			r.snapshot.gen, r.snapshot.listed = true, true
		}
		r.unlisted = false
		changed := r.mergeSettings(e)
		if isOlderListing(e.Rank, r.generationRank) && !fresh {
			return changed
		}
		changed = changed || e.Rank != r.generationRank
		r.forgetConfirmationsBefore(e)
		r.generation, r.generationRank = *e.Generation, e.Rank
		r.removed = e.Removed
		return changed
	}
	return false
}

// forgetConfirmationsBefore drops the confirmations if a generation entry reports a later removal.
func (r *Region) forgetConfirmationsBefore(e Entry) {
	before, known := r.Removal()
	if removal, _ := e.Removal(); known && removal > before {
		r.confirmations = nil
		r.everConfirmed = false
	}
}

func (r *Region) mergePresence(e Entry, now instant.Instant) bool {
	app := e.Presence.App
	changed := r.clearMissing(app)
	old, fresh := r.rows[app], false
	if s := r.snapshot; s != nil {
		fresh, s.listed = s.replace && old.namedIn != r.snapshots, true
		defer r.markNamed(app)
	}
	delete(r.outranked.rows, app)
	switch rank := old.rank.String(); {
	case e.Rank < rank && !fresh:
		r.outranked.add(e)
		return changed
	case e.Rank == rank && e.Braked == old.braked:
		return changed
	}
	r.putEntry(e, now)
	return true
}

// markNamed notes that the snapshot in progress contains an app.
func (r *Region) markNamed(app fleet.App) {
	if w, ok := r.rows[app]; ok {
		w.namedIn = r.snapshots
		r.rows[app] = w
	}
}

func (r *Region) putEntry(e Entry, now instant.Instant) {
	next := row{class: e.Presence.Class, braked: e.Braked, rank: appreport.NewEntryRank(e.Rank)}
	r.putRow(e.Presence.App, next, e.Presence.WithdrawnSince, now)
}

func (r *Region) putRecord(e Entry, now instant.Instant) {
	r.record, r.recordRank = *e.Record, e.Rank
	term := r.hasher.Region(r.record)
	r.setDigest(r.digest.Sub(r.recordHash).Add(term), now)
	r.recordHash = term
}

// putRow replaces the row of an app and updates digest and counts. withdrawnAt is for class 0.
func (r *Region) putRow(app fleet.App, next row, withdrawnAt int64, now instant.Instant) {
	old := r.rows[app]
	next.namedIn = old.namedIn
	was, is := old.class > 0, next.class > 0
	switch {
	case is && !was:
		r.setDigest(r.digest.Add(r.hasher.App(app)), now)
		delete(r.withdrawn, app)
	case was && !is:
		r.setDigest(r.digest.Sub(r.hasher.App(app)), now)
		r.withdrawn[app] = withdrawal{withdrawnAt, r.sequence()}
	case !is:
		r.withdrawn[app] = withdrawal{withdrawnAt, r.withdrawn[app].sequence}
	}
	if was && old.braked {
		r.braked--
	}
	if is && next.braked {
		r.braked++
	}
	r.rows[app] = next
}

// clearMissing removes the mark that a snapshot lacked the app.
func (r *Region) clearMissing(app fleet.App) bool {
	old, ok := r.rows[app]
	if !ok || !old.missing {
		return false
	}
	old.missing = false
	r.rows[app] = old
	r.missing--
	return true
}

// EndSnapshot must be called when the snapshot is complete. It reports whether that changed
// the copy. Apps that the snapshot lacked are marked as missing, since the global cluster
// may have lost them with its disks. If the snapshot replaces the copy, they are removed.
func (r *Region) EndSnapshot(now instant.Instant) bool {
	s := r.snapshot
	if s == nil {
		return false
	}
	r.snapshot = nil
	r.unlisted = !s.listed
	changed := false
	for _, app := range r.appsWhere(func(w row) bool { return w.namedIn != r.snapshots }) {
		replace := s.replace && !r.unlisted
		old := r.rows[app]
		switch {
		case old.class == 0 && !replace:
			continue
		case replace:
			r.drop(app, now)
		case old.missing:
			continue
		default:
			old.missing = true
			r.rows[app] = old
			r.missing++
		}
		changed = true
	}
	return changed
}

// Removed reports whether an operator removed the region, so that its copy can be dropped.
func (r *Region) Removed() bool { return r.removed }

// Unlisted reports whether the followed global node does not know the region.
func (r *Region) Unlisted() bool { return r.unlisted }

// Confirm merges a confirmation. It reports whether that changed rows: if the region
// confirms exactly the rows that the followed global node has, the copy gives up its own.
func (r *Region) Confirm(c Confirmation, now instant.Instant) bool {
	i := slices.IndexFunc(r.confirmations, func(o Confirmation) bool { return o.Reporter == c.Reporter })
	switch {
	case i >= 0 && r.confirmations[i].At.Since(c.At) > 0 && c.At.Since(r.confirmations[i].At) == 0:
		return false // older than the one of this reporter
	case i >= 0:
		r.confirmations[i] = c
	case len(r.confirmations) < maxReporters:
		r.confirmations = append(r.confirmations, c)
	default:
		oldest := 0
		for j := range r.confirmations {
			if r.confirmations[j].At.Mono < r.confirmations[oldest].At.Mono {
				oldest = j
			}
		}
		r.confirmations[oldest] = c
	}
	if !r.everConfirmed || c.At.Since(r.confirmedAt) > 0 {
		r.confirmedAt, r.everConfirmed = c.At, true
	}
	return r.acceptLosses(c, now)
}

// Trim drops rows and history that are no longer needed. Call it regularly.
func (r *Region) Trim(now instant.Instant) {
	limit := now.Time().Add(-MaxAge).UnixMilli()
	recent := now.Time().Add(-2 * coverage.MaxAge).UnixMilli()
	r.trimHistory(now)
	for app, w := range r.withdrawn { // in any order
		if w.sequence > r.first {
			continue // still needed for the digest history
		}
		if w.at < limit || w.at < recent && r.rows[app].isDropped() {
			delete(r.rows, app)
			delete(r.withdrawn, app)
			delete(r.outranked.rows, app)
		}
	}
}

func (r *Region) setDigest(d appreport.Digest, now instant.Instant) {
	r.digest = d
	if last := &r.history[len(r.history)-1]; last.from == now {
		last.digest = d
		return
	}
	r.history = append(r.history, digestPeriod{d, now})
	r.trimHistory(now)
}

// trimHistory drops the periods that ended more than coverage.MaxAge ago.
func (r *Region) trimHistory(now instant.Instant) {
	n := max(0, len(r.history)-maxHistory)
	for n+1 < len(r.history) && now.Since(r.history[n+1].from) > coverage.MaxAge {
		n++
	}
	if n > 0 {
		r.history = slices.Delete(r.history, 0, n)
		r.first += uint64(n)
	}
}

// sequence returns the sequence number of the current digest.
func (r *Region) sequence() uint64 { return r.first + uint64(len(r.history)) - 1 }

// Record returns the region's report about itself: its gateways and locality.
func (r *Region) Record() appreport.Region { return r.record }

// Generation returns the region's generation, or zero if it is unknown.
func (r *Region) Generation() appreport.Generation { return r.generation }

// AppCount returns the number of apps with machines in the region.
func (r *Region) AppCount() int { return len(r.rows) - len(r.withdrawn) }

// BrakedApps returns the number of apps whose withdrawal the brake holds.
func (r *Region) BrakedApps() int { return r.braked }

// Apps returns the apps with machines in the region, sorted.
func (r *Region) Apps() []fleet.App {
	return r.appsWhere(func(w row) bool { return w.class > 0 })
}

// appsWhere returns the apps of some rows, sorted.
func (r *Region) appsWhere(is func(row) bool) []fleet.App {
	out := []fleet.App{}
	for app, w := range r.rows { // in any order
		if is(w) {
			out = append(out, app)
		}
	}
	slices.Sort(out)
	return out
}

// Class returns the class of the app in e, or 0 if e is about no app.
func (r *Region) Class(e Entry) appreport.Class {
	if e.Presence == nil {
		return 0
	}
	return r.rows[e.Presence.App].class
}

// EachApp calls fn for each app with machines in the region, with its class, in no order.
func (r *Region) EachApp(fn func(app fleet.App, class appreport.Class)) {
	for app, row := range r.rows { // in any order
		if row.class > 0 {
			fn(app, row.class)
		}
	}
}

// age returns the age of the newest confirmation, negative for none.
func (r *Region) age(now instant.Instant) time.Duration {
	if !r.everConfirmed {
		return -1
	}
	return now.Since(r.confirmedAt)
}
