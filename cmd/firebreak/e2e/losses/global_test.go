//go:build integration

package losses

import (
	"errors"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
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
		h.start(role)
	}
}

// giveOrders stores what only global nodes have on their disks.
func (f *fleet) giveOrders() {
	f.t.Helper()
	f.must("region", "drain", "iad")
	f.must("region", "set", "iad", "--home-only")
}

var generationLine = regexp.MustCompile(`generation = "(.*)"`)

// generation returns that in a node's configuration file.
func (h *host) generation() string {
	text, err := os.ReadFile(h.path("region.toml"))
	h.f.check(err)
	return string(generationLine.FindSubmatch(text)[1])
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
	f.giveOrders()
	poll.Until(f.t, "nothing is missing", f.missing)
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
	f, _ := newFleetWithOrders(t)
	second := f.add("second", "--role", "global")
	f.settle()
	for _, loss := range diskLosses {
		f.loseDisks(loss, "global", f.first, second)
		use := f.step(alarm.IssuingKeyLost, "authority use")
		if r := f.run("global", "finish-rebuild"); r.Code == 0 {
			t.Errorf("the rebuild was finished without a key: %v", r)
		}
		f.must(use...)
		f.finishRebuild("iad")
		f.token("--region", "iad")
	}
}

func TestTheOnlyGlobalHostIsRebuiltAtItsAddress(t *testing.T) {
	f, node := newFleetWithOrders(t)
	f.settle()
	f.first.lose()
	next := f.newHost("first")
	next.ip = f.first.ip
	next.init("--authority", f.fill["DIR"])
	f.finishRebuild("iad")

	// Only the list of regions is lost, so the issuing key gives no hint.
	next.kill("global")
	for _, suffix := range []string{"", "-wal", "-shm"} {
		f.check(os.RemoveAll(next.path("global/global.db" + suffix)))
	}
	node.stop("region")
	f.noticed()
	next.start("global")
	f.awaitRegions("none")
	node.start("region")
	f.finishRebuild("iad")
}

func TestTheOnlyGlobalHostIsRebuiltAtANewAddress(t *testing.T) {
	f, iad := newFleetWithOrders(t)
	fra := f.addRegion("fra", 1)[0]
	edge := f.addEdge("edge", fra)
	router := f.add("router", "--role", "router")
	f.expectOutput([]string{`"edge"`, router.ip}, "status", "--json")
	f.settle()
	f.first.lose()
	next := f.newHost("a-new-host")
	said := next.init("--authority", f.fill["DIR"]).Out
	f.awaitRegions("none")

	// The token lists the region with a new generation, and the restart forgets that the list was empty.
	join := f.token("--region", "iad")
	next.start("global")
	iad.join(join...)
	f.awaitRegions("iad")

	fra.join(f.printed(said, "join --global")...)
	for _, h := range []*host{router, edge} {
		h.join(f.step(alarm.RebuildUnfinished, "join")...)
	}
	f.finishRebuild("fra, iad", "leave global/first", "leave router/first")
	f.must("status", "--router", router.ip+":7601")
}

func TestAnOperatorChoosesBetweenTwoGenerations(t *testing.T) {
	f := newFleet(t)
	safe := f.saveAuthority()
	old := f.addRegion("iad", 1)[0]
	f.settle()
	f.first.lose()
	next := f.newHost("next")
	said := next.init("--authority", safe, "--region", "iad").Out // too early for a new node
	f.awaitRegions("iad")
	f.run(old.local(append(f.printed(said, "join --global"), "--timeout", "5s"))...) // the node cannot become ready

	keep := func(h *host) string {
		return f.must(f.step(alarm.GenerationsConflict, "region reseed iad --undo="+h.generation())...).Out
	}
	keep(next)
	preview := keep(old)
	if !strings.Contains(preview, "2 nodes") {
		t.Fatalf("the preview lacks a node: %s", preview)
	}
	line := generationLine.FindString(f.must(f.printed(preview, "region reseed")...).Out)
	for _, h := range []*host{old, next} {
		if code := h.running["region"].Wait(poll.Within); code != exit.Restart {
			t.Fatalf("%s exits with %d", h.name, code)
		}
		h.kill("region")
		text, err := os.ReadFile(h.path("region.toml"))
		f.check(err)
		f.check(os.WriteFile(h.path("region.toml"), generationLine.ReplaceAll(text, []byte(line)), 0o600))
		h.start("region")
	}
	f.recover("machine confirm", "global finish-rebuild")
}
