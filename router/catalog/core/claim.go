package core

import (
	"encoding/binary"
	"errors"
	"math"
	"slices"
	"sort"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/host/varint"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/content"
	"github.com/firebreak-dev/firebreak/router/follow"
)

// claim is one worker's claim for a machine. A catalog can have a million claims, so each
// is stored as one string, in the format of the last-good file. The strings of an endpoint
// are substrings of it.
//
// A machine with a weight, a share or tags has two records with the same key. The first has the weight and
// the share in its flags, and the tags in place of addresses. In the same way, the labels of a machine's routes are in
// a record before those, and what a hand-over needs is in the very first.
type claim struct {
	data   string         // worker, id, flags, addresses, metadata and release if flags say so, and services
	digest content.Digest // zero unless the proxy tries such rows; not in the file

	// Set by put, so that a pass over a large part need not decode its claims.
	extraRecords uint8 // before the machine's own
	idHash       uint8 // see hashID
	isSuspect    bool
}

// Flags of a claim. Their values are part of the file format.
const (
	flagRoutable = 1 << iota
	flagWarning
	flagSuspect
	flagContested
	flagMoving
	flagFailing  // only its failing health checks keep it from getting traffic
	flagIdle     // it cannot take traffic: it is starting or stopping, or has no address or weight
	flagMetadata // only catalogs that keep metadata set it
	flagTraits   // the record has the weight, the share and the tags of the claim that follows
	flagRestarting
	flagTerminating  // with flagFailing
	flagExpired      // with flagFailing
	flagRoutes       // the record has the routes of the claim that follows
	flagHasRoute     // the machine has routes, and the catalog does not keep them
	flagMove         // the record has the epoch of the claim that follows, and where it moves: see appendMove
	flagNoLastResort // it gets no traffic while it fails
	flagDraining     // with flagSuspect: its worker is being drained, and its node may be up
	flagAsleep       // with flagIdle: see endpoint.IsAsleep
	flagUnready      // with flagIdle: it is Gone, see endpoint.Of
	flagDisplaced
	flagGuarded // its host admits only the edges that have called it
	flagRelease

	flagsOfCandidates   = flagRoutable | flagFailing | flagUnready
	flagsOfExtraRecords = flagMove | flagRoutes | flagTraits

	weightShift = 16 // position of the weight in the flags of a record with flagTraits
	shareShift  = 32 // and of the bits of Endpoint.MaxShare
)

func flagIf(flag uint64, set bool) uint64 {
	if set {
		return flag
	}
	return 0
}

// claimOf encodes a machine. Of one that the proxy may not use, it keeps only the key and the hand-over.
func (c *Core) claimOf(region string, m *regionv1.Machine, decoded *endpoint.Decoded) string {
	key := appendKey(make([]byte, 0, 128), m.GetWorker(), m.GetId()) // on the stack
	b := append(make([]byte, 0, 256), key...)                        // likewise
	if c.Place.Home != "" {
		b = appendMove(b, string(key), m)
	}
	traits := decoded.Traits
	if !c.Place.MayUse(region, traits.HomeOnly) {
		return string(append(b, 0, 0, 0)) // no flags, addresses or services
	}
	e := &decoded.Endpoint
	candidate := decoded.Candidate
	asleep := decoded.Asleep
	flags := flagIf(flagRoutable, candidate && !e.Failing) |
		flagIf(flagWarning, e.Warning) |
		flagIf(flagSuspect, e.Suspect) |
		flagIf(flagContested, e.Contested) |
		flagIf(flagMoving, e.Moving) |
		flagIf(flagFailing, candidate && e.Failing) |
		flagIf(flagIdle, m.GetCurrent() && !candidate) |
		flagIf(flagMetadata, c.KeepMetadata && m.GetMetadata() != "") |
		flagIf(flagRestarting, e.Restarting) |
		flagIf(flagTerminating, e.Terminating) |
		flagIf(flagExpired, e.Expired) |
		flagIf(flagHasRoute, !c.KeepRoutes && candidate && len(traits.Routes) > 0) |
		flagIf(flagNoLastResort, candidate && !traits.IsLastResort()) |
		flagIf(flagDraining, m.GetDraining() && !e.Expired) |
		flagIf(flagAsleep, asleep) |
		flagIf(flagUnready, e.Gone) |
		flagIf(flagDisplaced, m.GetDisplacedBy() != "") |
		flagIf(flagRelease, e.Release != "")
	if c.guarded.note(region, m) {
		flags |= flagGuarded
	}
	if c.KeepRoutes && m.GetCurrent() && len(traits.Routes) > 0 {
		b = appendStrings(binary.AppendUvarint(b, flagRoutes), traits.Routes)
		b = append(append(b, 0), key...) // no services
	}
	if (candidate || asleep || e.Gone) && (e.Weight > 1 || e.MaxShare > 0 || len(e.Tags) > 0) {
		numbers := uint64(e.Weight)<<weightShift | uint64(math.Float32bits(e.MaxShare))<<shareShift
		b = appendStrings(binary.AppendUvarint(b, flagTraits|numbers), e.Tags)
		b = append(append(b, 0), key...) // no services
	}
	b = appendStrings(binary.AppendUvarint(b, flags), m.GetAddresses())
	if flags&flagMetadata != 0 {
		b = varint.AppendString(b, m.GetMetadata())
	}
	if flags&flagRelease != 0 {
		b = varint.AppendString(b, e.Release)
	}
	b = binary.AppendUvarint(b, uint64(len(m.GetServices())))
	for _, s := range m.GetServices() {
		b = binary.AppendUvarint(varint.AppendString(varint.AppendString(b, s.GetName()), s.GetProtocol()), uint64(s.GetPort()))
	}
	return string(b)
}

func appendStrings(b []byte, list []string) []byte {
	b = binary.AppendUvarint(b, uint64(len(list)))
	for _, s := range list {
		b = varint.AppendString(b, s)
	}
	return b
}

// cut splits off the first record if it has one of some flags. list is what it has in place of addresses.
func (c claim) cut(flags uint64) (list fields, rest claim, found bool) {
	f := fields(c.data[len(c.key()):])
	if f.number()&flags == 0 {
		return "", c, false
	}
	list = f
	f.skipStrings()
	list = list[:len(list)-len(f)]
	f.number() // no services
	return list, claim{data: string(f)}, true
}

// lastRecord returns a claim without the records before its machine.
func (c claim) lastRecord() claim {
	for found := true; found; {
		_, c, found = c.cut(flagsOfExtraRecords)
	}
	return c
}

// machine returns the flags of a claim's last record, and the fields after them.
func (c claim) machine() (flags uint64, rest fields) {
	flags, rest, _ = c.machineAfter()
	return flags, rest
}

// has reports whether a claim's last record has one of some flags.
func (c claim) has(wanted uint64) bool {
	flags, _ := c.machine()
	return flags&wanted != 0
}

// machineAfter is machine, and also counts the records before the last.
func (c claim) machineAfter() (flags uint64, rest fields, extraRecords int) {
	keyLength := len(c.key()) // each record begins with the key
	for rest = fields(c.data); ; extraRecords++ {
		rest = rest[keyLength:]
		if flags = rest.number(); flags&flagsOfExtraRecords == 0 {
			return flags, rest, extraRecords
		}
		rest.skipStrings()
		rest.number() // no services
	}
}

// key returns the prefix of a claim that identifies it. No key is a prefix of another one.
func (c claim) key() string {
	rest := fields(c.data)
	rest.string()
	rest.string()
	return c.data[:len(c.data)-len(rest)]
}

// name returns the key's two names. They share the claim's memory.
func (c claim) name() follow.Key {
	f := fields(c.data)
	return follow.Key{Worker: fleet.Worker(f.string()), ID: fleet.MachineID(f.string())}
}

func encodeKey(k follow.Key) string { return keyOfNames(string(k.Worker), string(k.ID)) }

func keyOfNames(worker, id string) string {
	b := make([]byte, 0, 128) // on the stack
	return string(appendKey(b, worker, id))
}

func appendKey(b []byte, worker, id string) []byte {
	return varint.AppendString(varint.AppendString(b, worker), id)
}

// readClaim reads a claim from a file and checks its format.
func readClaim(d *varint.Reader) (key string, c claim) {
	begin := d.Rest
	key, flags, services := readRecord(d)
	matches := true
	for _, extra := range [...]uint64{flagMove, flagRoutes, flagTraits} {
		if flags&extra != 0 {
			matches = matches && flags&(flagsOfExtraRecords|flagMetadata) == extra && services == 0
			var next string
			next, flags, services = readRecord(d)
			matches = matches && next == key
		}
	}
	if d.Err == nil && (!matches || flags&flagsOfExtraRecords != 0) {
		d.Err = errors.New("a record of a hand-over, of routes, or of weight and tags has no matching machine")
	}
	return key, claim{data: string(begin[:len(begin)-len(d.Rest)])}
}

func readRecord(d *varint.Reader) (key string, flags, services uint64) {
	begin := d.Rest
	_, _ = d.String(), d.String()
	key = string(begin[:len(begin)-len(d.Rest)])
	flags = d.Uvarint()
	for n := d.Uvarint(); n > 0 && d.Err == nil; n-- {
		_ = d.String()
	}
	if flags&flagMetadata != 0 {
		_ = d.String()
	}
	if flags&flagsOfExtraRecords == 0 && flags&flagRelease != 0 { // in other records, that bit is part of a number
		_ = d.String()
	}
	services = d.Uvarint()
	for n := services; n > 0 && d.Err == nil; n-- {
		_, _, _ = d.String(), d.String(), d.Uvarint()
	}
	return key, flags, services
}

// find returns the index of the claim with a key, or where to insert it.
func (p *part) find(key string) (int, bool) {
	i := sort.Search(len(p.claims), func(i int) bool { return p.claims[i].data >= key })
	return i, i < len(p.claims) && strings.HasPrefix(p.claims[i].data, key)
}

// version returns the data of the claim with a key, or "" if there is none.
func (p *part) version(key string) string {
	if i, ok := p.find(key); ok {
		return p.claims[i].data
	}
	return ""
}

// put stores a claim, and reports whether that changes what endpoints returns.
func (p *part) put(key string, c claim) (changed bool) {
	i, ok := p.find(key)
	if ok && p.claims[i].data == c.data {
		p.claims[i].digest = c.digest
		return false
	}
	flags, _, extraRecords := c.machineAfter()
	c.idHash = hashID(c.id())
	c.isSuspect = flags&flagSuspect != 0
	c.extraRecords = uint8(extraRecords)
	if ok {
		p.noteEdit(key, p.claims[i].data)
		p.claims[i] = c
	} else {
		p.noteEdit(key, "")
		p.claims = slices.Insert(p.claims, i, c)
	}
	return true
}

// remove reports whether the part had the claim.
func (p *part) remove(key string) bool {
	i, ok := p.find(key)
	if ok {
		p.noteEdit(key, p.claims[i].data)
		p.claims = slices.Delete(p.claims, i, i+1)
	}
	return ok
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

func (f *fields) skipStrings() {
	for range f.number() {
		f.string()
	}
}

func (f *fields) services() (out []Service) {
	for range f.number() {
		out = append(out, Service{Name: f.string(), Protocol: f.string(), Port: uint32(f.number())})
	}
	return out
}

// strings decodes a list. If it equals last, it returns last, so that machines share the memory.
func (f *fields) strings(last []string) []string {
	n := f.number()
	if n == 0 {
		return nil
	}
	ahead := *f
	if n == uint64(len(last)) && !slices.ContainsFunc(last, func(s string) bool { return s != ahead.string() }) {
		*f = ahead
		return last
	}
	out := make([]string, n)
	for i := range out {
		out[i] = f.string()
	}
	return out
}

// stringsIn decodes a list into the spare capacity of room, if it fits there.
func (f *fields) stringsIn(room *[]string) []string {
	ahead := *f
	n := int(ahead.number())
	if n == 0 || n > cap(*room)-len(*room) {
		return f.strings(nil)
	}
	for range n {
		*room = append(*room, ahead.string())
	}
	*f = ahead
	return slices.Clip((*room)[len(*room)-n:])
}

// endpoints appends an endpoint for each claim that has one of the flags `wanted`, and counts the other
// machines that sleep. common has what the region decides for all. Machines with the same services
// share one slice of them. The addresses of all are kept in the spare capacity of room.
func (p *part) endpoints(out []Endpoint, wanted uint64, common Endpoint, room *[]string) (_ []Endpoint, asleep int) {
	var services []Service
	var tags []string
	var said fields // the encoded form of services
	for _, c := range p.claims {
		for found := true; found; {
			_, c, found = c.cut(flagMove | flagRoutes)
		}
		f, e := fields(c.data), common
		e.Worker, e.Machine = f.string(), f.string()
		flags := f.number()
		e.Weight = 1
		if flags&flagTraits != 0 {
			tags = f.strings(tags)
			e.Weight, e.Tags = uint16(flags>>weightShift), tags
			e.MaxShare = math.Float32frombits(uint32(flags >> shareShift))
			_, _, _ = f.number(), f.string(), f.string() // no services, and the key again
			flags = f.number()
		}
		if flags&wanted == 0 {
			if flags&flagAsleep != 0 {
				asleep++
			}
			continue
		}
		e.Restarting = flags&flagRestarting != 0 && !common.Suspect
		e.Failing = flags&(flagFailing|flagUnready) != 0
		e.Gone = flags&flagUnready != 0
		e.Terminating = flags&flagTerminating != 0
		e.Expired = flags&flagExpired != 0
		e.Warning, e.Suspect, e.Contested, e.Moving = flags&flagWarning != 0, e.Suspect || flags&flagSuspect != 0, flags&flagContested != 0, flags&flagMoving != 0
		e.Addresses = f.stringsIn(room)
		if flags&flagMetadata != 0 {
			e.Metadata = f.string()
		}
		if flags&flagRelease != 0 {
			e.Release = f.string()
		}
		if f != said {
			said = f
			services = f.services()
		}
		e.Services = services
		out = append(out, e)
	}
	return out, asleep
}
