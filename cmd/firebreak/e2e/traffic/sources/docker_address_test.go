//go:build integration

package sources

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/realproxy"
	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/testkit/external/podmantest"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	"github.com/firebreak-dev/firebreak/internal/testkit/need"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

func TestAPrivateContainerGetsNoRequestsOfARemovedOne(t *testing.T) {
	for _, first := range []string{"the daemon", "the private container"} {
		t.Run(first+" starts first", func(t *testing.T) {
			w := newWorld(t)
			d := &docker{w: w}
			d.start()
			w.startFleet()
			ask := w.askThroughHAProxy("blog")
			w.startRole(d.tables())
			port := w.port()
			d.serveText("blog", port, "index.html healthz", "-l firebreak.app=blog -l firebreak.check=http:/healthz")
			harness.Await(w.t, "blog answers", func() error {
				_, err := ask()
				return err
			})

			w.terminate(&w.role)
			d.podman.Docker("rm", "-f", "blog")
			if first == "the daemon" {
				w.startRole(d.tables())
			}
			d.serveText("private", port, "index.html", "-l firebreak.enable=false")
			if first != "the daemon" {
				w.startRole(d.tables())
			}
			w.awaitMachines(0)
			harness.Await(w.t, "blog's requests fail", func() error {
				if body, err := ask(); err == nil {
					return fmt.Errorf("the answer is %q", body)
				}
				return nil
			})
		})
	}
}

// askThroughHAProxy starts HAProxy, and returns a function that sends it one request for the app.
func (w *world) askThroughHAProxy(app fleet.App) func() (body string, _ error) {
	if _, err := realproxy.HAProxy.Program(); err != nil {
		need.Missing(w.t, "%v", err)
	}
	host, err := realproxy.Start(w.t.Context(), realproxy.Config{
		Fleet: w.fleet, Binary: w.binary, Dir: w.path("edge"), Proxies: map[realproxy.Kind]string{realproxy.HAProxy: ""},
	})
	w.must(err)
	w.t.Cleanup(host.Close)
	return func() (string, error) {
		_, body, err := judge.Request{}.Do(w.t.Context(), host.Addr(realproxy.HAProxy), app)
		return body, err
	}
}

// serveText starts a container that serves its name in each of the files, and waits until it answers.
func (d *docker) serveText(name string, port int, files, flags string) {
	args := strings.Fields(fmt.Sprintf("run -d --name %s -p %d:80 %s %s sh -c", name, port, flags, podmantest.Image))
	script := fmt.Sprintf("mkdir /site; cd /site; for f in %s; do echo %s >$f; done; exec httpd -f -p 80", files, name)
	d.podman.Docker(append(args, script)...)
	harness.Await(d.w.t, name+" answers at its port", func() error {
		_, err := get(d.w.address(port), "/")
		return err
	})
}

// dockerScene returns a scene whose machine 1 has further flags of docker run.
func dockerScene(t *testing.T, flags string) (*scene, *docker) {
	d := &docker{flags: flags}
	open := func(w *world) system {
		d.w = w
		return d
	}
	s := newScene(t, open, 20*time.Millisecond, realproxy.HAProxy, realproxy.Envoy)
	d.flags = ""
	s.served("one machine", 1)
	return s, d
}

// awaitOnly waits until the node has only the machine of a container, in this state.
func (w *world) awaitOnly(container string, state regionv1.MachineState) {
	w.t.Helper()
	harness.Await(w.t, fmt.Sprint(container, " is ", state), func() error {
		all := w.machines()
		if len(all) != 1 || !strings.HasPrefix(all[0].GetId(), container+".") || all[0].GetState() != state {
			return fmt.Errorf("the machines are %v", all)
		}
		return nil
	})
}

func TestARenamedContainerStaysHealthy(t *testing.T) {
	s, d := dockerScene(t, "-l firebreak.check.passes=3")
	d.podman.Docker("rename", name(1), "renamed")
	s.awaitOnly("renamed", regionv1.MachineState_MACHINE_STATE_STARTED)
	s.served("it has another name", 1)
}

func TestATerminatingContainerIsTheLastResortWhileItsCheckPasses(t *testing.T) {
	s, d := dockerScene(t, "--stop-signal SIGWINCH") // the machine ignores it
	s.spawn("stop", d.podman.Command("stop", "--timeout", "600", name(1)))
	s.awaitOnly(name(1), regionv1.MachineState_MACHINE_STATE_STOPPING)
	s.served("it terminates, and there is no other", 1)

	d.flags = "--stop-signal SIGWINCH" // so it cannot exit before the proxies have the first one again
	s.add(2)
	s.served("there is a healthy one", 2)
	s.spawn("stop 2", d.podman.Command("stop", "--timeout", "600", name(2)))
	s.served("both terminate", 1, 2)
	d.podman.Docker("kill", "--signal", "TERM", name(2))
	d.podman.Docker("wait", name(2))
	s.served("the second one has ended", 1)

	s.tell(1, "/fail") // only its check fails, so it would still answer
	harness.Await(s.t, "no proxy sends it requests", func() error {
		for _, u := range s.users {
			if _, failed := u.latest(1); failed == nil {
				return errors.New(string(u.kind) + " still does")
			}
		}
		return nil
	})
}
