//go:build idle

package kubecluster

import (
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	"github.com/firebreak-dev/firebreak/internal/testkit/seeded"
)

const webPods = 3

// site is a fleet in which the cluster is the region fra, and iad is a region of hosts. Only fra runs
// web, so no other region can cover for it.
type site struct {
	*world
	home, abroad *host // the edges of fra and iad
}

func (s *site) edges() []*host { return []*host{s.home, s.abroad} }

func (s *site) play(name string, scenario func(*site)) {
	s.subtest(name, func(w *world) { scenario(&site{w, s.home, s.abroad}) })
}

func TestAClusterIsARegion(t *testing.T) {
	s := followGuide(newWorld(t))
	s.play("each pod counts once", (*site).countPods)
	// This comes early, because nodes write when they delete the rows of pods that ended minutes ago.
	s.play("5000 endpoints of 50 apps are quick and quiet", func(s *site) {
		s.withCrowd("small", 50, func(crowd []crowdSlice) {
			s.checkRest()
			s.timeChanges(crowd)
		})
	})
	s.play("a rolling update fails no request", func(s *site) {
		s.play("with healthy replicas", func(s *site) { s.underTraffic(s.rollWeb) })
		s.play("with the shown worker frozen", (*site).rollWithFrozenWorker)
		s.play("with the shown gateway frozen", (*site).rollWithFrozenGateway)
		s.play("with a silent watch", (*site).rollWithSilentWatch)
		s.play("while the replicas restart", (*site).rollWhileReplicasRestart)
		s.play("after a restart of the API server", (*site).rollAfterAPIRestart)
	})
	s.play("an outage of the API server fails no request", (*site).loseAPI)
	s.play("a reused address gives no wrong answer", (*site).reuseAddress)
	s.play("endpoints equal the ready ones after each change", func(s *site) { s.changeAtRandom(seeded.First(t)) })
	s.play("5000 endpoints of one app are quick", func(s *site) { s.withCrowd("large", 1, s.timeChanges) })
	s.play("edges elsewhere leave a dead cluster", (*site).loseCluster)
}

// followGuide pastes the guide, for an app that has neither our label nor preStop.
func followGuide(w *world) *site {
	w.startFleet()
	w.addMachine(w.addRegion("iad"), "billing", 0)
	plain := regexp.MustCompile(`, labels: \{firebreak.app: APP\}| *lifecycle: .*`).ReplaceAllString(appManifests, "")
	w.apply(strings.NewReplacer("APP", "web", "REGION", "fra", "REPLICAS", fmt.Sprint(webPods)).Replace(plain))
	w.pasteBlock("kubectl apply -k fra")
	w.awaitShownOutput(regionGuide, "firebreak status")
	w.pasteBlock("firebreak.app=web")
	s := &site{w, w.addEdge("fra"), w.addEdge("iad")}
	s.awaitWebPods(webPods)
	s.awaitSettled()
	for _, edge := range s.edges() {
		w.awaitServed(edge.route(proxyAddress, "web"), "fra")
		w.awaitServed(edge.route(proxyAddress, "billing"), "iad")
	}
	w.global.Observe(w.t, "", "status")
	w.awaitShownOutput(regionGuide, "firebreak explain web")
	return s
}

func (s *site) countPods() {
	s.awaitValue("each replica has each pod", "SELECT count(*) FROM fleet_machines WHERE state != 'ended'", webPods*len(replicaPods))
	const count = "SELECT count(*) FROM fleet_current WHERE app = 'web'"
	var merged struct{ Rows [][]int }
	s.decode(&merged, "query", "--merged", count)
	if got := s.value(count); got != fmt.Sprint(webPods) || merged.Rows[0][0] != webPods {
		s.t.Errorf("SQL counts %s pods in fra and %v in the fleet, want %d", got, merged.Rows, webPods)
	}
	var explained struct {
		Regions             []struct{ Machines, Routable int }
		Machines, Attention []any
	}
	s.decode(&explained, "explain", "web")
	var counts [2]int
	for _, region := range explained.Regions {
		counts[0] += region.Machines
		counts[1] += region.Routable
	}
	if counts != [2]int{webPods, webPods} || len(explained.Machines) != webPods || len(explained.Attention) > 0 {
		s.t.Errorf("explain has %+v, want %d machines and no alarm", explained, webPods)
	}
	harness.AwaitCommands(s.t, "where has the class of three machines", func() error { // a class falls with a delay
		var where struct {
			Regions []struct {
				AtLeast int `json:"at_least"`
			}
		}
		if s.decode(&where, "where", "web"); len(where.Regions) != 1 || where.Regions[0].AtLeast != 2 {
			return fmt.Errorf("it has %+v", where)
		}
		return nil
	})
}

// evictWebPod starts the preStop delay of a pod now. A rolling update first starts a new pod, which
// would give Firebreak some more seconds to notice a fault.
func (s *site) evictWebPod() {
	s.send(http.MethodDelete, podsPath+slices.Sorted(maps.Keys(s.podIPs(appNamespace, "app=web")))[0], "")
}

func (s *site) rollWithFrozenWorker() {
	s.underTraffic(func() {
		defer s.freeze(syscall.SIGCONT, s.shown(), "worker")()
		s.evictWebPod()
		s.rollWeb()
	})
}

func (s *site) rollWithFrozenGateway() {
	pod := s.routersGateway()
	s.makeShown(pod)
	s.underTraffic(func() {
		if shown := s.shown(); shown != pod {
			s.t.Fatalf("%s has taken over from the healthy %s", shown, pod)
		}
		defer s.freeze(syscall.SIGCONT, pod, "node", "worker")()
		s.evictWebPod()
		s.rollWeb()
	})
}

func (s *site) rollWithSilentWatch() {
	s.underTraffic(func() {
		defer s.dropAPIPackets(s.shown())()
		s.evictWebPod()
		s.rollWeb()
	})
}

// rollWhileReplicasRestart updates web again and again until the last replica is new. Each update must succeed.
func (s *site) rollWhileReplicasRestart() {
	s.underTraffic(func() {
		s.kubectl("-n", "firebreak", "rollout", "restart", "statefulset/firebreak-region")
		deadline := time.Now().Add(harness.Patience)
		for {
			s.rollWeb()
			status := s.kubectl("-n", "firebreak", "rollout", "status", "--watch=false", "statefulset/firebreak-region")
			if strings.Contains(status, "complete") && !strings.Contains(strings.ToLower(status), "waiting") {
				return
			}
			if time.Now().After(deadline) {
				s.t.Fatalf("the replicas do not restart: kubectl says %q", status)
			}
		}
	})
}

func (s *site) rollAfterAPIRestart() {
	s.underTraffic(func() {
		harness.Check(s.t, s.cluster.KillAPI(s.t.Context()))
		harness.Check(s.t, s.cluster.StartAPI(s.t.Context()))
		s.rollWeb()
	})
}

// loseAPI outlasts the liveness probes, and the minute after which unconfirmed machines can lose rank.
func (s *site) loseAPI() {
	containers := func() string {
		return s.kubectl("-n", "firebreak", "get", "pods", "-o", "jsonpath={..containerID}")
	}
	before := containers()
	s.underTraffic(func() {
		harness.Check(s.t, s.cluster.KillAPI(s.t.Context()))
		defer s.restartAPI()
		s.awaitCurrent(0)
		s.letPass(65 * time.Second)
	})
	if containers() != before {
		s.t.Error("the outage has restarted a replica")
	}
}

// reuseAddress gives the address of a pod of web to another app, while the shown replica is stopped. That
// replica then restarts with its old rows, and cannot correct them at first. The other app is not
// published until then, so nothing displaces the old row.
func (s *site) reuseAddress() {
	s.underTraffic(func() {
		pod := s.shown()
		restart := s.freeze(syscall.SIGKILL, pod, "node", "worker")
		restoreAPI := s.dropAPIPackets(pod)
		ip := s.freeAddress()
		s.awaitUpstreams()
		followed := []*pools{s.followPools(s.home, "web"), s.followPools(s.abroad, "web")}
		harness.Check(s.t, s.cluster.OfferIP(s.t.Context(), ip))
		if got := s.createPod("intruder", "mail"); got != ip {
			s.t.Fatalf("the new pod has the address %s, want %s", got, ip)
		}
		s.awaitServed(s.home.route(ip+":8080", "mail"), "fra")

		restart()
		harness.Await(s.t, "the node of "+pod+" is back", func() error {
			_, err := s.global.get(fmt.Sprint("http://", s.replicaIP(pod), ":", nodeMetrics, "/readyz"))
			return err
		})
		s.letPass(5 * time.Second)
		stale := fmt.Sprintf(`SELECT worker FROM fleet_machines WHERE app = 'web' AND state = 'started' AND addresses = '[%q]'`, ip)
		s.awaitValue("it still has the old row", stale, pod)
		s.createService("mail", "firebreak.app", "mail", 8080)
		s.awaitServed(s.abroad.route(proxyAddress, "mail"), "fra")
		restoreAPI()
		s.awaitCurrent(len(replicaPods))
		s.makeShown(pod)

		s.scaleWeb(webPods)
		for _, p := range followed {
			s.awaitPools(p, s.readyEndpoints("firebreak.app", "web"), harness.Patience)
			if p.everHad(ip + ":8080") {
				s.t.Errorf("%s has listed %s for web again", p.edge, ip)
			}
		}
	})
	s.send(http.MethodDelete, servicesPath+"mail", "")
	s.send(http.MethodDelete, podsPath+"intruder", "")
}

func (s *site) scaleWeb(n int) {
	s.kubectl("-n", appNamespace, "scale", "deployment/web", "--replicas", fmt.Sprint(n))
	s.awaitWebPods(n)
}

// freeAddress ends one pod of web, and returns its address.
func (s *site) freeAddress() string {
	pods := s.podIPs(appNamespace, "app=web")
	s.scaleWeb(webPods - 1)
	for name := range s.podIPs(appNamespace, "app=web") {
		delete(pods, name)
	}
	return slices.Collect(maps.Values(pods))[0]
}

// loseCluster adds web to a third region, because an edge whose home runs an app never uses the cluster for it.
func (s *site) loseCluster() {
	ams := s.addRegion("ams")
	s.addMachine(ams, "web", 8080)
	awaitPrimaries := func(what string, want ...string) {
		slices.Sort(want)
		harness.Await(s.t, what, func() error {
			return endpoints{"web": s.abroad.upstream("web", primaryServer)}.check(endpoints{"web": want})
		})
	}
	awaitPrimaries("the edge of iad uses both regions", append(s.readyEndpoints("firebreak.app", "web")["web"], ams.IP+":8080")...)
	s.saveLogs()
	shared = nil
	s.t.Cleanup(s.cluster.Close)
	harness.Check(s.t, s.cluster.Cut())
	route := s.abroad.route(proxyAddress, "web")
	s.judgeRoutes([]judge.Route{route}, func() { // requests that a pod had received are lost with it
		awaitPrimaries("the edge of iad uses only ams", ams.IP+":8080")
		s.awaitServed(route, "ams")
	})
}
