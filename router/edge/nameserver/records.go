package nameserver

import (
	"net/netip"

	"github.com/miekg/dns"

	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
)

const (
	serverName = "localhost." // of the zone's name server: each edge serves its own copy
	minRecord  = 16           // bytes of the smallest record, an A record with a compressed name
	minSRV     = 32           // bytes that an SRV record has at least
	// srvWeight is the weight of every SRV record. HAProxy divides it by 256, and never uses a
	// server whose weight is 0.
	srvWeight = 256
)

// scratch is preallocated memory for a usual answer. An exchange that is used again and again answers
// nearly without allocations.
type scratch struct {
	endpoints     [usualRecords]*catalog.Endpoint
	answer, extra [usualRecords]dns.RR
	records       [usualRecords]dns.A
	addresses     [usualRecords][4]byte
	used          int // of records and addresses
}

const usualRecords = 32

// newA returns an A record, without an allocation for the first usualRecords.
func (r *scratch) newA(header dns.RR_Header, addr netip.Addr) *dns.A {
	i := r.used
	if i == usualRecords {
		return &dns.A{Hdr: header, A: addr.AsSlice()}
	}
	r.used++
	r.addresses[i] = addr.As4()
	r.records[i] = dns.A{Hdr: header, A: r.addresses[i][:]}
	return &r.records[i]
}

// addRecords adds the records of the asked type. ANY gets one type that the name has (RFC
// 8482).
func (z *zone) addRecords(x *exchange, n name, endpoints []*catalog.Endpoint) {
	q := x.reply.Question[0]
	x.reply.Answer = x.scratch.answer[:0]
	asked := func(t uint16) bool { return q.Qtype == t || q.Qtype == dns.TypeANY && len(x.reply.Answer) == 0 }
	for _, t := range []uint16{dns.TypeA, dns.TypeAAAA} {
		if n.protocol != "" || !asked(t) {
			continue
		}
		for _, e := range endpoints {
			if x.reply.Answer = z.appendAddresses(x, x.reply.Answer, q.Name, t, e); len(x.reply.Answer)*minRecord > x.size {
				break // more than fit
			}
		}
	}
	if asked(dns.TypeSRV) && (n.protocol == "" || n.service != "") {
		z.addSRV(x, n, endpoints)
	}
}

// addSRV adds an SRV record for each machine, and the addresses of the targets.
func (z *zone) addSRV(x *exchange, n name, endpoints []*catalog.Endpoint) {
	selector := n.selector()
	x.reply.Extra = x.scratch.extra[:0]
	for _, e := range endpoints {
		service, ok := selector.Of(e)
		if !ok {
			continue
		}
		target := backend.Label(e) + "." + e.Region + "." + n.app + "." + z.domain
		before := len(x.reply.Extra)
		if x.reply.Extra = z.appendAddresses(x, z.appendAddresses(x, x.reply.Extra, target, dns.TypeA, e), target, dns.TypeAAAA, e); len(x.reply.Extra) == before {
			continue
		}
		x.reply.Answer = append(x.reply.Answer, &dns.SRV{
			Hdr: z.header(x.reply.Question[0].Name, dns.TypeSRV), Priority: uint16(z.rank(e)), Weight: srvWeight, Port: uint16(service.Port), Target: target,
		})
		if len(x.reply.Answer)*minSRV > x.size {
			return // more than fit
		}
	}
}

// maxAddresses is how many addresses of one type a machine has in an answer, so that one
// machine cannot crowd out the others.
const maxAddresses = 8

// appendAddresses appends a machine's records of type A or AAAA.
func (z *zone) appendAddresses(x *exchange, records []dns.RR, owner string, t uint16, e *catalog.Endpoint) []dns.RR {
	limit := len(records) + maxAddresses
	for addr := range backend.Addresses(e) {
		switch {
		case len(records) == limit:
			return records
		case t == dns.TypeA && addr.Is4():
			records = append(records, x.scratch.newA(z.header(owner, t), addr))
		case t == dns.TypeAAAA && addr.Is6():
			records = append(records, &dns.AAAA{Hdr: z.header(owner, t), AAAA: addr.AsSlice()})
		}
	}
	return records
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
