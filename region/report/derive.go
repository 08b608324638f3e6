package report

import (
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
)

// sendDifferences sends the ingress those records that differ from the region's rows
// and are due.
func (c *Core) sendDifferences(now instant.Instant, m mode) {
	g := &c.globals[c.ingress]
	disputed := c.disputed()
	lower := m == reporting && !disputed
	c.sendRegion(now, g, m, lower)
	if c.settled {
		return
	}
	c.settled = true
	var up, down []*app
	for _, a := range c.sortedApps {
		stored, ours := c.storedClass(g, a)
		switch {
		case !c.mustSend(now, a, stored, ours):
		case m == raiseOnly && disputed && c.overruled(g, a):
		case a.wanted == 0 && lower:
			down = append(down, a)
		case a.wanted > stored || a.wanted > 0 && (lower || !ours):
			up = append(up, a)
		}
	}
	slices.SortFunc(down, func(x, y *app) int {
		return appreport.CompareWithdrawals(x.digestTerm, y.digestTerm, string(x.name), string(y.name))
	})
	for _, a := range down {
		if a.firstOffer == 0 {
			a.firstOffer = c.timestamps.next(now)
		}
	}
	c.sendPresence(now, g, append(up, down...))
}

// overruled reports whether another node has reported an app since its class last changed
// here. A node that is not ready must not answer that with its own class: a ready reporter would
// lower it again at once, and the two would go on without a pause.
func (c *Core) overruled(g *global, a *app) bool {
	rank := g.presence[a.name].Rank
	return rank.Generation == c.cfg.Generation && rank.Reporter != c.cfg.Node && rank.Timestamp > a.wantedAbove
}

// storedClass returns the class of an app at global node g, and whether the record there
// is from this generation. If the node marks the app's withdrawal as braked while
// the app exists again, the record counts as outdated, so that it is sent anew.
func (c *Core) storedClass(g *global, a *app) (class appreport.Class, ours bool) {
	r := g.presence[a.name]
	return r.Class, r.Rank.Generation == c.cfg.Generation && (r.BrakedSince == 0 || a.wanted == 0)
}

// mustSend reports whether the wanted class of an app must be sent now. `stored` is the
// class at the ingress.
func (c *Core) mustSend(now instant.Instant, a *app, stored appreport.Class, ours bool) bool {
	if a.wanted == stored && (ours || stored == 0) {
		a.differsSince, a.firstOffer, a.sent = -1, 0, sentRecord{}
		return false
	}
	c.settled = false
	if a.differsSince < 0 {
		a.differsSince = now.Mono
	}
	if a.wanted > 0 {
		a.firstOffer = 0
	}
	if now.Mono < a.notBefore {
		return false
	}
	if s := a.sent; s.pending && s.record.Class == a.wanted {
		wait := ResendAfter
		if a.wanted == 0 {
			wait = CorrectAfter
		}
		return now.Mono-s.at >= wait
	}
	if stored == 0 || !ours && a.wanted > 0 || now.Mono-a.wantedSince >= Hold {
		return true
	}
	return a.wanted > 0 && now.Mono-a.differsSince >= CorrectAfter
}

// sendPresence sends the wanted classes of apps in batches, until the ingress has
// maxUnanswered messages to answer. The others follow in a later Tick.
func (c *Core) sendPresence(now instant.Instant, g *global, apps []*app) {
	for batch := range slices.Chunk(apps, Batch) {
		if g.unanswered >= maxUnanswered {
			return
		}
		m := Message{Global: c.ingress}
		for _, a := range batch {
			m.Presence = append(m.Presence, c.record(now, g, a))
		}
		c.enqueue(now, g, m)
	}
}

// record returns the record to send for an app. It repeats the last one if the class is
// the same and its timestamp still wins, and otherwise creates one with a new timestamp.
func (c *Core) record(now instant.Instant, g *global, a *app) appreport.Record {
	if s := &a.sent; s.pending && s.record.Class == a.wanted && s.record.Rank.Timestamp > g.presence[a.name].Rank.Timestamp {
		s.at = now.Mono
		return s.record
	}
	r := appreport.Record{Region: c.cfg.Region, App: a.name, Class: a.wanted, Rank: c.nextRank(now)}
	if a.wanted == 0 {
		a.firstOffer = min(a.firstOffer, r.Rank.Timestamp) // the clock may have been corrected since
		r.WithdrawnSince = int64(a.firstOffer)
	}
	a.sent = sentRecord{record: r, at: now.Mono, pending: true}
	a.differsSince = now.Mono // CorrectAfter counts from here
	return r
}

func (c *Core) nextRank(now instant.Instant) appreport.Rank {
	return appreport.Rank{Generation: c.cfg.Generation, Timestamp: c.timestamps.next(now), Reporter: c.cfg.Node}
}

// enqueue adds a message that g will answer.
func (c *Core) enqueue(now instant.Instant, g *global, m Message) {
	if g.unanswered == 0 {
		g.answeredAt = now.Mono
	}
	g.unanswered++
	c.outbox = append(c.outbox, m)
}

// sendRegion sends the region's own record if it differs. A node is sure if it is the only
// reporter, and ready. Otherwise it only sends a missing record or corrects the gateways: two
// reporters with different configurations would replace each other's record forever.
func (c *Core) sendRegion(now instant.Instant, g *global, m mode, sure bool) {
	want := c.region(g, m)
	want.Gateways = c.members.Gateways
	if c.hasRegion(g) && (want.SameContent(*g.region) || !sure && !c.mayCorrectGateways(now, g.region, m)) {
		g.regionSent = nil
		return
	}
	if now.Mono < g.regionNotBefore && (g.regionSent == nil || want.SameContent(*g.regionSent)) || g.unanswered >= maxUnanswered {
		return
	}
	if !sure {
		c.corrections.add(now)
	}
	want.Rank = c.nextRank(now)
	g.regionSent, g.regionNotBefore = &want, now.Mono+ResendAfter
	c.enqueue(now, g, Message{Global: c.ingress, Region: &want})
}

// hasRegion reports whether g has the region's own record, from this generation.
func (c *Core) hasRegion(g *global) bool {
	return g.region != nil && g.region.Rank.Generation == c.cfg.Generation
}

// region returns the content of the region's own record as g should have it. A node that is not
// ready accepts the stored one.
func (c *Core) region(g *global, m mode) appreport.Region {
	if m != reporting && c.hasRegion(g) {
		return *g.region
	}
	return appreport.Region{
		Name: c.cfg.Region, Gateways: c.members.Gateways, Locality: c.members.regionLocality(g.region), SchemaHash: c.members.SchemaHash,
	}
}

// confirm answers a token if this node may confirm and knows what the global node
// holds.
func (c *Core) confirm(now instant.Instant, in Token) {
	g := c.global(in.Global)
	if g == nil || !g.connected || !g.complete || !c.countsKnown || !c.Confirms(now) {
		return
	}
	digest, offered := c.digest(g, c.mode(now))
	c.outbox = append(c.outbox, Message{Global: in.Global, Confirmation: &Confirmation{
		Region: c.cfg.Region, Generation: c.cfg.Generation, Reporter: c.cfg.Node, Boot: c.cfg.Boot,
		Token: in.Token, Digest: digest, Offered: offered, Withheld: in.Withheld, AgeMs: in.AgeMs, Alone: c.mode(now) != reporting,
	}})
}

// digest returns the sum over all apps that have a claim or that g shows as present.
// The second group has apps whose withdrawal is due later or braked. A router with
// the same sum therefore misses no app of this region. `offered` is the number of
// withdrawals that were sent and are not applied yet.
func (c *Core) digest(g *global, m mode) (sum appreport.Digest, offered int) {
	sum = c.hasher.Region(c.region(g, m))
	for _, a := range c.sortedApps {
		stored, _ := c.storedClass(g, a)
		if a.wanted > 0 || stored > 0 {
			sum = sum.Add(a.digestTerm)
		}
		if stored > 0 && a.firstOffer > 0 {
			offered++
		}
	}
	return sum, offered
}
