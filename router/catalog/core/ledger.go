package core

import (
	"slices"

	"github.com/zeebo/xxh3"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
)

const (
	// minLarge is the number of claims from which an app has a ledger. Below it, a ledger would cost much
	// memory and save little time.
	minLarge = 128

	// A roster is built anew once one claim in renewEvery has changed. Its machines share memory, and so keep
	// the claims of those that they have replaced.
	renewEvery = 16

	// copiesPerWork is how many machines are copied and offered in the unit of Work.
	copiesPerWork = 5
)

// ledger lets a large app update its roster. What a claim becomes depends only on its region, and on the
// other claims with its id. So an update decodes the claims with the ids that have changed, and copies the
// other machines. Whatever changes a whole region builds the roster anew.
type ledger struct {
	regions censuses
	sockets *endpoint.Sockets // of the candidates; nil until the first update
	parts   int               // how many the app had
	edits   []edit            // since the last choice, the oldest first
	room    int               // for further edits; the ledger is useless once this is negative
}

// edit is one change of a claim.
type edit struct {
	part   *part
	key    string
	before string // the data of the claim; empty if there was none
}

// newLedger returns nil for a small app.
func newLedger(regions censuses, parts, claims int) *ledger {
	if claims < minLarge {
		return nil
	}
	return &ledger{regions: regions, parts: parts, room: claims / renewEvery}
}

// noteEdit must be called whenever a claim changes, or what the probes have found about it.
func (p *part) noteEdit(key, before string) {
	p.isChosen = false
	if l := p.ledger; l != nil && l.room >= 0 {
		l.room--
		l.edits = append(l.edits, edit{p, key, before})
	}
}

// canUpdate reports whether the edits of an app's ledger are all that has changed since its last choice.
func (ch chooser) canUpdate() bool {
	a := ch.a
	l := a.chosen.ledger
	if l == nil || l.room < 0 || l.parts != len(a.parts) || a.chosen.regionsVersion != ch.c.regions.version {
		return false
	}
	for region, p := range a.parts { // in any order
		if p.ledger != l || p.contact != ch.c.contactOf(a, region) {
			return false
		}
	}
	return true
}

// updateRoster returns what newRoster would, if canUpdate is true.
func (ch chooser) updateRoster() roster {
	c := ch.c
	a := ch.a
	l := a.chosen.ledger
	c.work += len(l.edits) + ch.claims/copiesPerWork
	before, after := l.takeEdits(a.parts)
	before = resolveMoves(before, c.Place.Home)
	after = resolveMoves(after, c.Place.Home)
	if l.sockets == nil {
		l.sockets = endpoint.SocketsOf(a.chosen.arranged())
	}
	r := roster{candidates: a.chosen.arranged(), asleep: a.chosen.asleep, regions: l.regions, sockets: l.sockets, ledger: l}

	// Adding comes first, so that the count of a kind that stays never falls to zero.
	gained := l.regions.count(after, +1, c.KeepRoutes)
	lost := l.regions.count(before, -1, c.KeepRoutes)
	if gained || lost {
		c.Routes.collectClaims(ch.name, l.regions)
		l.regions.updateNames()
	}
	oldCandidates, oldAsleep := ch.decode(before, l.regions, 0)
	candidates, asleep := ch.decode(after, l.regions, 0)
	r.refusals = c.admit(c.refusalsWithout(ch.name, oldCandidates), candidates)
	r.candidates = c.place().Rearrange(r.candidates, oldCandidates, candidates, l.sockets)
	r.asleep = c.place().RearrangeAsleep(r.asleep, oldAsleep, asleep)
	return r
}

// takeEdits returns all claims that have the id of a changed one, by region: as they were at the last choice,
// and as they are.
func (l *ledger) takeEdits(parts map[string]*part) (before, after map[string]*part) {
	ids := map[string]bool{}
	for _, e := range l.edits {
		ids[claim{data: e.key}.id()] = true
	}
	before = map[string]*part{}
	after = map[string]*part{}
	earlier := map[*part]*part{}
	for region, p := range parts { // in any order
		after[region] = p.withIDs(ids)
		before[region] = &part{claims: slices.Clone(after[region].claims)}
		earlier[p] = before[region]
	}
	for _, e := range slices.Backward(l.edits) {
		if e.before == "" {
			earlier[e.part].remove(e.key)
		} else {
			earlier[e.part].put(e.key, claim{data: e.before})
		}
	}
	l.edits = nil
	return before, after
}

// withIDs returns a part with only the claims that have some ids.
func (p *part) withIDs(ids map[string]bool) *part {
	var filter [1 << 8]bool // by claim.idHash
	for id := range ids {   // in any order
		filter[hashID(id)] = true
	}
	out := &part{}
	for _, cl := range p.claims {
		if filter[cl.idHash] && ids[cl.id()] {
			out.claims = append(out.claims, cl)
		}
	}
	return out
}

func hashID(id string) uint8 { return uint8(xxh3.HashString(id)) }
