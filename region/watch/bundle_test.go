package watch_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim/watchbundle"
	"github.com/firebreak-dev/firebreak/internal/lab/memstore"
	"github.com/firebreak-dev/firebreak/internal/testkit/seeded"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/table"
)

// follower has what a client knows.
type follower struct {
	*client
	machines  map[string]string // by interest and id
	positions map[uint64]string
	apps      map[string]bool
	ids       []string // of the machines, as they came
	received  int      // gRPC messages
	bundles   int
}

const followedApps = 5

func (n *node) follow(bundles bool) *follower {
	c := n.greet(&regionv1.WatchHello{Bundles: bundles}, &regionv1.WatchInterest{Id: 99, What: &regionv1.WatchInterest_AppNames{AppNames: true}})
	for i := range uint64(followedApps) {
		c.add(app(i+1, fmt.Sprint("app", i)))
	}
	return &follower{client: c, machines: map[string]string{}, positions: map[uint64]string{}, apps: map[string]bool{}}
}

// live makes the node say that it is ready.
func (n *node) live() {
	n.srv.Coverage = func() *clusterv1.Coverage {
		return &clusterv1.Coverage{State: clusterv1.CoverageState_COVERAGE_STATE_LIVE}
	}
}

// catchUp reads until the node has nothing to send.
func (f *follower) catchUp() {
	var reader watchbundle.RegionReader
	for {
		synctest.Wait()
		select {
		case msg := <-f.out:
			f.received++
			if msg.GetBundle() != nil {
				f.bundles++
			}
			if err := reader.Each(msg, f.apply); err != nil {
				f.t.Fatal(err)
			}
		default:
			return
		}
	}
}

func (f *follower) apply(msg *regionv1.WatchResponse, _ string) error {
	if machine := msg.GetMachine(); machine != nil {
		f.machines[fmt.Sprint(msg.GetInterest(), machine.GetWorker(), machine.GetId())] = machine.String()
		f.ids = append(f.ids, machine.GetId())
	}
	delete(f.machines, fmt.Sprint(msg.GetInterest(), msg.GetGone().GetWorker(), msg.GetGone().GetId()))
	if len(msg.GetPosition()) > 0 {
		f.positions[msg.GetInterest()] = string(msg.GetPosition())
	}
	for _, app := range msg.GetAppNames().GetAdded() {
		f.apps[app] = true
	}
	for _, app := range msg.GetAppNames().GetRemoved() {
		delete(f.apps, app)
	}
	return nil
}

func TestBundlesAndSingleMessagesGiveTheSameState(t *testing.T) {
	for seed := range seeded.Range(t, 10) {
		synctest.Test(t, func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 0))
			n := start(t, &memstore.Disk{})
			n.live()
			other := mach("m0", "app0") // it contests a machine of this worker
			other.Worker = "w2"
			n.remote(record.Incarnation{Node: "w2", Boot: 1}, 1, machineRecord(t, other))
			single, bundled := n.follow(false), n.follow(true)
			rows := map[int]table.Machine{}
			for range 30 {
				var changes []table.Machine
				for _, i := range r.Perm(12)[:1+r.IntN(8)] {
					m := mach(fmt.Sprint("m", i), fmt.Sprint("app", r.IntN(followedApps)))
					m.Addresses = []string{fmt.Sprint("10.0.0.", 1+r.IntN(9))}
					if r.IntN(3) == 0 {
						m.State = claim.Ended
						m.Why = claim.Withdrawn
					}
					rows[i] = m
					changes = append(changes, m)
				}
				n.put(changes...)
				if r.IntN(2) == 0 {
					continue // both clients read slowly
				}
				single.catchUp()
				bundled.catchUp()
				anew := n.follow(true)
				anew.catchUp()
				anew.end()
				if !maps.Equal(anew.machines, single.machines) {
					t.Fatalf("seed %d: a first list has %v, want %v", seed, anew.machines, single.machines)
				}
				apps := map[string]bool{"app0": true}
				for _, m := range rows {
					if m.State != claim.Ended {
						apps[string(m.App)] = true
					}
				}
				if !maps.Equal(single.machines, bundled.machines) || !maps.Equal(single.apps, apps) || !maps.Equal(bundled.apps, apps) {
					t.Fatalf("seed %d: apps are %v, but the clients have\n%v %v\n%v %v", seed, apps, single.apps, single.machines, bundled.apps, bundled.machines)
				}
			}
			if single.bundles > 0 || bundled.bundles == 0 || len(bundled.positions) != followedApps {
				t.Errorf("seed %d: %d bundles unasked, %d asked, %d positions", seed, single.bundles, bundled.bundles, len(bundled.positions))
			}
		})
	}
}

func TestAFirstListTakesFewMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := start(t, &memstore.Disk{})
		for i := range 10 {
			var machines []table.Machine
			for j := range 100 {
				machines = append(machines, mach(fmt.Sprintf("m%d-%d", i, j), fmt.Sprint("app", i%followedApps)))
			}
			n.put(machines...)
		}
		n.live()
		n.write(func(tx store.Tx) error {
			return tx.Put(table.Health, table.HealthRow{Worker: "w1", ID: "m0-0", Status: claim.Failing}.Row())
		})
		m := n.follow(true)
		m.catchUp()
		if len(m.machines) != 1000 || m.received > 10 {
			t.Errorf("%d machines came in %d messages", len(m.machines), m.received)
		}
		if got := m.machines["1w1m0-0"]; !strings.Contains(got, "FAILING") {
			t.Errorf("the failing machine is %s", got)
		}
	})
}

// A router then appends each machine to its lists.
func TestAFirstListInBundlesIsInTheOrderOfTheTable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := start(t, &memstore.Disk{})
		n.live()
		other := mach("a", "app0")
		other.Worker = "w2"
		n.remote(record.Incarnation{Node: "w2", Boot: 1}, 1, machineRecord(t, other))
		n.put(mach("c", "app0"), mach("b", "app0"))
		f := n.follow(true)
		f.catchUp()
		if want := []string{"b", "c", "a"}; !slices.Equal(f.ids, want) {
			t.Errorf("got %v, want %v", f.ids, want)
		}
	})
}

func TestAStreamHasOneListOfApps(t *testing.T) {
	n := start(t, &memstore.Disk{})
	n.put(mach("m1", "shop"))
	list := &regionv1.WatchInterest_AppNames{AppNames: true}
	c := n.watch(&regionv1.WatchInterest{Id: 1, What: list})
	c.until(synced)
	for _, interest := range []*regionv1.WatchInterest{{Id: 2, What: list}, app(1, "shop")} {
		c.add(interest)
		if ev := c.next(); ev.GetRefused() == nil {
			t.Errorf("%v got %v", interest, ev)
		}
	}
	c.say(&regionv1.WatchRequest{Part: &regionv1.WatchRequest_Remove{Remove: 1}})
	c.add(&regionv1.WatchInterest{Id: 2, What: list})
	want(t, c.next().GetAppNames().GetAdded(), "shop")
}
