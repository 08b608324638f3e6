package core

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint/order"
	"github.com/firebreak-dev/firebreak/internal/host/varint"
	"github.com/firebreak-dev/firebreak/router/catalog/trial"
)

// Format of the last-good file: a line that names the format, the fleet, the time when its
// content was last current, the apps, the orders about regions, and a checksum of everything before.
const magic = "firebreak catalog 1\n"

// ErrFile means that a file cannot be used.
var ErrFile = errors.New("the file of saved routes is unusable")

// Append appends the content as a last-good file. It leaves out apps that some regions have
// not answered for yet: their machines would look like all of them. It also leaves out apps
// of which no machine is known while a region is silent: they would look like apps without
// machines.
func (c *Core) Append(b []byte, fleetName string, current time.Time) []byte {
	c.Home.update()
	begin := len(b)
	b = append(slices.Grow(b, c.fileSize()), magic...)
	b = varint.AppendString(b, fleetName)
	b = binary.AppendVarint(b, current.UnixMilli())
	names := slices.AppendSeq(make([]string, 0, len(c.apps)), maps.Keys(c.apps))
	slices.Sort(names)
	names = slices.DeleteFunc(names, func(name string) bool { return !c.apps[name].worthSaving() || c.Scope.hidden[name] })
	b = binary.AppendUvarint(b, uint64(len(names)))
	removals := maps.Clone(c.removals)
	for _, name := range names {
		a := c.apps[name]
		b = varint.AppendString(b, name)
		regions := slices.DeleteFunc(slices.Sorted(maps.Keys(a.parts)), func(region string) bool { return !c.mayUse(region) })
		b = binary.AppendUvarint(b, uint64(len(regions)))
		for _, region := range regions {
			b = c.appendPart(b, region, c.proven(trial.Topic{Region: region, App: name}, a.parts[region]), removals)
		}
	}
	b = c.regions.appendOrders(b)
	return binary.BigEndian.AppendUint64(b, xxh3.Hash(b[begin:]))
}

// proven returns a part with stand-ins for its rows on trial. The journal forgets a row that ends, so a
// file that had such a row could kill the proxy at every start.
func (c *Core) proven(topic trial.Topic, p *part) *part {
	previous := c.Trials.Unproven(topic)
	if previous == nil {
		return p
	}
	saved := &part{claims: slices.Clone(p.claims)}
	for k, data := range previous { // in any order
		if i, found := p.find(encodeKey(k)); found {
			saved.put(encodeKey(k), claim{data: served{c}.StandIn(data, p.claims[i].data)})
		}
	}
	return saved
}

// fileSize returns about the size of the last-good file. Growing a buffer step by step would take
// five times the memory.
func (c *Core) fileSize() int {
	size := 128 + c.regions.ordersSize()
	for name, a := range c.apps { // in any order
		size += len(name) + 2
		for region, p := range a.parts { // in any order
			size += len(region) + len(c.regions.locality(region)) + 5
			for _, cl := range p.claims {
				size += len(cl.data)
			}
		}
	}
	return size
}

func (a *app) worthSaving() bool {
	hasClaims := false
	for _, p := range a.parts { // in any order
		hasClaims = hasClaims || len(p.claims) > 0
	}
	return a.everAnnounced && (a.wasCovered || hasClaims)
}

// drainMark is a record that says that its region is drained, in a file without orders. It has the
// form of a claim without a name, flags, addresses or services.
const drainMark = "\x00\x00\x00\x00\x00"

func (c *Core) appendPart(b []byte, region string, p *part, removals map[string]int64) []byte {
	b = varint.AppendString(varint.AppendString(b, region), c.regions.locality(region))
	var marks []string
	if len(p.claims) > 0 {
		marks = markRemoval(marks, region, removals)
	}
	records := uint64(len(marks) + len(p.claims))
	for _, cl := range p.claims {
		records += uint64(cl.extraRecords)
	}
	b = binary.AppendUvarint(b, records)
	for _, mark := range marks {
		b = append(b, mark...)
	}
	for _, cl := range p.claims {
		b = append(b, cl.data...)
	}
	return b
}

// Load fills a new Core from a last-good file. An empty name accepts files of
// any fleet. It returns when the content was last current. On an error, which is an
// ErrFile, it changes nothing.
func (c *Core) Load(data []byte, fleetName string, now time.Time) (current time.Time, err error) {
	if len(data) < len(magic)+8 || string(data[:len(magic)]) != magic {
		return time.Time{}, fmt.Errorf("%w: it does not begin with %q", ErrFile, magic[:len(magic)-1])
	}
	body := data[:len(data)-8]
	if binary.BigEndian.Uint64(data[len(data)-8:]) != xxh3.Hash(body) {
		return time.Time{}, fmt.Errorf("%w: it does not match its checksum", ErrFile)
	}
	d := &varint.Reader{Rest: body[len(magic):]}
	of := d.String()
	current = time.UnixMilli(d.Varint())
	if current.After(now) {
		current = now // the clock was set back: the age counts from now
	}
	if d.Err == nil && fleetName != "" && of != fleetName {
		return time.Time{}, fmt.Errorf("%w: it belongs to fleet %q, not %q", ErrFile, of, fleetName)
	}
	apps := map[string]*app{}
	regions := newRegionSettings()
	removals := map[string]int64{}
	for n := d.Uvarint(); n > 0 && d.Err == nil; n-- {
		name := d.String()
		a := &app{parts: map[string]*part{}, everAnnounced: true, wasCovered: true}
		for m := d.Uvarint(); m > 0 && d.Err == nil; m-- {
			region, locality := d.String(), d.String()
			regions.localities[region] = locality
			p := readPart(d, current)
			if len(p.claims) > 0 && p.claims[0].data == drainMark {
				regions.orders[region] = order.Region{Drain: order.Order{On: true}}
				p.claims = p.claims[1:]
			}
			p.takeRemoval(region, removals)
			a.parts[region] = p
		}
		apps[name] = a
	}
	regions.readOrders(d)
	if d.Err != nil {
		return time.Time{}, fmt.Errorf("%w: %w", ErrFile, d.Err)
	}
	c.apps = apps
	c.regions = regions
	c.removals = removals
	c.Home.allDue = true
	c.Routes.dropListWithoutLabels()
	for name, a := range apps { // in any order
		c.dirty[name] = struct{}{}
		for region, p := range a.parts { // in any order
			p.marks = c.follower(region).Recall(fleet.App(name))
			c.homeAddresses.countPart(region, p, +1)
		}
	}
	return current, nil
}

func readPart(d *varint.Reader, since time.Time) *part {
	p := &part{staleSince: since}
	for n := d.Uvarint(); n > 0 && d.Err == nil; {
		if key, cl := readClaim(d); d.Err == nil {
			p.put(key, cl)
			_, _, extraRecords := cl.machineAfter()
			n -= min(n, uint64(1+extraRecords))
		}
	}
	return p
}
