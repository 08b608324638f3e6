package nameserver

import (
	"encoding/binary"
	"net/netip"

	"github.com/miekg/dns"
)

const (
	headerSize = 12
	// maxDatagram bounds answers to other hosts, so that they are not fragmented (RFC 9715).
	maxDatagram = 1232
	// maxLocalDatagram bounds answers on loopback. HAProxy never asks again by TCP, so it
	// needs all machines in one datagram.
	maxLocalDatagram = 65_000
)

// exchange is one question with its reply.
type exchange struct {
	reply   dns.Msg
	opt     *dns.OPT // of the reply; nil if the question has none
	size    int      // bytes that the reply may have
	client  netip.Addr
	tcpPort uint16 // of the client; zero for UDP
	tcp     bool
	done    bool    // the reply is final
	records records // of machines; if there are any, reply has none

	deferredTo *largeApp // if set, there is no answer yet, because the app's snapshot lacks a part
	mayBuild   bool      // the exchange has its turn to build such parts
}

// read begins the exchange anew with a message. If that is no question that can be answered,
// the reply is already done. It returns false for a message that gets no reply.
func (x *exchange) read(message []byte, from source) bool {
	const responseBit = 0x80
	if len(message) < headerSize || message[2]&responseBit != 0 { // a reply to a reply could start a loop
		return false
	}
	*x = exchange{size: dns.MinMsgSize, client: from.addr, tcp: from.tcp, records: records{data: x.records.data[:0]}}
	var q dns.Msg
	err := q.Unpack(message[:min(len(message), maxQuestion)])
	x.reply.MsgHdr = dns.MsgHdr{
		Id: q.Id, Response: true, Opcode: q.Opcode, RecursionDesired: q.RecursionDesired, CheckingDisabled: q.CheckingDisabled,
	}
	// Unpack accepts a message that ends early: it then has fewer questions, or no class.
	wellFormed := err == nil && len(message) <= maxQuestion && binary.BigEndian.Uint16(message[4:]) == 1 && len(q.Question) == 1 && q.Question[0].Qclass != 0
	if wellFormed {
		x.reply.Question = q.Question
		x.readEDNS(&q, from)
	}
	switch {
	case x.done:
	case q.Opcode != dns.OpcodeQuery:
		x.fail(dns.RcodeNotImplemented)
	case !wellFormed || q.Question[0].Qtype == 0 || q.Question[0].Qtype == dns.TypeOPT:
		x.fail(dns.RcodeFormatError)
	case q.Question[0].Qclass != dns.ClassINET && q.Question[0].Qclass != dns.ClassANY:
		x.fail(dns.RcodeRefused)
	case q.Question[0].Qtype == dns.TypeAXFR || q.Question[0].Qtype == dns.TypeIXFR:
		x.fail(dns.RcodeRefused)
	}
	if from.tcp {
		x.size = dns.MaxMsgSize
	}
	return true
}

// readEDNS takes the size of the reply from the question's OPT record (RFC 6891).
func (x *exchange) readEDNS(q *dns.Msg, from source) {
	for _, rr := range q.Extra {
		opt, ok := rr.(*dns.OPT)
		if !ok {
			continue
		}
		if x.opt != nil || opt.Hdr.Name != "." {
			x.fail(dns.RcodeFormatError)
			return
		}
		limit := maxDatagram
		if from.addr.IsLoopback() {
			limit = maxLocalDatagram
		}
		x.size = max(dns.MinMsgSize, min(int(opt.UDPSize()), limit))
		x.opt = &dns.OPT{Hdr: dns.RR_Header{Name: ".", Rrtype: dns.TypeOPT, Class: maxDatagram}}
		x.opt.SetDo(opt.Do())
		if opt.Version() != 0 {
			x.fail(dns.RcodeBadVers)
		}
	}
}

// fail ends the exchange with a reply that has no records.
func (x *exchange) fail(rcode int) {
	x.reply.Rcode, x.reply.Authoritative, x.done = rcode, false, true
}

// waits reports whether the answer has to wait for a router.
func (z *zone) waits(x *exchange) bool {
	if x.done {
		return false
	}
	n, _ := z.parse(x.reply.Question[0].Name)
	view, _ := z.catalog.Lookup(n.app)
	return n.app != "" && !view.Whole && z.routerMayAnswer()
}

// pack encodes the reply within its size.
func (x *exchange) pack(buffer []byte) ([]byte, error) {
	m := &x.reply
	if x.opt != nil {
		m.Extra = append(m.Extra, x.opt)
	}
	if x.records.exist() {
		m.Truncated = x.records.cut && !x.tcp // TC sends the client to TCP
		out, err := m.PackBuffer(buffer)
		if err != nil {
			return nil, err
		}
		return x.records.insertInto(out), nil
	}
	m.Compress = true
	out, err := m.PackBuffer(buffer)
	if err != nil || len(out) <= x.size {
		return out, err
	}
	records := len(m.Answer) + len(m.Ns) // to drop additional records is no truncation (RFC 2181, section 9)
	m.Truncate(x.size)
	m.Truncated = !x.tcp && len(m.Answer)+len(m.Ns) < records
	m.Compress = true
	return m.PackBuffer(buffer)
}
