package watch

import (
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/evidence"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/internal/departure"
	"github.com/firebreak-dev/firebreak/router/watch/canary"
	"github.com/firebreak-dev/firebreak/router/watch/packed"
)

// past keeps a gateway that lags from bringing machines back: see package departure.
type past struct {
	log       departure.Log
	ends      recentEnds
	stream    uint32
	positions map[fleet.Worker]claim.Position // up to which the gateway has sent each worker's machines
	outdated  map[*interest]map[Key]outdated  // no inner map is empty
}

// outdated is the gateway's version of a machine, which is from before the machine's departure.
type outdated struct {
	machine    *regionv1.Machine
	asOf       claim.Position
	listed     bool          // it came with the snapshot
	readySince time.Duration // of the monotonic clock: when it came, or the gateway was last not ready
}

// Departures returns the departures that the region's gateways have reported, for LoadDepartures. The
// result is nil if there are none, and must not be modified.
func (r *Region) Departures() []byte {
	if r.past.log.IsEmpty() {
		return nil
	}
	return r.past.log.Encode()
}

// LoadDepartures takes the departures of a previous run. It ignores data that it cannot read.
func (r *Region) LoadDepartures(data []byte) { r.past.log, _ = departure.Decode(data) }

func (r *Region) departureKey(it *interest, k Key) departure.Key {
	return departure.KeyOf(string(r.name), string(it.app), string(k.Worker), string(k.ID))
}

// beginStream forgets what the last gateway has said. An app with an outdated machine starts from a snapshot.
func (p *past) beginStream() {
	for it := range p.outdated { // in any order
		it.clearPosition()
	}
	p.stream++
	p.positions = nil
	p.outdated = nil
}

// differs reports whether the gateway has a machine of the app that is not stored here. Its positions
// then do not describe what subscribers have.
func (p *past) differs(it *interest) bool { return p.outdated[it] != nil }

func (p *past) keep(it *interest, k Key, o outdated) {
	if p.outdated == nil {
		p.outdated = map[*interest]map[Key]outdated{}
	}
	if p.outdated[it] == nil {
		p.outdated[it] = map[Key]outdated{}
	}
	p.outdated[it][k] = o
}

func (p *past) drop(it *interest, k Key) {
	delete(p.outdated[it], k)
	if len(p.outdated[it]) == 0 {
		delete(p.outdated, it)
	}
}

// noteEnd records that the gateway no longer has a machine.
func (r *Region) noteEnd(it *interest, k Key, asOf claim.Position) {
	if asOf.IsKnown() && k.Worker.Check() == nil && k.ID.Check() == nil {
		r.past.ends.add(it.app, k, asOf)
	}
	r.past.log.Note(r.departureKey(it, k), departure.Word{Stream: r.past.stream, At: asOf})
}

// admit judges the gateway's version of a machine, and notes it if it is a departure. e is the stored
// version, or nil.
func (r *Region) admit(it *interest, k Key, e *entry, o outdated, now instant.Instant) departure.Verdict {
	displaced := o.machine.GetDisplacedBy() != ""
	isGone := evidence.IsGone(o.machine)
	if e == nil && !isGone && r.past.log.IsEmpty() {
		return departure.Believe
	}
	key := r.departureKey(it, k)
	word := departure.Word{
		Stream: r.past.stream, At: o.asOf, Displaced: displaced, Confirmed: !o.machine.GetSuspect(),
		Listed: o.listed && e == nil, Ready: r.Live(), ReadyFor: now.Mono - o.readySince,
	}
	var before *regionv1.Machine
	if e != nil {
		before = e.machine.Unpack()
	}
	moves := before != nil && !sameSockets(before, o.machine)
	if moves && o.asOf.IsKnown() && o.asOf.Before(e.asOf) { // it had moved before this router first saw it
		r.past.log.Note(key, departure.Word{At: e.asOf})
	}
	if before == nil || moves || evidence.IsGone(before) != isGone && !displaced {
		if verdict := r.past.log.Judge(key, word); verdict != departure.Believe {
			return verdict
		}
	}
	if moves || isGone {
		r.past.log.Note(key, word)
	}
	return departure.Believe
}

func sameSockets(a, b *regionv1.Machine) bool {
	return slices.Equal(a.GetAddresses(), b.GetAddresses()) &&
		slices.EqualFunc(a.GetServices(), b.GetServices(), func(a, b *regionv1.Service) bool { return proto.Equal(a, b) })
}

// take stores the gateway's version of a machine, unless it is from the past.
func (r *Region) take(it *interest, k Key, o outdated, received packed.Machine, now instant.Instant) {
	r.past.drop(it, k)
	o.asOf = o.asOf.Later(r.past.positions[k.Worker])
	e := it.machines.find(k.compareEntry)
	if e != nil && e.machine == received {
		e.round = it.round
		if e.asOf.Before(o.asOf) {
			e.asOf = o.asOf
			r.repeat(it, k)
		}
		return
	}
	verdict := r.admit(it, k, e, o, now)
	if verdict == departure.Believe {
		r.change(it, canary.Change{Row: r.row(it, k), Machine: received, AsOf: o.asOf})
		return
	}
	o.machine = received.Unpack() // the caller may reuse its message
	r.past.keep(it, k, o)
	if e != nil {
		e.round = it.round
	}
	if e != nil && verdict == departure.Drop {
		r.change(it, canary.Change{Row: r.row(it, k)})
	}
}

// repeat sends a machine with its later position to the subscribers that still read the app's list. One of
// them may have seen the machine move at another router, and so have refused the earlier position.
func (r *Region) repeat(it *interest, k Key) {
	for _, sub := range it.unsynced {
		if r.machineFor(it, k, sub) == it.machine(k) {
			r.touch(it, sub).add(k, changed)
		}
	}
}

// reviewOutdated takes the positions of a status, and judges the outdated machines again. A gateway that
// catches up sends no event for a machine that looks as it did before.
func (r *Region) reviewOutdated(status *regionv1.WatchStatus, wasLive bool, now instant.Instant) {
	if points := status.GetWorkerPositions(); len(points) > 0 {
		r.past.positions = make(map[fleet.Worker]claim.Position, len(points))
		for _, p := range points {
			r.past.positions[fleet.Worker(p.GetNode())] = claim.PositionOf(p)
		}
	}
	for _, it := range slices.SortedFunc(maps.Keys(r.past.outdated), compareApps) {
		machines := maps.Clone(r.past.outdated[it])
		for _, k := range slices.SortedFunc(maps.Keys(machines), compareKeys) {
			o := machines[k]
			if !wasLive {
				o.readySince = now.Mono
			}
			received, _ := packed.Pack(o.machine) // that has worked before
			r.take(it, k, o, received, now)
		}
		r.reconcile(it, now)
	}
}

// hasEnded reports whether a machine that the gateway's snapshot lacks has ended, even if the gateway is
// not ready: it has received the write that made the machine. A later boot of the worker proves nothing,
// because its disk may have been empty.
func (r *Region) hasEnded(k Key, asOf claim.Position) bool {
	has := r.past.positions[k.Worker]
	return r.connected && asOf.IsKnown() && has.Boot == asOf.Boot && !has.Before(asOf) && r.gatewayStatus.Withheld == 0
}

// removeEnded removes the machines that a snapshot lacks, if hasEnded says so.
func (r *Region) removeEnded(it *interest) {
	for _, k := range r.notInSnapshot(it) {
		if r.hasEnded(k, it.newest(k).asOf) {
			r.removeMissing(it, k)
		}
	}
}

// removeMissing removes a machine that a snapshot lacks.
func (r *Region) removeMissing(it *interest, k Key) {
	asOf := r.past.positions[k.Worker]
	r.noteEnd(it, k, asOf)
	r.change(it, canary.Change{Row: r.row(it, k), AsOf: asOf, Ended: true})
}
