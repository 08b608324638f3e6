package core

import (
	"time"

	"github.com/firebreak-dev/firebreak/router/internal/departure"
)

// reviewEvery is the time between two judgements of a version from the past.
const reviewEvery = time.Second

// hearing records when and on which stream a node or router sent its version of a machine of the home.
type hearing struct {
	readySince time.Duration // when it came, or its source was last found not to be ready
	stream     uint32
	inList     bool
	displaced  bool
	confirmed  bool
}

func (h *home) hearing(stream uint32, v version, inList bool) hearing {
	return hearing{readySince: h.clock, stream: stream, inList: inList, displaced: v.displaced, confirmed: v.confirmed}
}

// noteDeparture records a version of a machine of the home, if it is a departure.
func (c *Core) noteDeparture(name, key, before string, after version, word departure.Word) {
	if departs(before, after) {
		word.Displaced = after.displaced
		c.past.log.Note(departureKey(c.Place.Home, name, key), word)
	}
}

// admit returns what the proxy should serve if its source has a version, or false to change nothing.
func (c *Core) admit(name string, ha *homeApp, key string, v version) (version, bool) {
	h := &c.home
	m := ha.machines[key]
	served := ha.served.version(key)
	if c.past.log.IsEmpty() || !arrives(served, v.data) {
		return v, true
	}
	heard := &m.byNode
	word := departure.Word{At: m.nodeAt, Ready: h.nodeIsSourceOf(ha)}
	if !word.Ready && m.latest == fromRouter {
		heard = &m.byRouter
		word = departure.Word{At: m.routedAt, Ready: ha.routerIsCurrent()}
	} else if ha.nodeListed {
		word.At = word.At.Later(h.positions.sent[workerOf(key)])
		heard.stream = c.past.nodeStream() // dropAgreed may have forgotten it
	}
	if !word.Ready {
		heard.readySince = h.clock
	}
	word.Stream = heard.stream
	word.Displaced = heard.displaced
	word.Confirmed = heard.confirmed
	word.Listed = heard.inList && served == ""
	word.ReadyFor = h.clock - heard.readySince
	verdict := c.past.log.Judge(departureKey(c.Place.Home, name, key), word)
	m.isOutdated = verdict != departure.Believe
	if verdict == departure.Drop {
		return version{}, true
	}
	return v, verdict == departure.Believe
}
