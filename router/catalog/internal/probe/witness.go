package probe

import (
	"maps"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
)

// witnesses knows since when the proxy's network has worked.
type witnesses struct {
	since, until time.Duration // answers have come in this time, at most patience.WitnessGap apart
	triedAt      time.Duration
	best         string // the witness that has answered since then; empty if none has
	turn         int    // counts the attempts that went round the witnesses
}

func (w *witnesses) dueAt() time.Duration { return max(w.until, w.triedAt) + patience.Witness }

func (w *witnesses) answered(a Attempt, now time.Duration) {
	if now > w.until+patience.WitnessGap {
		w.since = now
	}
	w.until = max(w.until, now)
	if !a.socket.IsValid() {
		w.best = a.Address
	}
}

// overlap returns for how much of a time the network is known to have worked.
func (w *witnesses) overlap(from, to time.Duration) time.Duration {
	return min(to, w.until) - max(from, w.since)
}

// isWitness reports whether an answer shows that the network works. A machine on the proxy's own host
// answers without it. A router counts anywhere: in a small fleet, there may be no other witness.
func (p *Prober) isWitness(a Attempt) bool {
	return !a.socket.IsValid() || !p.IsLocal(a.socket.Addr())
}

// tryWitness appends a probe of a router or a routed port, if nobody has answered of late.
func (p *Prober) tryWitness(batch []Attempt, now time.Duration) []Attempt {
	w := &p.witnesses
	if p.IsIdle() || now < w.dueAt() {
		return batch
	}
	w.triedAt = now
	address := w.best
	w.best = ""
	if address == "" {
		address = p.nextWitness()
	}
	if address == "" {
		return batch
	}
	return append(batch, Attempt{Address: address, began: now})
}

// nextWitness returns one witness after the other, the routers first; "" if there is none.
func (p *Prober) nextWitness() string {
	all := slices.Clone(p.Routers())
	for _, region := range slices.Sorted(maps.Keys(p.paths)) {
		if socket := p.paths[region].Socket; !p.IsLocal(socket.Addr()) {
			all = append(all, socket.String())
		}
	}
	if len(all) == 0 {
		return ""
	}
	p.witnesses.turn++
	return all[(p.witnesses.turn-1)%len(all)]
}
