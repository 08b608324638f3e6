//go:build integration

package wrongapp

import (
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

func TestANewHostWithADeadOnesAddressGetsNoneOfItsRequests(t *testing.T) {
	w := newWorld(t, 4)
	first, second, dead, successor := w.workers[0], w.workers[1], w.workers[2], w.workers[3]
	start(first, second, dead)
	api := w.run("api", "api")
	stale := dead.list(api)
	w.keeps(stale)
	w.catchUp(first)
	w.catchUp(second)

	w.release(stale)
	dead.losePower()
	billing := w.replace(api, "billing")
	start(successor)
	w.keeps(successor.list(billing))
	w.drops(stale)

	t.Log("the new host's node restarts, and then stops")
	w.restart(successor.node)
	w.catchUp(successor)
	successor.stopNode()
	w.catchUp(first)

	t.Log("the other nodes and the router restart, so both hosts are silent from their start")
	w.restart(first.node, second.node, w.router)
	w.catchUp(first)
	marker := w.catchUp(second)
	newcomer := w.newWitness()
	newcomer.keeps(marker, successor.routeTo(billing))
	newcomer.drops(stale)

	t.Log("billing is withdrawn, and still listens")
	successor.startNode()
	w.catchUp(successor)
	newcomer.release(successor.routeTo(billing))
	w.release(successor.routeTo(billing))
	successor.unlist(billing)
	w.drops(successor.routeTo(billing))
	w.restart(w.router)
	w.catchUp(first)
}

// cluster is three workers that list the same pods through service files, as publishers for a
// Kubernetes cluster do. The files change also while their publisher is down.
type cluster struct {
	*world
	pods []*program // of web
	made int
}

func newCluster(t *testing.T) *cluster {
	c := &cluster{world: newWorld(t, 3)}
	start(c.workers...)
	c.scaleUp(c.workers...)
	return c
}

// scaleUp adds two pods, and waits for the publishers that work.
func (c *cluster) scaleUp(working ...*publisher) {
	c.t.Helper()
	for range 2 {
		c.made++
		pod := c.run("web", fmt.Sprint("pod", c.made))
		c.pods = append(c.pods, pod)
		for _, p := range c.workers {
			p.list(pod)
		}
		c.keeps(routesTo(working, pod)...)
	}
}

// scaleDown ends the two oldest pods.
func (c *cluster) scaleDown(working ...*publisher) (ended []*program) {
	c.t.Helper()
	ended, c.pods = c.pods[:2], c.pods[2:]
	c.release(routesTo(working, ended...)...)
	for _, pod := range ended {
		for _, p := range c.workers {
			p.unlist(pod)
		}
		pod.stop()
	}
	c.drops(routesTo(working, ended...)...)
	return ended
}

func routesTo(publishers []*publisher, pods ...*program) (routes []route) {
	for _, p := range publishers {
		for _, pod := range pods {
			routes = append(routes, p.routeTo(pod))
		}
	}
	return routes
}

func TestAPublisherThatReturnsServesNoPodOfAnotherApp(t *testing.T) {
	c := newCluster(t)
	others, away := c.workers[:2], c.workers[2]
	away.stop()
	c.release(routesTo(c.workers, c.pods...)...)
	freed := c.scaleDown(others...)[0]
	payroll := c.replace(freed, "payroll")
	for _, p := range c.workers {
		p.list(payroll)
	}
	start(away)
	c.keeps(routesTo(c.workers, payroll)...)
	c.drops(away.routeTo(freed))
	c.scaleUp(c.workers...)
}

// The publisher finds an empty directory and an open port. That is no evidence, so the row has to
// end only with the next file.
func TestAPublisherThatReturnsEndsARowWhoseAddressAnUnlistedPodHas(t *testing.T) {
	c := newCluster(t)
	others, away := c.workers[:2], c.workers[2]
	away.stop()
	c.release(routesTo(c.workers, c.pods...)...)
	freed := c.scaleDown(others...)[0]
	c.replace(freed, private)
	start(away)
	until(t, "the daemon has compared its files", func() error { return hasAlarm(c.world, away, "no longer lists") })
	c.scaleUp(c.workers...)
	c.drops(away.routeTo(freed))
}

func TestTheDeadPodsOfAHungDaemonLoseTheirTraffic(t *testing.T) {
	c := newCluster(t)
	hung, others := c.workers[0], c.workers[1:]
	harness.Check(t, hung.daemon.Signal(syscall.SIGSTOP))
	c.scaleUp(others...)
	c.release(routesTo(c.workers[:1], c.pods[:2]...)...)
	ended := c.scaleDown(others...)
	c.drops(routesTo(c.workers[:1], ended...)...)

	c.replace(ended[0], private)
	harness.Check(t, hung.daemon.Signal(syscall.SIGCONT))
	c.keeps(routesTo(c.workers, c.pods...)...)
	c.catchUp(hung)
}

func TestAPortThatIsReusedWhileTheDaemonIsStoppedGetsNoRequests(t *testing.T) {
	w := newWorld(t, 2)
	p, neighbour := w.workers[0], w.workers[1]
	start(p, neighbour)
	web, steady := w.run("web", "web"), w.run("web", "steady")
	w.keeps(p.list(web), p.list(steady))
	w.release(p.routeTo(web))
	p.stopDaemon()

	t.Log("a port closes, and then a private program takes it")
	web.stop()
	w.drops(p.routeTo(web))
	listen(t, private, private, web.socket)

	p.unlist(web)
	w.restart(p.node)
	p.startDaemon()
	w.catchUp(p)
}

func TestSwappedPortsGetNoRequestsWhileNoNodeIsReady(t *testing.T) {
	w := newWorld(t, 3)
	start(w.workers...)
	type pair struct{ web, api *program }
	var before []pair
	for _, p := range w.workers {
		sockets := freeSockets(t, 2)
		m := pair{listen(t, "web", "web", sockets[0]), listen(t, "api", "api", sockets[1])}
		w.keeps(p.list(m.web), p.list(m.api))
		before = append(before, m)
	}
	for _, p := range w.workers {
		harness.Check(t, w.WaitReady(t.Context(), p.node))
		p.nextBoot()
	}
	for _, p := range w.workers {
		p.losePower()
	}

	var swapped []pair
	for i, p := range w.workers[:2] { // nothing tells the last host from one whose node is down, so its routes stay
		old := routesTo([]*publisher{p}, before[i].web, before[i].api)
		w.release(old...)
		swapped = append(swapped, pair{w.replace(before[i].api, "web"), w.replace(before[i].web, "api")})
		p.startNode()
		w.drops(old...)
	}

	t.Log("the daemons start, and api has not come back on the second host")
	first, second := w.workers[0], w.workers[1]
	second.unlist(before[1].api)
	routes := []route{first.list(swapped[0].web), first.list(swapped[0].api), second.list(swapped[1].web)}
	first.startDaemon()
	second.startDaemon()
	w.keeps(routes...)
	w.restart(w.router)
	w.catchUp(first)
	w.catchUp(second)
	if w.Ready(t.Context(), first.node) == nil {
		t.Error("a node is ready, so this test has not shown what it claims")
	}
}

// hasAlarm returns nil if a worker's node has an alarm whose text contains a word.
func hasAlarm(w *world, p *publisher, word string) error {
	status, err := w.Region(p.node).Status(w.t.Context(), &regionv1.StatusRequest{})
	if alarms := fmt.Sprint(status.GetAlarms()); err == nil && !strings.Contains(alarms, word) {
		err = fmt.Errorf("its alarms are %s", alarms)
	}
	return err
}
