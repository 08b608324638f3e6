//go:build integration

package strangers

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

// The worker's ports.
const (
	shop       = 40001 // random, of a machine
	lowShop    = 20001 // the same, from a range that the host had earlier
	game       = 51820 // fixed, of a machine
	wiki       = 40002 // random, of a container without labels
	newShop    = 40003 // of containers that start while the worker daemon is down
	newWiki    = 40004
	ownProgram = 40005 // of a program that is no container
)

var both = []string{publicV4, publicV6}

func TestOnlyEdgesAndPrivateNetworksReachTheRandomPortsOfMachines(t *testing.T) {
	w := newWorld(t)
	f := harness.New(t)
	stranger := w.addHost("192.0.2.66", "2001:db8::66/64")
	w.publish(shop, lowShop, game, wiki, newShop, newWiki)
	w.listen(w.worker, ownProgram)
	w.awaitOpen(stranger, both, shop, lowShop, game, wiki, newShop, newWiki, ownProgram)

	first := f.AddHostIn(w.addHost("192.0.2.2"), "first", "192.0.2.2")
	first.Init(t)
	worker := f.AddHostIn(w.worker, "iad-1", publicV4)
	socket := filepath.Join(f.Dir, "docker.sock")
	docker := serveEngine(t, socket,
		container{name: "shop", app: "shop", port: shop}, container{name: "low", app: "shop", port: lowShop},
		container{name: "game", app: "game", port: game, fixed: true}, container{name: "wiki", port: wiki})
	worker.Join(t, first.Token(t, "--region", "iad"), "--address", publicV4, "--docker=unix://"+socket)

	t.Log("status names a host whose ports stay open")
	awaitStatus(t, first, "Worker iad-1 cannot close the random ports", true)
	w.serveFirewall(worker.Dir + "-firewall.sock")
	worker.Stop("worker")
	worker.Start(t, "worker")
	harness.Await(t, "the ports close", func() error { return closed(stranger, shop, lowShop) })
	awaitStatus(t, first, "cannot close", false)

	t.Log("all other ports stay open, and private networks reach all")
	w.awaitOpen(stranger, both, game, wiki, ownProgram)
	w.awaitOpen(w.addHost("100.64.0.2", "fd00::2/64"), []string{privateV4, privateV6}, shop, lowShop)

	t.Log("an edge abroad gets through, and so does a new edge behind NAT while the router is down")
	abroad := w.addHost("192.0.2.30")
	farEdge := f.AddHostIn(abroad, "edge-fra", abroad.IP)
	farEdge.Prepare(t, first.Token(t, "--role", "edge"))
	farEdge.ListApps(t, "*")
	farEdge.Start(t, "edge")
	w.awaitOpen(abroad, both[:1], shop)
	behindNAT := w.addHostBehindNAT("192.0.2.20")
	edge := f.AddHostIn(behindNAT, "edge-iad", behindNAT.IP)
	edge.Prepare(t, first.Token(t, "--role", "edge", "--region", "iad"))
	edge.ListApps(t, "*")
	first.KillAll()
	if connect(behindNAT, publicV4, shop, 300*time.Millisecond) == nil {
		t.Fatal("the edge's host reaches the port before the edge runs")
	}
	edge.Start(t, "edge")
	w.awaitOpen(behindNAT, both[:1], shop)

	t.Log("without our processes, the rules hold, and a new container's port is closed")
	edge.KillAll()
	worker.KillAll()
	docker.start(container{name: "new-shop", app: "shop", port: newShop})
	docker.start(container{name: "new-wiki", port: newWiki})
	harness.Check(t, closed(stranger, shop, lowShop, newShop, newWiki))
	w.awaitOpen(behindNAT, both[:1], shop, newShop)

	t.Log("so it is after a boot")
	w.run(w.worker.Command("nft", "delete table inet firebreak"))
	harness.Check(t, os.RemoveAll(w.root+"/run"))
	w.run(w.script("start"))
	harness.Check(t, closed(stranger, shop, newShop, wiki))
	w.awaitOpen(stranger, both, game, ownProgram)
	w.awaitOpen(behindNAT, both[:1], shop)

	t.Log("the worker daemon opens the foreign ports without its node, and admits the operator's networks")
	settings := worker.Read("worker.toml")
	worker.Write(t, "worker.toml", `private_networks = ["192.0.2.77/32", "2001:db8::77/128"]`+"\n"+settings)
	worker.Start(t, "worker")
	w.awaitOpen(stranger, both, wiki, newWiki)
	w.awaitOpen(w.addHost("192.0.2.77", "2001:db8::77/64"), both, shop)
	harness.Check(t, closed(stranger, shop, lowShop, newShop))

	t.Log("admitting all networks turns the firewall off")
	worker.KillAll()
	worker.Write(t, "worker.toml", `private_networks = ["0.0.0.0/0", "::/0"]`+"\n"+settings)
	worker.Start(t, "worker")
	w.awaitOpen(stranger, both, shop)
	w.run(w.script("start"))
	if w.worker.Command("nft", "list table inet firebreak").Run() == nil {
		t.Error("the table exists while the firewall is off")
	}
}

func awaitStatus(t *testing.T, operator *harness.Host, text string, want bool) {
	t.Helper()
	harness.AwaitCommands(t, "status", func() error {
		r := operator.Try(t, "status")
		if strings.Contains(r.Out, text) != want || (r.Code != 0) != want {
			return fmt.Errorf("%q: want %v in %v", text, want, r)
		}
		return nil
	})
}

func TestTheScriptRefusesBadRequestsAndGoesOn(t *testing.T) {
	cmd := newWorld(t).script("serve")
	cmd.Stdin = strings.NewReader("edge ..\nedge 192.0.2.1/24\nfixed tcp/1 };\nreboot\nnetworks \nfixed tcp/99999\nload\nfixed tcp/443\nload\n")
	out, err := cmd.Output()
	harness.Check(t, err)
	var got []string
	for line := range strings.Lines(string(out)) {
		got = append(got, strings.Fields(line)[0])
	}
	want := strings.Fields("failed: failed: failed: failed: ok ok failed: ok ok")
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("answers (-want +got):\n%s\n%s", diff, out)
	}
}
