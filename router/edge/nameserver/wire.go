package nameserver

import (
	"encoding/binary"
	"math"
	"math/rand/v2"
	"net/netip"
	"slices"

	"github.com/miekg/dns"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
)

const (
	recordHeaderSize = 12 // with an owner that is only a pointer
	srvHeaderSize    = recordHeaderSize + 6
	maxPointer       = 1<<14 - 1 // the last offset to which a name can point

	// srvWeight is the weight of the SRV record of a machine of weight 1. HAProxy divides it by
	// 256, and rounds up.
	srvWeight = 256
)

// records are the encoded records of machines (RFC 1035, section 4.1.3). Package dns would allocate each
// record, and search each name for a pointer, which takes most of the time of a large answer.
type records struct {
	data    []byte
	offset  int // of data in the message: it follows the question
	limit   int // of the length of data
	ttl     uint32
	answers int
	extras  int
	cut     bool // some machines did not fit
}

// targetName appends the encoded name of the target of a machine's SRV record.
type targetName func(out []byte, t *endpoint.Target) []byte

func appendLabel[T string | []byte](out []byte, label T) []byte {
	return append(append(out, byte(len(label))), label...)
}

// addressSize returns the bytes of an A or AAAA record.
func addressSize(ipv6 bool) int {
	if ipv6 {
		return recordHeaderSize + 16
	}
	return recordHeaderSize + 4
}

// beginRecords prepares an exchange for records. The name of its question must have no escapes.
func (z *zone) beginRecords(x *exchange) {
	const nameEndTypeAndClass = 5
	offset := headerSize + len(x.reply.Question[0].Name) + nameEndTypeAndClass
	x.records = records{data: x.records.data[:0], offset: offset, limit: x.size - offset, ttl: z.ttl}
	if x.opt != nil {
		x.records.limit -= dns.Len(x.opt)
	}
}

// exist reports whether the name has records, even if none of them fits.
func (r *records) exist() bool { return r.answers > 0 || r.cut }

// room returns how many more bytes fit.
func (r *records) room() int { return r.limit - len(r.data) }

// addAddresses adds as many addresses of the question's name as fit.
func (r *records) addAddresses(hosts []netip.Addr) {
	for _, addr := range hosts {
		if r.room() < addressSize(addr.Is6()) {
			r.cut = true
			return
		}
		r.appendAddress(headerSize, addr)
		r.answers++
	}
}

// addSRV shuffles targets by weight, and adds as many as fit. It returns those.
func (r *records) addSRV(room *scratch, targets []endpoint.Target, nameOf targetName) []endpoint.Target {
	endpoint.Shuffle(targets, rand.Float64)
	targets = endpoint.Scale(targets, srvWeight, math.MaxUint16)
	for i := range targets {
		t := &targets[i]
		room.name = nameOf(room.name[:0], t)
		if r.room() < srvHeaderSize+len(room.name) {
			r.cut = true
			return targets[:i]
		}
		r.appendHeader(headerSize, dns.TypeSRV, srvHeaderSize-recordHeaderSize+len(room.name))
		r.data = binary.BigEndian.AppendUint16(r.data, uint16(t.Rank))
		r.data = binary.BigEndian.AppendUint16(r.data, t.Share)
		r.data = binary.BigEndian.AppendUint16(r.data, t.Addr.Port())
		r.data = append(r.data, room.name...) // a target has no pointer (RFC 2782)
		r.answers++
	}
	return targets
}

// addTargets adds the addresses of the targets that addSRV has returned, as many as fit. To leave some out is no
// truncation (RFC 2181, section 9).
func (r *records) addTargets(room *scratch, targets []endpoint.Target) {
	next := 0 // the position of the target's SRV record
	for i := range targets {
		name := next + srvHeaderSize
		next += recordHeaderSize + int(binary.BigEndian.Uint16(r.data[next+recordHeaderSize-2:]))
		room.hosts = appendHostsOf(appendHostsOf(room.hosts[:0], &targets[i], false), &targets[i], true)
		for _, addr := range room.hosts {
			own, rest := r.pointTo(name)
			if r.room() < len(own)+addressSize(addr.Is6()) {
				return
			}
			r.data = append(r.data, own...)
			r.appendAddress(rest, addr)
			r.extras++
		}
	}
}

// pointTo returns the labels and the pointer that stand for the name of a target, at a position in data. If no
// pointer reaches that, they are its machine and region, and a pointer to the app in the first target.
func (r *records) pointTo(name int) (labels []byte, pointer int) {
	if r.offset+name <= maxPointer {
		return nil, r.offset + name
	}
	return r.data[name:r.afterRegion(name)], r.offset + r.afterRegion(srvHeaderSize)
}

// afterRegion returns the position after the first two labels of a name.
func (r *records) afterRegion(name int) int {
	region := name + 1 + int(r.data[name])
	return region + 1 + int(r.data[region])
}

func (r *records) appendAddress(owner int, addr netip.Addr) {
	if addr.Is6() {
		bytes := addr.As16()
		r.appendHeader(owner, dns.TypeAAAA, len(bytes))
		r.data = append(r.data, bytes[:]...)
		return
	}
	bytes := addr.As4()
	r.appendHeader(owner, dns.TypeA, len(bytes))
	r.data = append(r.data, bytes[:]...)
}

// appendHeader begins a record with a pointer to its owner.
func (r *records) appendHeader(owner int, t uint16, length int) {
	const isPointer = 0xc000
	data := binary.BigEndian.AppendUint16(r.data, isPointer|uint16(owner))
	data = binary.BigEndian.AppendUint16(data, t)
	data = binary.BigEndian.AppendUint16(data, dns.ClassINET)
	data = binary.BigEndian.AppendUint32(data, r.ttl)
	r.data = binary.BigEndian.AppendUint16(data, uint16(length))
}

// insertInto adds the records to an encoded message that has only its question, and perhaps an OPT record.
func (r *records) insertInto(message []byte) []byte {
	const answerCount, extraCount = 6, 10 // their offsets in the header
	binary.BigEndian.PutUint16(message[answerCount:], uint16(r.answers))
	binary.BigEndian.PutUint16(message[extraCount:], binary.BigEndian.Uint16(message[extraCount:])+uint16(r.extras))
	return slices.Insert(message, r.offset, r.data...)
}
