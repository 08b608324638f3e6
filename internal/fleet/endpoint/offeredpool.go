package endpoint

import (
	"cmp"
	"slices"
)

// offeredPool is Offered for a proxy with a home. It applies the rule to all machines together, and
// puts the result into their Backup and Weight.
func offeredPool(list []Endpoint) (offered, unhealthy []Endpoint) {
	alike := runsOf(list)
	o := offer{list: list, isOffered: make([]bool, len(list)), served: map[portKey]bool{}}
	o.addPool(alike, func(*Endpoint) bool { return true }, false)
	for _, r := range alike { // a service may be only on failing machines of a healthy home
		if e := &list[r.from]; AtHome(e) && slices.Contains(o.isOffered[r.from:r.to], false) {
			for _, s := range e.Services {
				if key := serviceKey(s); !o.served[key] {
					o.addPool(alike, key.isOn, true)
				}
			}
		}
	}
	var failing []span
	for _, r := range alike {
		if e := &list[r.from]; e.Failing && !e.Gone {
			failing = o.appendRest(failing, span{r, ownWeight, e.Backup})
		}
	}
	return gather(list, o.spans), gather(list, failing)
}

// offer collects the machines of some pools. A machine keeps what the first pool has given it.
type offer struct {
	list      []Endpoint
	isOffered []bool // for each machine of list
	spans     []span
	served    map[portKey]bool // the services of the offered machines
}

// span is a run with the values that its machines get.
type span struct {
	run
	weight uint16 // or ownWeight
	backup bool
}

// ownWeight leaves each machine its weight.
const ownWeight = 0

// addPool adds the pool of the runs that count. With asBackups, even its first rank gets no traffic.
func (o *offer) addPool(all []run, counts func(*Endpoint) bool, asBackups bool) {
	targets := make([]Target, 0, len(all))
	for _, r := range all {
		if counts(&o.list[r.from]) {
			targets = append(targets, r.target(o.list))
		}
	}
	for rank := range runs(setRanks(targets), sameRank) {
		if spansRegions(rank) || slices.ContainsFunc(rank, func(t Target) bool { return t.Endpoint.Weight == 0 || t.MaxShare > 0 }) {
			rank = scaleRuns(rank, o.list) // otherwise the shares are the weights
		}
		o.addRank(rank, asBackups)
	}
}

func (o *offer) addRank(rank []Target, asBackups bool) {
	o.spans = slices.Grow(o.spans, len(rank))
	for i := range rank {
		t := &rank[i]
		r := t.run()
		o.spans = o.appendRest(o.spans, span{r, t.Share, asBackups || t.Rank > 0})
		for at := r.from; at < r.to; at++ {
			o.isOffered[at] = true
		}
		if i == 0 || !sameServices(rank[i-1].Endpoint, t.Endpoint) {
			for _, s := range t.Services {
				o.served[serviceKey(s)] = true
			}
		}
	}
}

// appendRest appends the machines of a span that are not offered yet.
func (o *offer) appendRest(spans []span, s span) []span {
	for at := s.from; at < s.to; at++ {
		if o.isOffered[at] {
			continue
		}
		from := at
		for at < s.to && !o.isOffered[at] {
			at++
		}
		spans = append(spans, span{run{from, at}, s.weight, s.backup})
	}
	return spans
}

// gather returns the machines of some spans. It copies none if they are one part of the list, and keep their
// values, as in most apps.
func gather(list []Endpoint, spans []span) []Endpoint {
	if len(spans) == 0 {
		return nil
	}
	first := int(spans[0].from)
	n := 0
	unchanged := true
	for _, s := range spans {
		e := &list[s.from]
		unchanged = unchanged && int(s.from) == first+n && cmp.Or(s.weight, e.Weight) == e.Weight && s.backup == e.Backup
		n += int(s.to - s.from)
	}
	if unchanged {
		return slices.Clip(list[first : first+n])
	}
	out := make([]Endpoint, 0, n)
	for _, s := range spans {
		from := len(out)
		out = appendInSteps(out, list[s.from:s.to])
		for i := from; i < len(out); i++ {
			out[i].Weight = cmp.Or(s.weight, out[i].Weight)
			out[i].Backup = s.backup
		}
	}
	return out
}
