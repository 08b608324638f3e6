package directory

import (
	"maps"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
)

// outrankedEntries are the entries of the followed global node that have a lower rank than
// this copy's rows. Either that node lags and will send newer ones, or the global cluster
// lost the newer rows with its disks and will never send them again. The region's
// confirmation shows which: see acceptLosses.
type outrankedEntries struct {
	rows   map[fleet.App]Entry // entries of apps whose row in the copy has a higher rank
	record *Entry
}

func (b *outrankedEntries) add(e Entry) {
	if b.rows == nil {
		b.rows = map[fleet.App]Entry{}
	}
	b.rows[e.Presence.App] = e
}

func (b *outrankedEntries) empty() bool { return len(b.rows) == 0 && b.record == nil }

// acceptLosses removes the missing apps and adopts the outranked entries, if the
// confirmation c has exactly the digest of the resulting rows. If the global node only
// lags, the region's digest does not match.
func (r *Region) acceptLosses(c Confirmation, now instant.Instant) bool {
	if r.missing == 0 && r.outranked.empty() || r.fenced(c) || c.Algorithm != appreport.DigestAlgorithm || now.Since(c.At) >= coverage.MaxAge {
		return false
	}
	without, instead := r.digestWithoutMissing(), r.digestWithOutranked()
	marked := without == c.Digest
	lower := instead == c.Digest
	if both := without.Add(instead).Sub(r.digest); both == c.Digest {
		marked, lower = true, true
	}
	changed := false
	if marked {
		for _, app := range r.MissingApps() {
			r.drop(app, now)
			changed = true
		}
	}
	if lower && !r.outranked.empty() {
		r.adoptOutranked(now)
		changed = true
	}
	return changed
}

// digestWithoutMissing returns the digest of the rows without the missing apps.
func (r *Region) digestWithoutMissing() appreport.Digest {
	d := r.digest
	for _, app := range r.MissingApps() {
		d = d.Sub(r.hasher.App(app))
	}
	return d
}

// digestWithOutranked returns the digest of the rows with the outranked entries in place of
// the copy's.
func (r *Region) digestWithOutranked() appreport.Digest {
	d := r.digest
	for _, app := range slices.Sorted(maps.Keys(r.outranked.rows)) {
		e, old := r.outranked.rows[app], r.rows[app]
		switch was, is := old.class > 0, e.Presence.Class > 0; {
		case is && !was:
			d = d.Add(r.hasher.App(app))
		case was && !is:
			d = d.Sub(r.hasher.App(app))
		}
	}
	if e := r.outranked.record; e != nil {
		d = d.Sub(r.recordHash).Add(r.hasher.Region(*e.Record))
	}
	return d
}

// adoptOutranked replaces the copy's rows by the outranked entries.
func (r *Region) adoptOutranked(now instant.Instant) {
	for _, app := range slices.Sorted(maps.Keys(r.outranked.rows)) {
		r.putEntry(r.outranked.rows[app], now)
	}
	if e := r.outranked.record; e != nil {
		r.putRecord(*e, now)
	}
	r.outranked = outrankedEntries{}
}

// MissingApps returns the apps that the last snapshot lacked and whose region has not
// confirmed that they are gone.
func (r *Region) MissingApps() []fleet.App {
	if r.missing == 0 {
		return nil
	}
	return r.appsWhere(func(w row) bool { return w.missing })
}

// MissingCount returns the number of MissingApps.
func (r *Region) MissingCount() int { return r.missing }

// drop removes an app without a withdrawal, so that an entry of any rank brings it back.
func (r *Region) drop(app fleet.App, now instant.Instant) {
	r.clearMissing(app)
	r.putRow(app, row{}, now.Time().UnixMilli(), now)
}
