// Package poolwire puts a pool into the messages of firebreak.pool.v1, for an edge's stream and a router's
// Lookup. Package endpoint decides the pool.
package poolwire

import (
	"iter"
	"net/netip"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	poolv1 "github.com/firebreak-dev/firebreak/proto/firebreak/pool/v1"
)

// Key identifies a machine in a pool.
type Key struct{ Region, Worker, Machine string }

// String returns Endpoint.key. Only the id of a machine can have a slash.
func (k Key) String() string { return k.Region + "/" + k.Worker + "/" + k.Machine }

// Entry is what a client learns about one machine. It is cheap to make and compare, unlike its message.
type Entry struct {
	Key
	addr     netip.AddrPort // zero for a sleeping machine without one
	protocol string
	weight   uint32
	backup   uint32
	tags     []string
}

func entryOf(e *endpoint.Endpoint, service endpoint.Service, addr netip.AddrPort, backup uint32) Entry {
	return Entry{
		Key: Key{e.Region, e.Worker, e.Machine}, addr: addr, protocol: endpoint.Speaks(service),
		weight: uint32(endpoint.Weight(e)), backup: backup, tags: e.Tags,
	}
}

// Equal reports whether two entries have the same message.
func (e *Entry) Equal(other *Entry) bool {
	return e.Key == other.Key && e.addr == other.addr && e.protocol == other.protocol &&
		e.weight == other.weight && e.backup == other.backup && slices.Equal(e.tags, other.tags)
}

// Proto returns the entry's message.
func (e *Entry) Proto() *poolv1.Endpoint {
	out := &poolv1.Endpoint{
		Key: e.String(), Protocol: e.protocol, Weight: e.weight, Backup: e.backup,
		Region: e.Region, Worker: e.Worker, Machine: e.Machine, Tags: e.tags,
	}
	if e.addr.IsValid() {
		out.Address = e.addr.String()
	}
	return out
}

// Endpoints yields the entries of a result of endpoint.Select, in its order.
func Endpoints(targets []endpoint.Target) iter.Seq[Entry] {
	return func(yield func(Entry) bool) {
		for _, t := range targets {
			entry := entryOf(t.Endpoint, t.Service, t.Addr, endpoint.BackupOrder(t, targets[0]))
			entry.weight = uint32(max(1, t.Weight))
			if !yield(entry) {
				return
			}
		}
	}
}

// Asleep yields the entries of the sleeping machines that a selector chooses. A machine that lists no
// port may get any when it wakes, so it counts for every service.
func Asleep(machines []endpoint.Endpoint, s endpoint.Selector, locality string) iter.Seq[Entry] {
	return func(yield func(Entry) bool) {
		for i := range machines {
			e := &machines[i]
			service, selected := s.OfAsleep(e)
			if selected && !yield(entryOf(e, service, firstAddress(e, service), endpoint.WakeOrder(e, locality))) {
				return
			}
		}
	}
}

func firstAddress(e *endpoint.Endpoint, service endpoint.Service) netip.AddrPort {
	for addr := range endpoint.Addresses(e) {
		if service.Port != 0 {
			return netip.AddrPortFrom(addr, uint16(service.Port))
		}
	}
	return netip.AddrPort{}
}

// Regions returns the regions that get the traffic of a result of endpoint.Select, in its order.
func Regions(targets []endpoint.Target) (regions []*poolv1.Region) {
	total := 0.0
	for _, t := range endpoint.Best(targets) {
		if n := len(regions); n == 0 || regions[n-1].Name != t.Region { // a region's targets of one rank are together
			regions = append(regions, &poolv1.Region{Name: t.Region})
		}
		regions[len(regions)-1].Share += t.Load
		total += t.Load
	}
	for _, r := range regions {
		r.Share /= total
	}
	return regions
}

// Whole returns a pool with all its regions, endpoints and sleeping machines. The caller sets the other fields.
func Whole(targets []endpoint.Target, asleep iter.Seq[Entry]) *poolv1.Pool {
	pool := &poolv1.Pool{Regions: Regions(targets), Replace: true}
	for e := range Endpoints(targets) {
		pool.Endpoints = append(pool.Endpoints, e.Proto())
	}
	for e := range asleep {
		pool.Asleep = append(pool.Asleep, e.Proto())
	}
	return pool
}
