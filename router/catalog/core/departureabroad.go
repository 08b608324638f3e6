package core

import (
	"slices"
	"time"

	fleetclaim "github.com/firebreak-dev/firebreak/internal/fleet/claim"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/internal/departure"
)

// appRegion names a part outside the home.
type appRegion struct{ app, region string }

// outdated is the router's version of a machine, which is from before the machine's departure.
type outdated struct {
	version
	word       departure.Word
	readySince time.Time // zero while the region is not live
}

func (c *Core) partAt(at appRegion) *part {
	if a := c.apps[at.app]; a != nil {
		return a.parts[at.region]
	}
	return nil
}

// hearAbroad takes a router's message about a machine or its end.
func (c *Core) hearAbroad(p *part, resp *routerv1.WatchResponse, now time.Time) {
	at := appRegion{resp.GetApp(), resp.GetRegion()}
	o := outdated{word: departure.Word{Stream: c.past.routerStream(), At: fleetclaim.PositionOf(resp.GetWorkerPosition())}}
	var key, before string
	if m := resp.GetMachine(); m != nil {
		key = keyOf(m)
		before = p.version(key)
		o.version = c.versionAfter(at.region, m, before)
		o.word.Displaced = o.displaced
		o.word.Confirmed = o.confirmed
		o.word.Listed = !p.hasStatus && before == ""
	} else {
		key = keyOf(resp.GetGone())
		before = p.version(key)
	}
	if last, ok := c.past.outdated[at][key]; ok && !o.word.At.IsKnown() && o.data != "" && sameSockets(last.data, o.data) {
		o.word = last.word // only a mark has changed, because of a claim in another region
	}
	if c.takeAbroad(at, p, key, before, o, now) && resp.GetOnTrial() {
		c.past.untried = append(c.past.untried, departureKey(at.region, at.app, key))
	}
}

// takeAbroad stores a version unless it is from the past, and reports whether it is a departure.
// before is the part's version of the machine.
func (c *Core) takeAbroad(at appRegion, p *part, key, before string, o outdated, now time.Time) (departed bool) {
	verdict := departure.Believe
	ends := (o.data == "" || o.evicts && !o.displaced) && o.word.At.IsKnown() // it may have started again since
	if !c.past.log.IsEmpty() && (arrives(before, o.data) || ends && before != "" && isCandidate(before)) {
		o.readySince = keepSince(o.readySince, p.staleSince.IsZero(), now)
		o.word.Ready = p.staleSince.IsZero() || p.waits
		o.word.ReadyFor = now.Sub(earlier(o.readySince, now))
		verdict = c.past.log.Judge(departureKey(at.region, at.app, key), o.word)
	}
	c.past.setOutdated(at, key, o, verdict != departure.Believe)
	data := o.data
	switch verdict {
	case departure.Wait:
		data = before
	case departure.Drop:
		data = ""
	case departure.Believe:
		departed = departs(before, o.version)
	}
	if departed {
		c.past.log.Note(departureKey(at.region, at.app, key), o.word)
	}
	changed := data != before
	if data == "" {
		p.remove(key)
	} else {
		changed = p.put(key, claim{data: data, listNumber: p.listNumber})
	}
	if changed { // a change of what the catalog does not keep, such as a check's output, wakes no proxy
		c.dirty[at.app] = struct{}{}
	}
	return departed
}

func (p *past) setOutdated(at appRegion, key string, o outdated, isOutdated bool) {
	if !isOutdated {
		delete(p.outdated[at], key)
		if len(p.outdated[at]) == 0 {
			delete(p.outdated, at)
		}
		return
	}
	if p.outdated == nil {
		p.outdated = map[appRegion]map[string]outdated{}
	}
	if p.outdated[at] == nil {
		p.outdated[at] = map[string]outdated{}
	}
	p.outdated[at][key] = o
}

// removeMissing removes the machines of a part that its last list lacks. With all, it removes every one.
func (c *Core) removeMissing(at appRegion, p *part, all bool) {
	p.claims = slices.DeleteFunc(p.claims, func(cl claim) bool {
		isMissing := all || cl.listNumber != p.listNumber
		if isMissing {
			p.noteEdit(cl.key(), cl.data)
			c.past.log.Note(departureKey(at.region, at.app, cl.key()), departure.Word{Stream: c.past.routerStream()})
		}
		return isMissing
	})
}

// prunePart removes the part of a region in which the app provably has no machine.
func (c *Core) prunePart(at appRegion) {
	if p := c.partAt(at); p != nil {
		c.removeMissing(at, p, true)
		delete(c.apps[at.app].parts, at.region)
	}
	delete(c.past.outdated, at)
}

// ReviewOutdated judges again the machines outside the home that a router has from the past. Call it
// every few seconds.
func (c *Core) ReviewOutdated(now time.Time) {
	for at := range c.past.outdated { // in any order
		c.reviewOutdated(at, now)
	}
}

func (c *Core) reviewOutdated(at appRegion, now time.Time) {
	p := c.partAt(at)
	if p == nil {
		delete(c.past.outdated, at)
		return
	}
	for key, o := range c.past.outdated[at] { // in any order
		c.takeAbroad(at, p, key, p.version(key), o, now)
	}
}
