//go:build idle

package hosts

import (
	"slices"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// The workers take turns, so the node that the router watches has its turn too. Each is the only host of
// two apps, whose requests fail while it is down, and shares an app with each other worker.
func TestNoRequestReachesTheWrongAppAfterARebootOrAPowerCut(t *testing.T) {
	w := newWorld(t, "iad")
	hosts := w.regions[0].workers
	twoCopies := []fleet.App{"web", "api", "shop"}
	oneCopy := []fleet.App{"blog", "wiki", "mail", "chat", "docs", "jobs"}
	for i, h := range hosts {
		w.dockerRunForGood(h, twoCopies[i], twoCopies[(i+1)%len(hosts)], oneCopy[2*i], oneCopy[2*i+1])
	}
	apps := slices.Concat(twoCopies, oneCopy)

	var reboots, cuts []event
	for i := range rounds(t) {
		h := hosts[i%len(hosts)]
		reboots = append(reboots, withNewPorts([]worker{h}, reboot(h.Host)))
		outage := []event{cut(h.Host), powerOn(h.Host)}
		if i/len(hosts)%2 == 1 { // in every second turn, the host is off for long enough to count as dead
			outage = slices.Insert(outage, 1, traffic, traffic)
		}
		cuts = append(cuts, withNewPorts([]worker{h}, outage...))
	}
	judgeAll := func(kind string, events []event) judge.Results {
		results := w.judge(apps, events...)
		t.Logf("%d %s\none copy:   %v\ntwo copies: %v", len(events), kind,
			results.Where(forApps(oneCopy...)).Count(), results.Where(forApps(twoCopies...)).Count())
		checkApps(t, results)
		return results
	}
	if err := judgeAll("reboots", reboots).Where(forApps(twoCopies...)).Check(); err != nil {
		t.Errorf("an orderly reboot has failed a request for an app with two copies: %v", err)
	}
	w.awaitHealthy()
	judgeAll("power cuts", cuts)
}

var pair = []fleet.App{"web", "api"}

// newPairs returns a fleet of one region, whose workers all run both apps of pair.
func newPairs(t *testing.T) (*world, *region) {
	w := newWorld(t, "iad")
	for _, h := range w.regions[0].workers {
		w.dockerRunForGood(h, pair...)
	}
	return w, w.regions[0]
}

func TestNoRequestReachesTheWrongAppAfterAllWorkersReboot(t *testing.T) {
	w, iad := newPairs(t)
	checkApps(t, w.judge(pair, withNewPorts(iad.workers, reboot(iad.workerHosts()...))))
	w.awaitHealthy()
}

// The edge stops before it hears of the workers' shutdown, and its host boots last.
func TestNoRequestReachesTheWrongAppAfterAllHostsReboot(t *testing.T) {
	w, iad := newPairs(t)
	checkApps(t, w.judge(pair, withNewPorts(iad.workers, reboot(append(iad.workerHosts(), w.first, iad.edge)...))))
	w.awaitHealthy()
}

// longOutage lasts until the proxy knows of a cut, and the requests from before have ended.
var longOutage = event{"a long outage", func(w *world) {
	for range 4 {
		w.awaitTraffic()
	}
}}

// No node is left to tell the proxy of the cut. One host returns first, so its node does not become ready,
// and requests wait at the other hosts while it boots.
func TestNoRequestReachesTheWrongAppAfterAPowerCutOfARegion(t *testing.T) {
	w, iad := newPairs(t)
	all := iad.workerHosts()
	checkApps(t, w.judge(pair,
		withNewPorts(iad.workers[1:], cut(all...), longOutage, powerOn(all[1]), traffic, powerOn(all[2]))))
}

// A third node stays up, so the node of the host that returns is soon ready.
func TestNoRequestReachesTheWrongAppAfterAPowerCutOfAllItsHosts(t *testing.T) {
	w := newWorld(t, "iad")
	hosts := w.regions[0].workers[:2]
	for _, h := range hosts {
		w.dockerRunForGood(h, pair...)
	}
	checkApps(t, w.judge(pair, withNewPorts(hosts[:1], cut(hosts[0].Host, hosts[1].Host), longOutage, powerOn(hosts[0].Host))))
}

// The hosts are back before the router has missed them, and while nginx still retries their old addresses.
func TestNoRequestReachesTheWrongAppAfterABriefPowerCutOfARegion(t *testing.T) {
	w, iad := newPairs(t)
	all := iad.workerHosts()
	checkApps(t, w.judge(pair, withNewPorts(iad.workers[1:], cut(all...), powerOn(all[1:]...))))
	powerOn(all[0]).play(w)
	checkApps(t, w.judge(pair, withNewPorts(iad.workers[1:], cut(append(iad.workerHosts(), iad.edge)...), powerOn(iad.edge, all[1], all[2]))))
}

func TestAStoppedDockerStaysStoppedAndReturnsWithoutAWrongAnswer(t *testing.T) {
	w := newWorld(t, "iad")
	h := w.regions[0].workers[0]
	w.dockerRunForGood(h, pair...)
	staysStopped := event{"Docker stays stopped", func(w *world) {
		const states = "echo $(systemctl is-active firebreak-worker docker.socket docker.service)"
		if got := run(t, h.Host, states); got != "active active inactive" {
			t.Fatalf("the worker daemon, Docker's socket and Docker are: %s", got)
		}
	}}
	served := event{"the containers get traffic", func(w *world) { w.awaitContainers(h) }}
	checkApps(t, w.judge(pair,
		withNewPorts([]worker{h},
			command(h.Host, "systemctl stop docker"), traffic, traffic, traffic, staysStopped,
			command(h.Host, "systemctl restart firebreak-worker"), traffic, staysStopped,
			command(h.Host, "systemctl start docker"), served),
		withNewPorts([]worker{h}, command(h.Host, "systemctl restart docker"), served),
	))
	w.awaitHealthy()
}

// Each app has one copy, so a request fails if any of these commands takes a machine's traffic.
func TestStoppingOurUnitsFailsNoRequest(t *testing.T) {
	w := newWorld(t, "iad")
	h := w.regions[0].workers[0]
	w.dockerRunForGood(h, pair...)
	var events []event
	for _, script := range []string{
		"systemctl restart firebreak-shutdown firebreak-boot",
		"systemctl restart firebreak-worker",
		"systemctl restart firebreak-region",
		"dpkg -i dist/*.deb",
		"systemctl stop firebreak-worker",
		"systemctl stop firebreak-region",
		"systemctl start firebreak-worker firebreak-region",
		"systemctl stop 'firebreak-*'",
		"systemctl start firebreak-worker firebreak-region",
		"dpkg -r firebreak",
	} {
		events = append(events, command(h.Host, script), traffic)
	}
	must(t, w.judge(pair, events...).Check())
	if left := run(t, h.Host, "systemctl list-units --all --plain --no-legend 'firebreak-*'"); left != "" {
		t.Errorf("the removal of the package has left:\n%s", left)
	}
}
