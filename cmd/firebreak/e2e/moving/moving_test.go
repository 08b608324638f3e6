//go:build integration

package moving

import (
	"regexp"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/lab/exectest"
)

func TestMachinesFollowAWorkerThatMovesWhileTheGlobalNodeIsDown(t *testing.T) {
	w := newWorld(t)
	first := w.add("first")
	first.init("--region", "iad")
	first.start("global", "router", "region")
	worker := w.add("worker")
	worker.join(first.token("--region", "iad"), "--files")
	worker.serve("web")
	worker.start("region", "worker")
	first.startEdge(first.token("--role", "edge", "--region", "iad"))
	first.awaitRoute("web", worker)
	file := worker.read("region.toml")

	first.processes["global"].Kill()
	worker.move()
	worker.kill()
	worker.start("region", "worker")
	first.awaitRoute("web", worker)

	// At the next boot the network is late, and a public one comes first.
	worker.unplug()
	worker.kill()
	w.must(worker.Configure("address add 198.51.100.7/24 dev eth0", "route add default dev eth0"))
	worker.start("region", "worker")
	worker.awaitText("region.log", "waits for a new one")
	worker.await("machine", "list", "--socket", worker.path("region.sock"))
	worker.move()
	first.awaitRoute("web", worker)

	first.start("global")
	worker.awaitCertificates("region")
	first.await("status")
	if worker.read("region.toml") != file {
		t.Error("the process has written its configuration file, which a unit cannot")
	}
}

func TestAllHostsFindTheFirstHostAtItsNewAddress(t *testing.T) {
	w := newWorld(t)
	first := w.add("first")
	first.init("--region", "iad", "--files")
	first.serve("web")
	first.start("global", "router", "region", "worker")
	oldToken := first.token("--region", "fra")
	gateway := w.add("gateway")
	gateway.startJoining(oldToken)
	gateway.awaitText("region.log", "joined and ready")
	worker := w.add("worker")
	worker.join(oldToken, "--files")
	worker.write("region.toml", strings.NewReplacer("gateway = true", "", "[gossip]", "gateway = false\n[gossip]").Replace(worker.read("region.toml")))
	worker.start("region", "worker")
	router := w.add("router")
	router.join(first.token("--role", "router"))
	edge := w.add("edge")
	edge.startEdge(first.token("--role", "edge", "--region", "fra"))
	homeless := w.add("homeless")
	homeless.startEdge(first.token("--role", "edge"))
	first.startEdge(first.token("--role", "edge"))
	for _, s := range []*server{first, edge, homeless} {
		s.awaitRoute("web", first)
	}

	old := first.IP
	first.move()
	first.kill()
	first.start("global", "router", "region", "worker", "edge")
	worker.serve("api")
	for _, s := range []*server{first, edge} {
		s.awaitRoute("web", first)
		s.awaitRoute("api", worker)
	}
	first.awaitCertificates("global", "router", "region")
	global := first.IP + ":7501"
	worker.awaitText("tls/region.learned.json", global)

	// It knows nobody who could tell it, because the second router is off.
	homeless.join("--global", global)
	homeless.awaitRoute("api", worker)
	router.start("router")
	router.awaitText("tls/router.learned.json", global)

	wantText(t, exectest.Run(t, first.command("status", "--timeout", "2s")).String(), "new address")
	wantText(t, first.join().Err, "--global "+global)
	for _, file := range []string{"global.toml", "router.toml", "region.toml", "edge.toml", "firebreak/contexts.toml"} {
		if text := first.read(file); regexp.MustCompile(regexp.QuoteMeta(old) + ":7[456]").MatchString(text) {
			t.Errorf("%s has the old address:\n%s", file, text)
		}
	}
	late := w.add("late")
	late.startJoining(oldToken, "--global", global)
	late.awaitText("region.log", "joined and ready")
	first.await("status")
	first.await("status", "--router", router.IP+":7601", "--context", "acme")
}

func TestNamesAreResolvedAgain(t *testing.T) {
	w := newWorld(t)
	first := w.add("first")
	a := w.add("a")
	b := w.add("b")
	updateNames := func() { w.setNames(first.IP+" first.test", a.IP+" fra.test", b.IP+" fra.test") }
	updateNames()
	first.init("--region", "iad", "--files", "--address", "first.test")
	first.serve("web")
	first.start("global", "router", "region", "worker")
	fra := first.token("--region", "fra")
	for _, s := range []*server{a, b} {
		s.startJoining(fra, "--seed", "fra.test:7400")
		s.awaitText("region.log", "joined and ready")
	}
	edge := w.add("edge")
	edge.startEdge(first.token("--role", "edge"))
	edge.awaitRoute("web", first)

	first.processes["global"].Kill()
	for _, s := range []*server{a, b} {
		s.move()
		s.kill()
	}
	for _, s := range []*server{a, b} {
		s.write("region.log", "")
		s.startJoining()
	}
	a.awaitText("region.log", "msg=started")
	first.move()
	updateNames()
	a.join() // it waits for a peer

	first.start("global")
	edge.awaitRoute("web", first)
	first.await("status")
}

func TestAGivenAddressStaysUntilTheUserGivesAnother(t *testing.T) {
	w := newWorld(t)
	first := w.add("first")
	w.must(first.Configure("address add 198.51.100.7/24 dev eth0", "route replace default dev eth0 src 198.51.100.7"))
	wantText(t, first.init("--region", "iad").Err, "198.51.100.7", "firebreak join --address "+first.IP, "DNS name")
	first.init("--region", "iad", "--address", first.IP)
	first.start("global", "router", "region")
	wantText(t, first.await("status", "--json"), first.IP+":7501")

	first.move()
	first.kill()
	first.start("global")
	first.processes["global"].Wait(poll.Within)
	wantText(t, first.read("global.log"), "firebreak join --address")
	wantText(t, first.join().Err, "firebreak join --address")
	first.join("--address", first.IP)
	first.start("global", "router", "region")
	first.awaitCertificates("global", "router", "region")
	first.await("status")
}
