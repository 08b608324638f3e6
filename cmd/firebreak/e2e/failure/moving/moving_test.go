//go:build integration

package moving

import (
	"errors"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

func TestMachinesFollowAWorkerThatMovesWhileTheGlobalNodeIsDown(t *testing.T) {
	w := newWorld(t)
	first := w.add("first")
	first.Init(t, "--region", "iad")
	worker := w.add("worker")
	worker.Join(t, first.Token(t, "--region", "iad"), "--files")
	worker.deploy("web")
	first.startEdge(first.Token(t, "--role", "edge", "--region", "iad"))
	first.awaitRoute("web", worker)
	file := worker.Read("region.toml")

	first.Kill("global")
	worker.move()
	worker.boot("region", "worker")
	first.awaitRoute("web", worker)

	// At the next boot the network is late, and a public one comes first.
	worker.unplug()
	worker.KillAll()
	harness.Check(t, worker.network.Configure("address add 198.51.100.7/24 dev eth0", "route add default dev eth0"))
	worker.boot("region", "worker")
	worker.AwaitLog(t, "region", "waits for it")
	worker.Observe(t, "", "machine", "list", "--socket", worker.Socket())
	worker.move()
	first.awaitRoute("web", worker)

	first.Start(t, "global")
	worker.awaitCertificates("region")
	first.Observe(t, "", "status")
	if worker.Read("region.toml") != file {
		t.Error("the process has written its configuration file, which a unit cannot")
	}
}

func TestAllHostsFindTheFirstHostAtItsNewAddress(t *testing.T) {
	w := newWorld(t)
	first := w.add("first")
	first.Init(t, "--region", "iad", "--files")
	first.deploy("web")
	oldToken := first.Token(t, "--region", "fra")
	gateway := w.add("gateway")
	gateway.startJoining(oldToken)
	gateway.AwaitLog(t, "region", "joined and ready")
	worker := w.add("worker")
	worker.Prepare(t, oldToken, "--files")
	worker.Write(t, "region.toml", strings.NewReplacer("gateway = true", "", "[gossip]", "gateway = false\n[gossip]").Replace(worker.Read("region.toml")))
	worker.Start(t, "region", "worker")
	router := w.add("router")
	router.Prepare(t, first.Token(t, "--role", "router"))
	edge := w.add("edge")
	edge.startEdge(first.Token(t, "--role", "edge", "--region", "fra"))
	homeless := w.add("homeless")
	homeless.startEdge(first.Token(t, "--role", "edge"))
	first.startEdge(first.Token(t, "--role", "edge"))
	for _, s := range []*server{first, edge, homeless} {
		s.awaitRoute("web", first)
	}

	old := first.IP
	first.move()
	first.boot("global", "router", "region", "worker", "edge")
	worker.deploy("api")
	for _, s := range []*server{first, edge} {
		s.awaitRoute("web", first)
		s.awaitRoute("api", worker)
	}
	first.awaitCertificates("global", "router", "region")
	global := first.IP + ":7501"
	worker.awaitLearned("region", global)

	// It knows nobody who could tell it, because the second router is off.
	homeless.rejoin("--global", global)
	homeless.awaitRoute("api", worker)
	router.Start(t, "router")
	router.awaitLearned("router", global)

	harness.AwaitCommands(t, "an alarm names the move", func() error {
		if r := first.Try(t, "status", "--timeout", "2s"); !strings.Contains(r.String(), "new address") {
			return errors.New(r.String())
		}
		return nil
	})
	wantText(t, first.rejoin().Err, "--global "+global)
	for _, file := range []string{"global.toml", "router.toml", "region.toml", "edge.toml", "firebreak/contexts.toml"} {
		if text := first.Read(file); regexp.MustCompile(regexp.QuoteMeta(old) + ":7[456]").MatchString(text) {
			t.Errorf("%s has the old address:\n%s", file, text)
		}
	}
	late := w.add("late")
	late.startJoining(oldToken, "--global", global)
	late.AwaitLog(t, "region", "joined and ready")
	first.Observe(t, "", "status")
	first.Observe(t, "", "status", "--router", router.IP+":7601", "--context", "acme")
}

func TestNamesAreResolvedAgain(t *testing.T) {
	w := newWorld(t)
	first := w.add("first")
	a := w.add("a")
	b := w.add("b")
	updateNames := func() { w.setNames(first.IP+" first.test", a.IP+" fra.test", b.IP+" fra.test") }
	updateNames()
	first.Init(t, "--region", "iad", "--files", "--address", "first.test")
	first.deploy("web")
	fra := first.Token(t, "--region", "fra")
	for _, s := range []*server{a, b} {
		s.startJoining(fra, "--seed", "fra.test:7400")
		s.AwaitLog(t, "region", "joined and ready")
	}
	edge := w.add("edge")
	edge.startEdge(first.Token(t, "--role", "edge"))
	edge.awaitRoute("web", first)

	first.Kill("global")
	for _, s := range []*server{a, b} {
		s.move()
		s.KillAll()
	}
	for _, s := range []*server{a, b} {
		harness.Check(t, os.Truncate(s.Process("region").Log, 0))
		s.startJoining()
	}
	a.AwaitLog(t, "region", "msg=started")
	first.move()
	updateNames()
	a.rejoin() // it waits for a peer

	first.Start(t, "global")
	edge.awaitRoute("web", first)
	first.Observe(t, "", "status")
}

func TestAGivenAddressStaysUntilTheUserGivesAnother(t *testing.T) {
	w := newWorld(t)
	first := w.add("first")
	harness.Check(t, first.network.Configure("address add 198.51.100.7/24 dev eth0", "route replace default dev eth0 src 198.51.100.7"))
	detected := first.Run(t, append([]string{"init", "--fleet", "acme", "--region", "iad"}, first.Flags()...)...)
	wantText(t, detected.Err, "198.51.100.7", "firebreak join --address "+first.IP, "DNS name")
	first.Init(t, "--region", "iad", "--address", first.IP)
	wantText(t, first.Observe(t, "", "status", "--json"), first.IP+":7501")

	first.move()
	first.boot("global")
	first.Process("global").Wait(harness.Patience)
	wantText(t, first.Log("global"), "firebreak join --address")
	wantText(t, first.rejoin().Err, "firebreak join --address")
	first.rejoin("--address", first.IP)
	first.Start(t, "global", "router", "region")
	first.awaitCertificates("global", "router", "region")
	first.Observe(t, "", "status")
}

func TestAHostWaitsForItsTunnelButFollowsItsFleetToAnotherSubnet(t *testing.T) {
	w := newWorld(t)
	first := w.add("first")
	first.Init(t, "--region", "iad")
	worker := w.add("worker")
	worker.Join(t, first.Token(t, "--region", "iad"), "--files")
	worker.deploy("web")
	first.startEdge(first.Token(t, "--role", "edge", "--region", "iad"))
	first.awaitRoute("web", worker)

	// The host boots, and has only its cloud's private address, which the fleet cannot reach.
	worker.unplug()
	worker.KillAll()
	harness.Check(t, worker.network.Configure("address add 10.9.0.5/24 dev eth0", "route add default dev eth0"))
	worker.boot("region", "worker")
	worker.AwaitLog(t, "region", "waits for it")
	harness.Check(t, worker.network.Configure("address add "+worker.IP+"/24 dev eth0"))
	worker.AwaitReady(t, "region")
	if log := worker.Log("region"); strings.Contains(log, "10.9.0.5") {
		t.Errorf("the node has used the cloud's address:\n%s", log)
	}

	// That address becomes the host's only one, and the fleet reaches it.
	worker.unplug()
	worker.IP = "10.9.0.5"
	harness.Check(t, worker.network.Configure("address add 10.9.0.5/24 dev eth0", "route add default dev eth0"))
	harness.Check(t, first.network.Configure("route add 10.9.0.0/24 dev eth0"))
	first.awaitRoute("web", worker)
}

func TestAFleetOfOneHostMovesToAnotherSubnet(t *testing.T) {
	first := newWorld(t).add("first")
	first.Init(t, "--region", "iad", "--files")
	first.deploy("web")
	first.startEdge(first.Token(t, "--role", "edge", "--region", "iad"))
	first.awaitRoute("web", first)

	first.unplug()
	first.IP = "192.168.1.5"
	harness.Check(t, first.network.Configure("address add 192.168.1.5/24 dev eth0", "route add default dev eth0"))
	first.boot("global", "router", "region", "worker", "edge")
	first.awaitRoute("web", first)
}
