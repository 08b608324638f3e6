// Package transit measures how long a change of a machine takes from its commit on a worker until a
// proxy routes by it, and the share of each tier.
//
// A gateway says with a change when it was committed, and when the gateway sent it. The router times
// one such change of each region a second. When it sends a timed change to a client, it may ask the
// client to confirm it. Each confirmation is one sample.
//
// The shares of region and router compare the clocks of two hosts, so samples are kept by region: a
// wrong clock spoils the figures of its own region only.
//
// This package is not a supported API: any release may change it.
package transit

import (
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// Tiers names the parts of a Sample.
var Tiers = [...]string{
	"region", // from the commit until a gateway sends the change
	"router", // from there until the router sends it to the client; this includes the wait for a canary
	"edge",   // from there until the client's confirmation is back
	"total",
}

// Sample has the time of one change in each of Tiers.
type Sample [len(Tiers)]time.Duration

const (
	every      = time.Second      // from one timed change of a region to the next
	maxAsked   = 4                // clients that are asked to confirm one change, on average
	maxTimed   = 30               // changes of a region that are timed at once; one that waits at the router for longer gives no sample
	maxSamples = 256              // of a region
	maxAge     = 30 * time.Minute // of a sample
	maxShare   = time.Hour        // more is a wrong clock
)

// timed is a change that has arrived at the router. It is constant.
type timed struct {
	region         fleet.Region
	machine        *regionv1.Machine
	inRegion       time.Duration
	left, received time.Time // when the gateway sent it, and when the router had it
}

type machineKey struct {
	region fleet.Region
	id     string
}

// Meter has the timed changes and the samples of a router. The zero value is empty. Safe for
// concurrent use.
type Meter struct {
	byMachine sync.Map // machineKey → *timed: the latest timed change of a machine
	clients   atomic.Int64

	mu      sync.Mutex
	regions map[fleet.Region]*regionTimes
}

// regionTimes has the latest changes and samples of a region, the oldest first.
type regionTimes struct {
	timed   []*timed
	samples []datedSample
}

type datedSample struct {
	Sample
	at time.Time
}

// Received must be called with each message of a gateway, before a client can get it.
func (m *Meter) Received(region fleet.Region, msg *regionv1.WatchResponse, now time.Time) {
	times := msg.GetTimes()
	if times == nil || msg.GetMachine() == nil {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.regions == nil {
		m.regions = map[fleet.Region]*regionTimes{}
	}
	r := m.regions[region]
	if r == nil {
		r = &regionTimes{}
		m.regions[region] = r
	}
	if n := len(r.timed); n > 0 && now.Sub(r.timed[n-1].received) < every {
		return
	}
	if len(r.timed) == maxTimed {
		m.byMachine.CompareAndDelete(machineKey{region, r.timed[0].machine.GetId()}, r.timed[0])
		r.timed = slices.Delete(r.timed, 0, 1)
	}
	left := time.UnixMicro(times.GetSentUnixUs())
	t := &timed{region, msg.GetMachine(), share(time.UnixMicro(times.GetCommittedUnixUs()), left), left, now}
	r.timed = append(r.timed, t)
	m.byMachine.Store(machineKey{region, t.machine.GetId()}, t)
}

// share returns the time between two readings, which may be of different clocks.
func share(from, to time.Time) time.Duration { return min(max(to.Sub(from), 0), maxShare) }

func (m *Meter) add(region fleet.Region, s Sample, now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	r := m.regions[region]
	if len(r.samples) == maxSamples {
		r.samples = slices.Delete(r.samples, 0, 1)
	}
	r.samples = append(r.samples, datedSample{s, now})
}

// Summary returns the percentiles of a region's latest samples, for each of Tiers. It returns nil
// if there is no sample.
func (m *Meter) Summary(region fleet.Region, now time.Time) (out []*routerv1.Transit) {
	var recent []datedSample
	m.mu.Lock()
	if r := m.regions[region]; r != nil {
		recent = slices.Clone(r.samples)
	}
	m.mu.Unlock()
	if recent = slices.DeleteFunc(recent, func(s datedSample) bool { return now.Sub(s.at) > maxAge }); len(recent) == 0 {
		return nil
	}
	sorted := make([]time.Duration, len(recent))
	at := func(percent int) int64 { return sorted[(len(sorted)*percent+99)/100-1].Microseconds() }
	for i, tier := range Tiers {
		for j, s := range recent {
			sorted[j] = s.Sample[i]
		}
		slices.Sort(sorted)
		out = append(out, &routerv1.Transit{Tier: tier, P50Us: at(50), P99Us: at(99), Samples: uint32(len(sorted))})
	}
	return out
}

// Client times the changes that go to one client, one at a time. Not safe for concurrent use.
type Client struct {
	meter      *Meter
	subscribed time.Time // changes that the router received earlier are not timed
	last       *timed    // the latest timed change that the client got
	asked      *timed    // the change that waits for its confirmation; nil if none does
	askedAt    time.Time
}

// NewClient adds a client. The caller closes it.
func (m *Meter) NewClient() *Client {
	m.clients.Add(1)
	return &Client{meter: m}
}

// Close removes the client.
func (c *Client) Close() { c.meter.clients.Add(-1) }

// Subscribed must be called when the client begins to watch an app in a region. It then gets
// changes that are older than its watch, whose time says nothing.
func (c *Client) Subscribed(now time.Time) { c.subscribed = now }

// MayTime reports whether Sending has to see a response with this machine.
func (c *Client) MayTime(region fleet.Region, id fleet.MachineID) bool {
	_, found := c.meter.byMachine.Load(machineKey{region, string(id)})
	return found
}

// Sending must be called with each response before it is sent. If the response has a timed change,
// Sending may ask for a confirmation in it. Chance picks the clients, so that quick and slow ones
// count alike.
func (c *Client) Sending(resp *routerv1.WatchResponse, now func() time.Time) {
	if c.asked != nil || resp.GetMachine() == nil {
		return
	}
	found, _ := c.meter.byMachine.Load(machineKey{fleet.Region(resp.GetRegion()), resp.GetMachine().GetId()})
	t, ok := found.(*timed)
	if !ok || t == c.last || t.received.Before(c.subscribed) || !proto.Equal(t.machine, resp.GetMachine()) {
		return
	}
	c.last = t
	if at := now(); at.Sub(t.received) <= maxTimed*every && rand.Int64N(c.meter.clients.Load()) < maxAsked {
		c.asked, c.askedAt, resp.Confirm = t, at, true
	}
}

// Confirmed takes the client's confirmation, and returns the sample. It returns false if none was
// asked for.
func (c *Client) Confirmed(now time.Time) (fleet.Region, Sample, bool) {
	t := c.asked
	if t == nil {
		return "", Sample{}, false
	}
	c.asked = nil
	router, edge := share(t.left, t.received)+share(t.received, c.askedAt), share(c.askedAt, now)
	s := Sample{t.inRegion, router, edge, t.inRegion + router + edge}
	c.meter.add(t.region, s, now)
	return t.region, s, true
}
