package transit

import (
	"fmt"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// ms returns a moment of the tests.
func ms(n int) time.Time { return time.UnixMilli(1e12 + int64(n)) }

// receive passes a change to the meter, and returns its machine, whose worker is named like the region.
func receive(m *Meter, region fleet.Region, committed, sent, received time.Time) *regionv1.Machine {
	machine := &regionv1.Machine{Id: fmt.Sprint("m", received.UnixMilli()), Worker: string(region)}
	m.Received(region, &regionv1.WatchResponse{
		Event: &regionv1.WatchResponse_Machine{Machine: machine},
		Times: &regionv1.ChangeTimes{CommittedUnixUs: committed.UnixMicro(), SentUnixUs: sent.UnixMicro()},
	}, received)
	return machine
}

// asks reports whether a client has to confirm a machine.
func asks(c *Client, m *regionv1.Machine, at time.Time) bool {
	resp := &routerv1.WatchResponse{Region: m.GetWorker(), Event: &routerv1.WatchResponse_Machine{Machine: m}}
	c.Sending(resp, func() time.Time { return at })
	return resp.GetConfirm()
}

func summary(m *Meter, region fleet.Region, at time.Time) (out string) {
	for _, t := range m.Summary(region, at) {
		out += fmt.Sprintf("%s %d/%d of %d; ", t.GetTier(), t.GetP50Us()/1000, t.GetP99Us()/1000, t.GetSamples())
	}
	return out
}

func TestEachTierGetsItsShare(t *testing.T) {
	var m Meter
	canary, other := m.NewClient(), m.NewClient()
	machine := receive(&m, "iad", ms(0), ms(2), ms(5))
	asks(canary, machine, ms(6))
	canary.Confirmed(ms(16))
	asks(other, machine, ms(17))
	other.Confirmed(ms(18))
	if _, _, ok := other.Confirmed(ms(19)); ok {
		t.Error("a confirmation that was not asked for counts")
	}
	if got, want := summary(&m, "iad", ms(20)), "region 2/2 of 2; router 4/15 of 2; edge 1/10 of 2; total 16/18 of 2; "; got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	if got := summary(&m, "iad", ms(20).Add(maxAge)); got != "" {
		t.Errorf("old samples count: %s", got)
	}
}

func TestAChangeThatWasNotOnItsWayToAClientIsNotTimed(t *testing.T) {
	var m Meter
	machine := receive(&m, "iad", ms(0), ms(1), ms(2))
	newcomer, twice := m.NewClient(), m.NewClient()
	newcomer.Subscribed(ms(3))
	asks(twice, machine, ms(3))
	twice.Confirmed(ms(4))
	for why, asked := range map[string]bool{
		"in a snapshot":    asks(newcomer, machine, ms(4)),
		"a second time":    asks(twice, machine, ms(5)),
		"a minute later":   asks(m.NewClient(), machine, ms(60_000)),
		"of other changes": asks(m.NewClient(), &regionv1.Machine{Id: machine.GetId(), Worker: "iad", Image: "next"}, ms(5)),
	} {
		if asked {
			t.Errorf("a machine %s is timed", why)
		}
	}
}

func TestAFloodWithAWrongClockStaysInItsRegion(t *testing.T) {
	var m Meter
	c := m.NewClient()
	asks(c, receive(&m, "ams", ms(0), ms(1), ms(2)), ms(3))
	c.Confirmed(ms(4))
	const seconds = 2 * maxSamples
	asked := 0
	for at := 1500; at < 1500+1000*seconds; at += 10 {
		if asks(c, receive(&m, "iad", time.UnixMicro(-1<<63), time.UnixMicro(1<<63-1), ms(at)), ms(at)) {
			asked++
			c.Confirmed(ms(at))
		}
	}
	kept := 0
	m.byMachine.Range(func(_, _ any) bool { kept++; return true })
	if asked != seconds || kept != maxTimed+1 {
		t.Errorf("%d confirmations in %d seconds, %d changes are kept", asked, seconds, kept)
	}
	for region, want := range map[fleet.Region]string{
		"ams": "region 1/1 of 1; router 2/2 of 1; edge 1/1 of 1; total 4/4 of 1; ",
		"iad": "region 3600000/3600000 of 256; router 0/0 of 256; edge 0/0 of 256; total 3600000/3600000 of 256; ",
	} {
		if got := summary(&m, region, ms(1000*seconds)); got != want {
			t.Errorf("%s: got  %s\nwant %s", region, got, want)
		}
	}
}

func TestManyClientsLeaveRoomForOtherChanges(t *testing.T) {
	var m Meter
	clients := make([]*Client, 1000)
	for i := range clients {
		clients[i] = m.NewClient()
	}
	const changes = 200
	asked := map[fleet.Region]int{}
	for n := range changes {
		for i, region := range []fleet.Region{"iad", "ams"} {
			at := ms(1000*n + i)
			machine := receive(&m, region, at, at, at)
			for _, c := range clients {
				if asks(c, machine, at) {
					asked[region]++
					c.Confirmed(at)
				}
			}
		}
	}
	for _, region := range []fleet.Region{"iad", "ams"} { // the limits are 14 standard deviations away
		if n := asked[region]; n < changes*maxAsked/2 || n > changes*maxAsked*3/2 {
			t.Errorf("%s: %d confirmations of %d changes", region, n, changes)
		}
	}
}
