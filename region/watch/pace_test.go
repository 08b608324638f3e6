package watch_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/lab/memstore"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/table"
)

// mirror is a client that reads all events at once. Use it in a synctest bubble.
type mirror struct {
	client *client

	mu    sync.Mutex
	state mirrorState
}

type mirrorState struct {
	machines map[string]*regionv1.Machine
	bytes    int    // as if each event had a packet of its own
	position []byte // the last one
}

// mirror watches the apps app-0 and so on.
func (n *node) mirror(name string, apps int) *mirror {
	const headers = 102 // of gRPC, HTTP/2, TLS, TCP, IP and Ethernet
	m := &mirror{state: mirrorState{machines: map[string]*regionv1.Machine{}}}
	c := n.watchAs(name)
	m.client = c
	go func() {
		for {
			select {
			case <-c.ctx.Done():
				return
			case ev := <-c.out:
				m.mu.Lock()
				m.state.bytes += proto.Size(ev) + headers
				delete(m.state.machines, ev.GetGone().GetId())
				if ev.GetMachine() != nil {
					m.state.machines[ev.GetMachine().GetId()] = ev.GetMachine()
				}
				if ev.GetPosition() != nil {
					m.state.position = ev.GetPosition()
				}
				m.mu.Unlock()
			}
		}
	}()
	c.addApps(apps, nil)
	return m
}

// now returns what the client gets without any time passing.
func (m *mirror) now() mirrorState {
	synctest.Wait()
	m.mu.Lock()
	defer m.mu.Unlock()
	out := m.state
	out.machines = maps.Clone(out.machines)
	return out
}

// outdated counts the machines that the client lacks, or has with other metadata or in another state.
func (m *mirror) outdated(all []table.Machine) (n int) {
	has := m.now().machines
	for _, want := range all {
		got := has[string(want.ID)]
		if got.GetMetadata() != want.Metadata || got.GetRoutable() != (want.State == claim.Started) {
			n++
		}
	}
	return n
}

// loop rewrites the machines m0 and so on.
type loop struct {
	machines, apps, size int
	odd                  func(*table.Machine) // changes each machine in every other round; may be nil
	attempt              int
}

// run writes some rounds, each after a pause, and returns the last one.
func (l *loop) run(n *node, rounds int, pause time.Duration) (last []table.Machine) {
	for range rounds {
		time.Sleep(pause)
		l.attempt++
		last = nil
		metadata := fmt.Sprintf(`{"attempt":%d,"pad":%q}`, l.attempt, strings.Repeat("x", l.size))
		for i := range l.machines {
			m := mach(fmt.Sprint("m", i), fmt.Sprint("app-", i%l.apps))
			m.Metadata = metadata
			if l.odd != nil && l.attempt%2 == 1 {
				l.odd(&m)
			}
			last = append(last, m)
		}
		for part := range slices.Chunk(last, 25) {
			n.put(part...)
		}
		synctest.Wait()
	}
	return last
}

func withdraw(m *table.Machine) {
	m.State = claim.Ended
	m.Why = claim.Withdrawn
}

func (n *node) setHealth(m table.Machine, status claim.Health) {
	n.write(func(tx store.Tx) error {
		return tx.Put(table.Health, table.HealthRow{Worker: m.Worker, ID: m.ID, Status: status}.Row())
	})
}

func TestALoopCostsARouterUnder10MbitAndItsLastValueArrives(t *testing.T) {
	for name, c := range map[string]struct {
		loop
		pause time.Duration
	}{
		"small":        {loop{machines: 800, apps: 1, size: 200}, 200 * time.Millisecond},
		"many apps":    {loop{machines: 400, apps: 400, size: 4000}, time.Second / 2},
		"large":        {loop{machines: 200, apps: 1, size: 16000}, time.Second},
		"withdrawing":  {loop{machines: 200, apps: 8, size: 16000, odd: withdraw}, time.Second},
		"stopping":     {loop{machines: 100, apps: 1, size: 16000, odd: func(m *table.Machine) { m.State = claim.Stopping }}, time.Second / 2},
		"readdressing": {loop{machines: 100, apps: 1, size: 16000, odd: func(m *table.Machine) { m.Addresses = []string{"10.0.0.2"} }}, time.Second / 2},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const period = 8 * time.Second
				n := start(t, &memstore.Disk{})
				router := n.mirror("router/r1", c.apps)
				c.run(n, 2, c.pause)
				before := router.now().bytes
				last := c.run(n, int(period/c.pause), c.pause)
				mbit := float64(router.now().bytes-before) * 8 / 1e6 / period.Seconds()
				t.Logf("%.1f Mbit/s", mbit)
				if mbit >= 10 {
					t.Error("want under 10 Mbit/s")
				}
				time.Sleep(period)
				if got := router.outdated(last); got > 0 {
					t.Errorf("%d machines lack their last value", got)
				}
			})
		})
	}
}

// inStorm runs a test while most machines of a loop in app-0 wait for their turn.
func inStorm(t *testing.T, odd func(*table.Machine), test func(t *testing.T, n *node, router *mirror, last []table.Machine)) {
	synctest.Test(t, func(t *testing.T) {
		n := start(t, &memstore.Disk{})
		n.srv.StatusInterval = 100 * time.Millisecond
		router := n.mirror("router/r1", 1)
		proxy := n.mirror("proxy/p1", 1)
		l := loop{machines: 100, apps: 1, size: 16000, odd: odd}
		last := l.run(n, 12, 200*time.Millisecond)
		if r, p := router.outdated(last), proxy.outdated(last); r < 50 || p > 0 {
			t.Fatalf("%d machines are outdated at the router and %d at the proxy, want most and none", r, p)
		}
		test(t, n, router, last)
	})
}

func TestFailuresAndWithdrawalsOfLoopingMachinesDoNotWait(t *testing.T) {
	inStorm(t, nil, func(t *testing.T, n *node, router *mirror, last []table.Machine) {
		for range 2 { // the second failure is not free
			for _, m := range last {
				n.setHealth(m, claim.Passing)
			}
			time.Sleep(5 * time.Second)
			for _, m := range last {
				n.setHealth(m, claim.Failing)
				if router.now().machines[string(m.ID)].GetRoutable() {
					t.Fatalf("%s fails, and is still routable", m.ID)
				}
			}
		}
		withdraw(&last[0])
		n.put(last[0])
		if router.now().machines["m0"] != nil {
			t.Error("m0 is withdrawn, and is still listed")
		}
	})
}

func TestALoopOverMetadataDoesNotDelayANewAddressOrARecovery(t *testing.T) {
	inStorm(t, nil, func(t *testing.T, n *node, router *mirror, last []table.Machine) {
		m := last[99]
		m.Addresses = []string{"10.0.0.2"}
		n.put(m)
		want(t, router.now().machines["m99"].GetAddresses(), "10.0.0.2")
		for _, status := range []claim.Health{claim.Failing, claim.Passing} {
			n.setHealth(m, status)
			if got := router.now().machines["m99"].GetRoutable(); got != (status == claim.Passing) {
				t.Errorf("routable = %v with health %v", got, status)
			}
		}
	})
}

func TestAnotherMachineOfTheAppDoesNotWaitBehindALoop(t *testing.T) {
	inStorm(t, withdraw, func(t *testing.T, n *node, router *mirror, _ []table.Machine) {
		m := mach("calm", "app-0")
		for i, state := range slices.Repeat([]claim.State{claim.Starting, claim.Started, claim.Started, claim.Stopping}, 5) {
			m.State = state
			m.Metadata = fmt.Sprintf(`{"step":%d}`, i)
			n.put(m)
			if router.outdated([]table.Machine{m}) > 0 {
				t.Fatalf("step %d waits", i)
			}
		}
	})
}

func TestARouterThatResumesInAStormMissesNothing(t *testing.T) {
	inStorm(t, nil, func(t *testing.T, n *node, router *mirror, last []table.Machine) {
		for i := range 1100 { // enough for a bookmark
			n.put(mach(fmt.Sprint("other", i), "other"))
		}
		time.Sleep(2 * n.srv.StatusInterval)
		had := router.now()
		n.watchAs("router/r1", app(1, "app-0", had.position...)).until(func(ev *regionv1.WatchResponse) bool {
			had.machines[ev.GetMachine().GetId()] = ev.GetMachine()
			return synced(ev)
		})
		if got := (&mirror{state: had}).outdated(last); got > 0 {
			t.Errorf("%d machines are outdated after the resume", got)
		}
		time.Sleep(5 * time.Second)
		got, _ := n.watch(app(1, "app-0", router.now().position...)).until(synced)
		want(t, got, "synced")
	})
}

func TestLargeSnapshotsAndDeploysDoNotWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := start(t, &memstore.Disk{})
		l := loop{machines: 200, apps: 2, size: 16000, odd: func(m *table.Machine) { m.State = claim.Starting }}
		last := l.run(n, 2, 0)
		router := n.mirror("router/r1", 2)
		if got := router.outdated(last); got > 0 {
			t.Errorf("the snapshot lacks %d machines", got)
		}
		for step, pause := range []time.Duration{0, 0, 5 * time.Minute, 0} {
			if got := router.outdated(l.run(n, 1, pause)); got > 0 {
				t.Errorf("%d machines wait in step %d", got, step)
			}
		}
	})
}

func TestTheSlowLoopOfALargeRegionIsNotForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := start(t, &memstore.Disk{})
		router := n.mirror("router/r1", 1)
		l := loop{machines: 150, apps: 1, size: 16000}
		l.run(n, 1, 0)
		for round := range 5 {
			if router.outdated(l.run(n, 1, 70*time.Second)) == 0 {
				t.Errorf("round %d was sent all at once", round)
			}
		}
	})
}

func TestAnAppThatIsRemovedInAStormCostsNothingMore(t *testing.T) {
	inStorm(t, nil, func(t *testing.T, _ *node, router *mirror, last []table.Machine) {
		router.client.say(&regionv1.WatchRequest{Part: &regionv1.WatchRequest_Remove{Remove: 1}})
		before := router.outdated(last)
		time.Sleep(5 * time.Second)
		if got := before - router.outdated(last); got > 0 {
			t.Errorf("%d machines came after the removal", got)
		}
	})
}

func TestAMachineThatWaitsIsNotRoutedToItsOldAddress(t *testing.T) {
	inStorm(t, nil, func(t *testing.T, n *node, r *mirror, last []table.Machine) {
		const moved = "10.9.9.9"
		for _, m := range last {
			m.Addresses = []string{moved}
			n.put(m)
		}
		has := r.now().machines
		for _, m := range last {
			if got := has[string(m.ID)]; got != nil && got.GetAddresses()[0] != moved {
				t.Fatalf("the router has %s at %v", m.ID, got.GetAddresses())
			}
		}
		waiting := r.outdated(last)
		time.Sleep(time.Minute)
		if left := r.outdated(last); waiting == 0 || left > 0 {
			t.Errorf("%d machines had to wait, and %d have not arrived", waiting, left)
		}
	})
}
