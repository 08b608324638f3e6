//go:build integration

package wrongapp

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/testkit/exectest"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/fleettest"
	"github.com/firebreak-dev/firebreak/internal/testkit/need"
)

// startPreviousProxy starts the example proxy of the previous release, which embeds its catalog.
func (w *world) startPreviousProxy() (address string) {
	address = fleettest.Nowhere(w.t)
	ca := filepath.Join(w.Dir(), "ca")
	p := &exectest.Process{Log: filepath.Join(w.t.TempDir(), "proxy.log")}
	harness.Check(w.t, p.Start(exec.Command(need.Previous(w.t, "proxy"), "-listen", address, "-routers", w.router.GRPC, "-apps", "web,api",
		"-cert", ca+"/client/cert.pem", "-key", ca+"/client/key.pem", "-ca", ca+"/ca.pem")))
	w.t.Cleanup(p.Kill)
	return address
}

// awaitAnswer waits until a request for an app is answered by the app `by`, or, if that is empty, by the proxy.
func (w *world) awaitAnswer(proxy string, app, by fleet.App) {
	w.t.Helper()
	until(w.t, fmt.Sprintf("a request for %s is answered by %q", app, by), func() error {
		resp, err := judge.Request{}.Open(w.t.Context(), proxy, app)
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		if got := judge.MachineOf(resp.Header).App; got != by {
			return fmt.Errorf("%q answers with %s", got, resp.Status)
		}
		return nil
	})
}

func TestAProxyOfThePreviousReleaseDropsStaleMachines(t *testing.T) {
	for _, router := range []string{"this", "previous"} {
		t.Run("router="+router, func(t *testing.T) {
			w := newWorld(t, 3)
			rebooted, other, dead := w.workers[0], w.workers[1], w.workers[2]
			if router == "previous" {
				w.Install(need.Previous(t, "firebreak"), w.router)
				w.restart(w.router)
			}
			start(w.workers...)
			proxy := w.startPreviousProxy()
			web, api := w.run("web", "web"), w.run("api", "api")
			rebooted.list(web)
			dead.list(api)
			w.awaitAnswer(proxy, "web", "web")
			w.awaitAnswer(proxy, "api", "api")

			dead.losePower()
			other.list(w.replace(api, "billing"))
			w.awaitAnswer(proxy, "api", "")

			rebooted.nextBoot()
			rebooted.losePower()
			w.replace(web, private)
			rebooted.startNode()
			w.awaitAnswer(proxy, "web", "")
			w.awaitAnswer(proxy, "api", "")
		})
	}
}

func TestDaemonAndNodeMayBeOfDifferentReleases(t *testing.T) {
	w := newWorld(t, 2)
	oldNode, oldDaemon := w.workers[0], w.workers[1]
	w.Install(need.Previous(t, "firebreak"), oldNode.node)
	oldDaemon.binary = need.Previous(t, "firebreak")
	start(w.workers...)
	for _, p := range w.workers {
		web, api := w.run("web", "web"), w.run("api", "api")
		w.keeps(p.list(web), p.list(api))

		p.stopDaemon()
		w.restart(p.node)
		p.startDaemon()
		w.catchUp(p)

		w.release(p.routeTo(api))
		p.unlist(api)
		w.keeps(p.list(w.replace(api, "billing")))
		w.drops(p.routeTo(api))
	}

	t.Log("the old processes are upgraded, and the new ones rolled back")
	for _, p := range w.workers {
		p.stop()
	}
	w.Install(w.binary, oldNode.node)
	w.Install(need.Previous(t, "firebreak"), oldDaemon.node)
	oldNode.binary, oldDaemon.binary = need.Previous(t, "firebreak"), w.binary
	start(w.workers...)
	for _, p := range w.workers {
		w.catchUp(p)
	}
}
