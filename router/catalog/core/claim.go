package core

import (
	"cmp"
	"encoding/binary"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/host/varint"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// claim is one worker's claim for a machine. A catalog can have a million claims, so each
// is stored as one string, in the format of the last-good file. The strings of an endpoint
// are substrings of it.
type claim struct {
	data       string // worker, id, flags, addresses, metadata if a flag says so, and services
	listNumber uint32 // number of the last list that contained it
}

// Flags of a claim. Their values are part of the file format.
const (
	flagRoutable = 1 << iota
	flagWarning
	flagSuspect
	flagContested
	flagMoving
	flagFailing  // only its failing health checks keep it from getting traffic
	flagIdle     // it cannot take traffic: it is starting or stopping, or has no address
	flagMetadata // older releases refuse a file with such a claim, so only catalogs that keep metadata set it
)

func claimOf(m *regionv1.Machine, withMetadata bool) string {
	e, candidate := endpoint.Of(m)
	flags := uint64(0)
	for i, set := range []bool{
		m.GetRoutable(), e.Warning, e.Suspect, e.Contested, e.Moving,
		e.Failing, m.GetCurrent() && !candidate, withMetadata && m.GetMetadata() != "",
	} {
		if set {
			flags |= 1 << i
		}
	}
	b := binary.AppendUvarint([]byte(keyOf(m)), flags)
	b = binary.AppendUvarint(b, uint64(len(m.GetAddresses())))
	for _, a := range m.GetAddresses() {
		b = varint.AppendString(b, a)
	}
	if flags&flagMetadata != 0 {
		b = varint.AppendString(b, m.GetMetadata())
	}
	b = binary.AppendUvarint(b, uint64(len(m.GetServices())))
	for _, s := range m.GetServices() {
		b = binary.AppendUvarint(varint.AppendString(varint.AppendString(b, s.GetName()), s.GetProtocol()), uint64(s.GetPort()))
	}
	return string(b)
}

// keyOf returns the prefix of a claim that identifies it. No key is a prefix of another
// one.
func keyOf(m interface {
	GetWorker() string
	GetId() string
}) string {
	return string(varint.AppendString(varint.AppendString(nil, m.GetWorker()), m.GetId()))
}

// readClaim reads a claim from a file and checks its format.
func readClaim(d *varint.Reader) (key, data string) {
	begin := d.Rest
	read := func() string { return string(begin[:len(begin)-len(d.Rest)]) }
	_, _ = d.String(), d.String()
	key = read()
	flags := d.Uvarint()
	for n := d.Uvarint(); n > 0 && d.Err == nil; n-- {
		_ = d.String()
	}
	if flags&flagMetadata != 0 {
		_ = d.String()
	}
	for n := d.Uvarint(); n > 0 && d.Err == nil; n-- {
		_, _, _ = d.String(), d.String(), d.Uvarint()
	}
	return key, read()
}

// find returns the index of the claim with a key, or where to insert it.
func (p *part) find(key string) (int, bool) {
	return slices.BinarySearchFunc(p.claims, key, func(c claim, key string) int {
		if strings.HasPrefix(c.data, key) {
			return 0
		}
		return cmp.Compare(c.data, key)
	})
}

func (p *part) put(key string, c claim) {
	if i, ok := p.find(key); ok {
		p.claims[i] = c
	} else {
		p.claims = slices.Insert(p.claims, i, c)
	}
}

func (p *part) remove(key string) {
	if i, ok := p.find(key); ok {
		p.claims = slices.Delete(p.claims, i, i+1)
	}
}

// fields decodes a claim.
type fields string

func (f *fields) number() (n uint64) {
	for i := 0; ; i++ {
		n |= uint64((*f)[i]&0x7f) << (7 * i)
		if (*f)[i] < 0x80 {
			*f = (*f)[i+1:]
			return n
		}
	}
}

func (f *fields) string() string {
	n := f.number()
	out := (*f)[:n]
	*f = (*f)[n:]
	return string(out)
}

// endpoints appends an endpoint for each claim that can take traffic, and counts the other
// current machines. common has what the region decides for all. Machines with the same services
// share one slice of them.
func (p *part) endpoints(out []Endpoint, common Endpoint) (_ []Endpoint, idle uint32) {
	var services []Service
	var said fields // the encoded form of services
	common.Silent = p.state != clusterv1.CoverageState_COVERAGE_STATE_UNSPECIFIED && !covered(p.state) && !p.waits
	for _, c := range p.claims {
		f, e := fields(c.data), common
		e.Worker, e.Machine = f.string(), f.string()
		flags := f.number()
		if flags&(flagRoutable|flagFailing) == 0 {
			if flags&flagIdle != 0 {
				idle++
			}
			continue
		}
		e.Failing = flags&flagFailing != 0
		e.Warning, e.Suspect, e.Contested, e.Moving = flags&flagWarning != 0, e.Suspect || flags&flagSuspect != 0, flags&flagContested != 0, flags&flagMoving != 0
		if n := f.number(); n > 0 {
			e.Addresses = make([]string, n)
			for i := range e.Addresses {
				e.Addresses[i] = f.string()
			}
		}
		if flags&flagMetadata != 0 {
			e.Metadata = f.string()
		}
		if f != said {
			said, services = f, nil
			for range f.number() {
				services = append(services, Service{Name: f.string(), Protocol: f.string(), Port: uint32(f.number())})
			}
		}
		e.Services = services
		out = append(out, e)
	}
	return out, idle
}
