//go:build integration

package dataloss

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

// diskLosses are the two ways in which a host that survives loses a role's data.
var diskLosses = []func(*host, string){(*host).wipe, (*host).damage}

// loseDisks lets a role lose its data on some hosts at once, and starts it again.
func (f *fleet) loseDisks(loss func(*host, string), role string, hosts ...*host) {
	f.t.Helper()
	for _, h := range hosts {
		f.seen(h, 0)
	}
	for _, h := range hosts {
		loss(h, role)
	}
	f.noticed()
	for _, h := range hosts {
		h.Start(f.t, role)
	}
}

// giveOrders stores what only global nodes have on their disks.
func (f *fleet) giveOrders() {
	f.t.Helper()
	f.Operator.Run(f.t, "region", "drain", "iad")
	f.Operator.Run(f.t, "region", "set", "iad", "--home-only")
}

var generationLine = regexp.MustCompile(`generation = "(.*)"`)

// generation returns that in a node's configuration file.
func (h *host) generation() string {
	return generationLine.FindStringSubmatch(h.Read("region.toml"))[1]
}

// newFleetWithOrders returns a fleet with a region of one node. It expects the region's generation and orders.
func newFleetWithOrders(t *testing.T) (*fleet, *host) {
	f := newFleet(t)
	f.fill["DIR"] = f.saveAuthority()
	node := f.addRegion("iad", 1)[0]
	f.giveOrders()
	f.expectOutput([]string{node.generation(), "home-only, draining"}, "region", "list")
	return f, node
}

// finishRebuild follows the alarm about the rebuild, once it lists the regions.
func (f *fleet) finishRebuild(regions string, chosen ...string) {
	f.t.Helper()
	f.awaitRegions(regions)
	for _, h := range f.hosts { // any global node may get the orders
		if h.Process("global").Running() {
			f.Operator.Observe(f.t, "iad", "region", "list", "--node", h.IP+":7501")
		}
	}
	f.giveOrders()
	harness.AwaitCommands(f.t, "nothing is missing", f.missing)
	f.recover(append(chosen, "global finish-rebuild")...)
}

func (f *fleet) awaitRegions(regions string) {
	f.t.Helper()
	f.await("the alarm lists "+regions, func(all []alarm.Alarm, unclean error) error {
		if slices.ContainsFunc(all, func(a alarm.Alarm) bool { return a.Cause == alarm.RebuildUnfinished && a.Args["regions"] == regions }) {
			return nil
		}
		return errors.Join(errors.New("it does not"), unclean)
	})
}

func TestOneGlobalNodeGetsEverythingFromItsPeer(t *testing.T) {
	f, _ := newFleetWithOrders(t)
	second := f.add("second", "--role", "global")
	f.expectOutput([]string{"active"}, "token", "list")
	f.settle()
	f.loseDisks((*host).wipe, "global", second)
	f.recover()
	f.loseDisks((*host).damage, "global", f.first)
	f.recover()

	second.lose()
	f.noticed()
	f.recover("leave global/second")
	f.add("third", "--role", "global")
	f.recover()
}

func TestAllGlobalNodesLoseTheirDisks(t *testing.T) {
	f, node := newFleetWithOrders(t)
	second := f.add("second", "--role", "global")
	f.settle()
	for _, loss := range diskLosses {
		f.loseDisks(loss, "global", f.first, second)
		use := f.step(alarm.IssuingKeyLost, "authority use")
		if r := f.Operator.Try(t, "global", "finish-rebuild"); r.Code == 0 {
			t.Errorf("the rebuild was finished without a key: %v", r)
		}
		f.first.AwaitReady(t, "global")
		second.AwaitReady(t, "global")
		f.AwaitSeen(t, f.first.Host, second.Host, node.Host) // the command refuses while a process is silent
		f.Operator.Run(t, use...)
		f.finishRebuild("iad")
		f.Operator.Token(t, "--region", "iad")
	}
}

func TestTheOnlyGlobalHostIsRebuiltAtItsAddress(t *testing.T) {
	f, node := newFleetWithOrders(t)
	f.settle()
	f.first.lose()
	next := f.newHost("first")
	next.IP = f.first.IP
	next.rebuild("--authority", f.fill["DIR"])
	f.finishRebuild("iad")

	// Only the list of regions is lost, so the issuing key gives no hint.
	next.Kill("global")
	for _, suffix := range []string{"", "-wal", "-shm"} {
		harness.Check(t, os.RemoveAll(next.Path("global/global.db"+suffix)))
	}
	node.Stop("region")
	f.noticed()
	next.Start(t, "global")
	f.awaitRegions("none")
	node.Start(t, "region")
	f.finishRebuild("iad")
}

func TestTheOnlyGlobalHostIsRebuiltAtANewAddress(t *testing.T) {
	f, iad := newFleetWithOrders(t)
	fra := f.addRegion("fra", 1)[0]
	edge := f.addEdge("edge", fra)
	router := f.add("router", "--role", "router")
	f.expectOutput([]string{`"edge"`, router.IP}, "status", "--json")
	f.settle()
	// Only this router will remember the lost host, and it learns names in its first round.
	f.Operator.Observe(t, `global +first `, "status", "--router", router.IP+":7601")
	f.first.lose()
	next := f.newHost("a-new-host")
	said := next.rebuild("--authority", f.fill["DIR"]).Out
	f.awaitRegions("none")

	// The token lists the region with a new generation, and the restart forgets that the list was empty.
	token := f.Operator.Token(t, "--region", "iad")
	next.Start(t, "global")
	next.AwaitReady(t, "global")
	iad.setUp("join", token)
	f.awaitRegions("iad")

	fra.setUp(f.printed(said, "join --global")...)
	for _, h := range []*host{router, edge} {
		h.setUp(f.step(alarm.RebuildUnfinished, "join")...)
	}
	f.await("the new router has heard of the lost host", func(all []alarm.Alarm, unclean error) error {
		if len(f.commands(all, "leave global/first")) == 0 {
			return fmt.Errorf("status does not say to remove it: %w", unclean)
		}
		return nil
	})
	f.finishRebuild("fra, iad", "leave global/first", "leave router/first")
	f.Operator.Observe(t, "", "status", "--router", router.IP+":7601")
}

func TestAnOperatorChoosesBetweenTwoGenerations(t *testing.T) {
	f := newFleet(t)
	safe := f.saveAuthority()
	old := f.addRegion("iad", 1)[0]
	f.settle()
	f.first.lose()
	next := f.newHost("next")
	said := next.rebuild("--authority", safe, "--region", "iad").Out // too early for a new node
	f.awaitRegions("iad")
	f.Operator.Try(t, old.local(append(f.printed(said, "join --global"), "--timeout", "5s"))...) // the node cannot become ready

	keep := func(h *host) string {
		return f.Operator.Run(t, f.step(alarm.GenerationsConflict, "region reseed iad --undo="+h.generation())...).Out
	}
	keep(next)
	preview := keep(old)
	if !strings.Contains(preview, "2 nodes") {
		t.Fatalf("the preview lacks a node: %s", preview)
	}
	f.Operator.Run(t, f.printed(preview, "region reseed")...)
	for _, h := range []*host{old, next} {
		h.superviseOnce()
	}
	f.recover("machine confirm", "global finish-rebuild")
}
