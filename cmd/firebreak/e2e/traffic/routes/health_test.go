//go:build integration

package routes

import (
	"fmt"
	"net/http"
	"os/exec"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/dev/real"
	"github.com/firebreak-dev/firebreak/internal/testkit/exectest"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

func TestTheHealthURLFailsOnlyWhileItsEdgeIsDrained(t *testing.T) {
	w := newWorld(t, real.Config{NoCanary: true})
	w.publish(t, home, startMachine(t, "shop", "", "shop."+plain))
	cases := map[string]func(*testing.T){}
	for _, kind := range proxies {
		cases[string(kind)] = func(t *testing.T) { w.startFront(t, kind).testHealth(t) }
	}
	together(t, cases)
}

func (f *front) testHealth(t *testing.T) {
	name := "edge-" + string(f.kind)
	shop := request{host: "shop." + plain}
	f.http.await(t, shop, "shop")
	f.awaitHealth(t, http.StatusOK)
	harness.Check(t, listener{address: f.Routes.Health}.check(shop, "200")) // it serves no route
	f.StopEdge()
	harness.Check(t, f.checkHealth(http.StatusOK))
	harness.Check(t, f.StartEdge(t.Context()))

	f.world.awaitOutput(t, "edge "+name+" is drained", "drain", name)
	f.awaitHealth(t, http.StatusServiceUnavailable)
	harness.Check(t, f.http.check(shop, "shop"))
	f.world.awaitOutput(t, "firebreak undrain edge/"+name, "status")
	f.StopEdge()
	harness.Check(t, f.checkHealth(http.StatusServiceUnavailable))
	harness.Check(t, f.StartEdge(t.Context()))
	harness.Check(t, f.checkHealth(http.StatusServiceUnavailable))

	f.world.awaitOutput(t, "edge "+name+" is not drained", "undrain", "edge/"+name)
	f.awaitHealth(t, http.StatusOK)
}

// checkHealth asks as a balancer does, with only an address.
func (f *front) checkHealth(want int) error {
	return listener{address: f.Routes.Health}.check(request{host: f.Routes.Health}, fmt.Sprint(want))
}

// Traefik and Envoy notice a new file by themselves, a moment after the edge has written it.
func (f *front) awaitHealth(t *testing.T, want int) {
	t.Helper()
	harness.Await(t, "the health URL", func() error { return f.checkHealth(want) })
}

// awaitOutput repeats a command until it prints a text. A router learns of a restarted edge a moment later.
func (w *world) awaitOutput(t *testing.T, text string, args ...string) {
	t.Helper()
	harness.AwaitCommands(t, text, func() error {
		r := exectest.Run(t, exec.CommandContext(t.Context(), w.binary, append(args, "--dev", w.Dir())...))
		if !strings.Contains(r.Out, text) {
			return fmt.Errorf("%v", r)
		}
		return nil
	})
}
