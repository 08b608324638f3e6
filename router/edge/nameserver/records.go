package nameserver

import (
	"math/rand/v2"
	"net/netip"
	"sync"

	"github.com/miekg/dns"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
)

const serverName = "localhost." // of the zone's name server: each edge serves its own copy

// scratch is the memory in which one answer is made. With it, most answers need no allocation.
type scratch struct {
	selected [fewMachines]endpoint.Target
	sample   []endpoint.Target
	hosts    []netip.Addr
	name     []byte
}

var scratches = sync.Pool{New: func() any { return new(scratch) }}

// release gives the memory back. It must not keep the machines of an old snapshot alive.
func (s *scratch) release() {
	clear(s.selected[:])
	clear(s.sample)
	s.sample = s.sample[:0]
	scratches.Put(s)
}

// addRecords adds the records of the asked type. ANY gets one type that the name has (RFC
// 8482).
func (z *zone) addRecords(x *exchange, room *scratch, n name, machines selection) {
	if n.tagged && n.tag == "" {
		return // the name exists only because of those below it
	}
	z.beginRecords(x)
	asked := func(t uint16) bool {
		qtype := x.reply.Question[0].Qtype
		return qtype == t || qtype == dns.TypeANY && x.records.answers == 0 && x.deferredTo == nil
	}
	for _, t := range []uint16{dns.TypeA, dns.TypeAAAA} {
		if n.protocol == "" && asked(t) {
			addAddresses(x, room, machines, t == dns.TypeAAAA)
		}
	}
	if asked(dns.TypeSRV) && (n.protocol == "" || n.service != "") {
		z.addSRV(x, room, n.app, machines)
	}
}

// addAddresses adds the A or AAAA records of a name. If not all fit, each answer has other machines.
func addAddresses(x *exchange, room *scratch, machines selection, ipv6 bool) {
	most := x.records.room()/addressSize(ipv6) + 1 // one more than fit
	if len(machines.targets) <= most {
		room.sample = append(room.sample[:0], machines.targets...)
	} else if sampler := machines.addressSampler(x, ipv6); sampler != nil {
		room.sample, _ = sampler.sample(room.sample[:0], most, freshDraw())
	} else {
		return
	}
	endpoint.Shuffle(room.sample, rand.Float64)
	room.hosts = endpoint.AppendHosts(room.hosts[:0], room.sample, ipv6)
	x.records.addAddresses(room.hosts)
}

// HasSentSRV reports whether anybody has asked for SRV records, from which proxies fill their pools.
func (s *Server) HasSentSRV() bool { return s.zone.sentSRV.Load() }

// addSRV adds the SRV records of a name, and the addresses of their targets.
func (z *zone) addSRV(x *exchange, room *scratch, app string, machines selection) {
	z.sentSRV.Store(true)
	if len(machines.targets) == 0 || machines.targets[0].Service.Port == 0 {
		return // no machine has the service
	}
	nameOf := func(out []byte, t *endpoint.Target) []byte {
		var label [64]byte
		out = appendLabel(out, backend.AppendLabel(label[:0], t.Endpoint))
		return append(appendLabel(appendLabel(out, t.Region), app), z.encoded...)
	}
	sampler := machines.srvSampler(x, room, nameOf)
	if sampler == nil {
		return
	}
	room.sample, x.records.cut = sampler.sample(room.sample[:0], x.records.room(), z.steadyDraw(x))
	added := x.records.addSRV(room, room.sample, nameOf)
	x.records.addTargets(room, added)
}

// deny makes the reply say that the name, or a record of the asked type, does not exist. The
// SOA record tells caches for how long (RFC 2308).
func (z *zone) deny(x *exchange, rcode int) {
	x.reply.Rcode, x.reply.Ns = rcode, []dns.RR{z.soa(z.domain)}
}

func (z *zone) soa(owner string) dns.RR {
	const hour = 3600 // the zone has no secondary servers that would use these times
	return &dns.SOA{Hdr: z.header(owner, dns.TypeSOA), Ns: serverName, Mbox: "nobody.invalid.", Serial: 1, Refresh: hour, Retry: hour, Expire: 24 * hour, Minttl: z.ttl}
}

func (z *zone) header(owner string, t uint16) dns.RR_Header {
	return dns.RR_Header{Name: owner, Rrtype: t, Class: dns.ClassINET, Ttl: z.ttl}
}
