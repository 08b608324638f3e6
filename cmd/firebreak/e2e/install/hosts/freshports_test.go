//go:build idle

package hosts

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/testkit/external/hosttest"
)

// Three proxies send to the one worker of iad, and hear nothing of its new ports. The edge of the first is
// stopped. The second is in fra, and no router runs. These two keep the same addresses through all starts.
// The third hangs during each start, and then sends the requests that have queued.
func TestNoRequestReachesTheWrongAppWhileItsProxyHearsNothing(t *testing.T) {
	const starts = 20
	apps := []fleet.App{"shop", "billing", "wiki", "mail"}
	stopped := &region{name: "iad", edge: hosttest.New(t, "edge-stopped")}
	abroad := &region{name: "fra", edge: hosttest.New(t, "edge-abroad")}
	hung := &region{name: "iad", edge: hosttest.New(t, "edge-hung")}
	h := worker{hosttest.New(t, "iad-1"), stopped}
	stopped.workers = []worker{h}
	abroad.workers = []worker{{hosttest.New(t, "fra-1"), abroad}}
	w := &world{t: t, manual: readManual(t), first: hosttest.New(t, "global-1"), regions: []*region{stopped, abroad, hung}}
	w.boot(w.hosts()...)
	w.install(w.hosts()...)
	w.setUp()
	w.dockerRunForGood(h, apps...)

	// Docker's unit allows three starts a minute.
	restart := command(h.Host, "systemctl reset-failed docker; systemctl restart docker")
	withNewPorts(stopped.workers, restart).play(w) // so the proxies' addresses are in a part too
	w.awaitContainers(h)

	boot := event{"boot " + h.Name, func(w *world) { w.boot(h.Host) }}
	shutDown := event{"shut down " + h.Name, func(*world) { must(t, h.Shutdown(t.Context())) }}
	answering := event{"the containers answer", func(w *world) {
		w.await(h.Host, fmt.Sprintf("test $(docker ps --quiet | wc -l) = %d", len(apps)))
		for _, port := range w.portsOf(h) {
			w.await(h.Host, "curl -fsS http://"+h.IP+":"+port+"/")
		}
	}}
	kinds := [][]event{{shutDown, boot, answering}, {cut(h.Host), boot, answering}, {restart, answering}}
	events := []event{command(stopped.edge, "systemctl stop firebreak-edge"), command(w.first, "systemctl stop firebreak-router")}
	for i := range starts {
		events = append(events,
			command(hung.edge, "systemctl kill --signal STOP nginx"),
			withNewPorts(stopped.workers, kinds[i%len(kinds)]...),
			command(hung.edge, "systemctl kill --signal CONT nginx"),
			event{"the hung proxy has the new ports", func(w *world) { w.awaitContainers(worker{h.Host, hung}) }})
	}
	results := w.judge(apps, events...)
	for _, r := range w.regions {
		t.Logf("%s: %v", r.edge.Name, results.Where(func(result judge.Result) bool { return result.Route.Proxy == r.edge.Name }).Count())
	}
	checkApps(t, results)

	run(t, stopped.edge, "systemctl start firebreak-edge")
	run(t, w.first, "systemctl start firebreak-router")
	w.awaitRoutes(apps)
}

// firstPort starts a container, and returns the port that Docker has picked for it.
func firstPort(t *testing.T, h *hosttest.Host) int {
	out := run(t, h, "docker port $(docker run -d -p 8080 web:v1) 8080 | head -1")
	port, err := strconv.Atoi(out[strings.LastIndex(out, ":")+1:])
	must(t, err)
	return port
}

func TestDockerTakesItsPortsFromItsPartAlsoAfterTheHostHasLeft(t *testing.T) {
	_, h := newLoneHost(t)
	const clean = "docker ps --all --quiet | xargs docker rm --force; systemctl reset-failed docker; "
	for _, start := range []string{
		"systemctl restart docker", // without a container
		"systemctl stop docker",    // the next request starts it
		`echo '{"live-restore": true}' >/etc/docker/daemon.json; systemctl restart docker; docker run -d -p 8080 web:v1; systemctl restart docker`,
	} {
		run(t, h, clean+start)
		port := firstPort(t, h)
		var first, last int
		_, err := fmt.Sscan(run(t, h, "until systemctl -q is-active docker; do sleep 0.1; done; cat /run/firebreak-ports.part"), &first, &last)
		must(t, err)
		if port < first || port > last || first <= 32768 {
			t.Errorf("after %s: Docker picks %d, and its part is %d to %d", start, port, first, last)
		}
		const left = "echo $(cat /proc/sys/net/ipv4/ip_local_port_range) $(docker images --format {{.Repository}})"
		if got := run(t, h, left); got != "32768 60999 web" {
			t.Errorf("after %s: the host's range and images are %s", start, got)
		}
	}
	run(t, h, "firebreak leave --force --allow-shrink; "+clean+"systemctl restart docker")
	if port := firstPort(t, h); port < 32768+3136 {
		t.Errorf("after leave, Docker picks %d", port)
	}
}

func TestStatusNamesAHostWhoseDockerReusesPorts(t *testing.T) {
	w, h := newLoneHost(t)
	w.awaitHealthy() // this Docker has started before the host joined
	run(t, h, "sysctl net.ipv4.ip_local_port_range='40000 45000'; systemctl restart docker")
	w.await(h, "firebreak status 2>&1 || true", "Docker reuses ports", "journalctl -b -u docker -g fresh-ports", "systemctl restart docker")
	find(t, run(t, h, "journalctl -b -u docker -g fresh-ports"), "(give net.ipv4.ip_local_port_range 9000 ports or more)")
	run(t, h, "sysctl net.ipv4.ip_local_port_range='40000 48999'; systemctl reset-failed docker; systemctl restart docker")
	w.awaitStarted()
	w.awaitHealthy()
}
