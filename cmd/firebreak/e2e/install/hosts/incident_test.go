//go:build integration

package hosts

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/testkit/external/hosttest"
)

// An incident is a part of the bad week. Its play causes it, waits for proof of its effect, calls
// hold, and repairs it as an operator would.
type incident struct {
	name           string
	play           func(*scene)
	outage         bool // requests may fail in its region, or leave it
	needs, removes services
}

// services is a set of things outside the regions.
type services int

const (
	// operator is the first host's router, which the operator's commands use.
	operator services = 1 << iota
	// anyRouter is the only way for a proxy to learn that an address in another region has changed hands.
	// A proxy that is cut off, or that hangs, lacks it too.
	anyRouter
)

var regionIncidents = []incident{
	{name: "a good deploy", play: (*scene).goodDeploy},
	{name: "a bad deploy", play: (*scene).badDeploy, outage: true},
	{name: "all checks of an app fail", play: (*scene).failingChecks, outage: true, needs: anyRouter},
	{name: "a retry loop", play: (*scene).retryLoop},
	{name: "staging claims a route", play: (*scene).claimedRoute, needs: operator},
	{name: "a worker reboots", play: (*scene).rebootWorker, needs: anyRouter},
	{name: "a host gets a new IP", play: (*scene).newAddress, needs: anyRouter},
	{name: "a worker loses power", play: (*scene).cutWorker, outage: true, needs: anyRouter},
	{name: "a region loses power", play: (*scene).cutRegion, outage: true, needs: anyRouter},
	{name: "an edge loses power", play: (*scene).cutEdge, outage: true},
	{name: "a host is replaced", play: (*scene).replaceWorker, outage: true, needs: operator | anyRouter},
	{name: "a short-lived host comes and goes", play: (*scene).shortLivedHost, needs: operator},
	{name: "a node loses its data", play: (*scene).lostData},
	{name: "a region is drained", play: (*scene).drainRegion, outage: true, needs: operator},
	{name: "a deploy by firebreak deploy", play: (*scene).judgedDeploy},
	{name: "an edge is killed during a deploy", play: (*scene).killEdge, outage: true},
	{name: "a proxy hangs during a deploy", play: (*scene).hangProxy, outage: true, removes: anyRouter},
	{name: "a region is cut off during a deploy", play: (*scene).cutOffRegion, removes: operator | anyRouter},
	{name: "the path to a region closes", play: (*scene).closePath, outage: true, needs: operator},
	{name: "a bad release has a new name", play: (*scene).badRename, outage: true, needs: operator},
	{name: "staging claims another region's route", play: (*scene).claimForeignRoute, needs: operator},
	{name: "previews add many routes", play: (*scene).previews, needs: anyRouter},
	{name: "Docker hangs", play: (*scene).hangDocker},
	{name: "Docker stops", play: (*scene).stopDocker, outage: true, needs: anyRouter},
	{name: "a disk fills up", play: (*scene).fillDisk},
	{name: "a stale node returns alone", play: (*scene).staleNode, outage: true, needs: anyRouter},
	{name: "a stranger gets a vanished host's IP", play: (*scene).strangerAtAddress, outage: true, needs: operator | anyRouter},
}

var routerIncidents = []incident{
	{name: "the first router is lost", play: func(s *scene) { s.loseRouter(s.first, s.second) }, removes: operator},
	{name: "the second router is lost", play: func(s *scene) { s.loseRouter(s.second, s.first) }, removes: operator},
	{name: "all routers are lost", play: (*scene).loseAllRouters, removes: operator | anyRouter},
	{name: "all routers hang", play: (*scene).hangRouters, removes: operator | anyRouter},
	{name: "all routers keep crashing", play: (*scene).crashRouters, removes: operator | anyRouter},
	{name: "all global nodes hang", play: (*scene).hangGlobals, removes: operator | anyRouter},
}

// scene is the world of one incident.
type scene struct {
	*world
	week   *week
	region *region // nil at the routers
	victim worker
	hold   func() // returns when it is time for the repair
}

// awaitRequest waits until a new request for shop matches at the region's edge.
func (s *scene) awaitRequest(what string, match func(judge.Result) bool) {
	before := len(s.week.all.Results())
	poll.Until(s.t, what, func() error {
		results := s.week.all.Results()[before:].Where(through(s.region)).Where(forApps(shopApps...))
		if !slices.ContainsFunc(results, match) {
			return errors.New(results.Count().String())
		}
		return nil
	})
}

// isRouted reports whether a request went through the proxy that serves the region's routes.
func (s *scene) isRouted(r judge.Result) bool {
	return strings.HasSuffix(r.Route.Proxy, "/"+s.region.kind)
}

// awaitAlarm waits until the status on a host has an alarm, and the words.
func (s *scene) awaitAlarm(h *hosttest.Host, words ...string) {
	s.await(h, "! firebreak status 2>&1", words...)
}

// awaitVictim waits until another node of the region sees the victim in a state.
func (s *scene) awaitVictim(state string) {
	peer := s.region.workers[(slices.Index(s.region.workers, s.victim)+1)%workersPerRegion]
	s.await(peer.Host, `{ firebreak status --json || true; } | tr -d ' \n'`, fmt.Sprintf(`"node":%q,"state":%q`, s.victim.Name, state))
}

// nextRelease returns a good release that no host runs yet.
func nextRelease() release { return release{fmt.Sprint("v", time.Now().Unix()), v1.status} }

func (s *scene) goodDeploy() {
	next := nextRelease()
	s.composeUp(s.victim, next)
	s.hold()
	deploy(s.region, next).play(s.world)
}

func (s *scene) badDeploy() {
	defer deploy(s.region, v1).play(s.world)
	deploy(s.region, broken).play(s.world)
	s.awaitRequest("the new release fails requests", func(r judge.Result) bool { return r.Failed() && r.Machine.App != "" })
	s.hold()
}

// webPort prints the host port of a worker's container of shop-web.
const webPort = "docker port $(docker ps -q -f label=com.docker.compose.service=web) 8080 | sed -n '1s/.*://p'"

// tellWeb asks the workers' containers of shop-web for a path that changes their checks.
func (s *scene) tellWeb(path string, workers ...worker) {
	for _, h := range workers {
		run(s.t, h.Host, "curl -fsS http://"+h.IP+":$("+webPort+")"+path)
	}
}

func (s *scene) failingChecks() {
	defer s.tellWeb("/pass", s.region.workers...)
	s.tellWeb("/fail", s.region.workers...)
	s.awaitRequest("requests spill", judge.Result.LeftRegion)
	s.hold()
}

// startLoop publishes two versions of 60 large machines in turn. It lowers the node's limit, so that a
// small share of a processor reaches it.
const startLoop = `
sed -i -e '1i rewrite_mbit = 4' -e '/^rewrite_mbit/d' /etc/firebreak/region.toml
systemctl restart firebreak-region
for file in a b; do
	for id in job-{1..60}; do
		printf '{"id": "%s", "app": "job", "metadata": {"state": "%s"}}\n' $id $(head -c 11000 /dev/urandom | base64 -w 0)
	done >$file.json
done
systemd-run --unit loop sh -c 'while :; do firebreak machine publish -f /root/a.json; firebreak machine publish -f /root/b.json; done'`

func (s *scene) retryLoop() {
	run(s.t, s.victim.Host, startLoop)
	defer run(s.t, s.victim.Host, "systemctl stop loop; firebreak machine withdraw job-{1..60}; firebreak machine confirm")
	s.awaitAlarm(s.victim.Host, "A client writes too fast")
	s.hold()
}

func (s *scene) claimedRoute() {
	image := s.image(s.victim, "staging", v1)
	id := run(s.t, s.victim.Host, "docker run -d -p 8080 -l firebreak.app=staging -l firebreak.route=shop-web.example.com "+image)
	defer run(s.t, s.victim.Host, "docker rm -f "+id)
	s.awaitAlarm(s.first, "firebreak route accept", "staging")
	s.hold()
}

// whileOff turns workers off, holds the incident, and boots them.
func (s *scene) whileOff(workers []worker, turnOff func()) {
	withNewPorts(workers, event{play: func(w *world) {
		defer powerOn((&region{workers: workers}).workerHosts()...).play(w)
		turnOff()
		s.hold()
	}}).play(s.world)
}

func (s *scene) rebootWorker() {
	s.whileOff([]worker{s.victim}, func() { must(s.t, s.victim.Shutdown(s.t.Context())) })
}

func (s *scene) newAddress() {
	s.whileOff([]worker{s.victim}, func() {
		must(s.t, s.victim.Shutdown(s.t.Context()))
		s.victim.IP = hosttest.NewIP()
	})
}

func (s *scene) cutWorker() {
	s.whileOff([]worker{s.victim}, func() {
		must(s.t, s.victim.Cut())
		s.awaitVictim("dead")
	})
}

func (s *scene) cutRegion() {
	s.whileOff(s.region.workers, func() {
		cut(s.region.workerHosts()...).play(s.world)
		s.awaitRequest("the proxy no longer tries the dead hosts first", func(r judge.Result) bool {
			return s.isRouted(r) && r.LeftRegion() && !r.Failed() && !r.Slow()
		})
	})
}

func (s *scene) cutEdge() {
	must(s.t, s.region.edge.Cut())
	defer s.boot(s.region.edge)
	s.awaitRequest("requests fail", judge.Result.Failed)
	s.hold()
}

// joinFresh boots a host with an empty disk, and lets it join the region.
func (s *scene) joinFresh(h worker, tokenFlags string) {
	s.boot(h.Host)
	s.install(h.Host)
	join := s.paste(s.first, fmt.Sprint("firebreak token create --region ", s.region.name, " ", tokenFlags))
	s.paste(h.Host, join+" --docker")
}

// addWorker lets a fresh host join. Its apps start in another order than in setUpWithRoutes, so they get
// each other's ports.
func (s *scene) addWorker(h worker, tokenFlags string) {
	s.joinFresh(h, tokenFlags)
	s.dockerRunForGood(h, localApp(s.region.name))
	s.composeUp(h, v1)
}

// replaceWorker gives the name and the address of a vanished host to one with an empty disk.
func (s *scene) replaceWorker() {
	must(s.t, s.victim.Cut())
	s.awaitVictim("dead")
	s.hold()
	h := worker{hosttest.New(s.week.t, s.victim.Name), s.region}
	h.IP = s.victim.IP
	s.region.workers[slices.Index(s.region.workers, s.victim)] = h
	s.addWorker(h, "--replace "+h.Name)
}

func (s *scene) shortLivedHost() {
	h := worker{hosttest.New(s.t, "spot"), s.region}
	s.addWorker(h, "--short-lived")
	s.hold()
	must(s.t, h.Shutdown(s.t.Context()))
	s.await(s.first, "firebreak host list --expired | grep -wF "+h.IP, "expired")
}

func (s *scene) lostData() {
	run(s.t, s.victim.Host, "systemctl stop firebreak-region; rm -r /var/lib/firebreak/region")
	defer run(s.t, s.victim.Host, "systemctl start firebreak-region")
	s.awaitVictim("restarting")
	s.hold()
}

func (s *scene) drainRegion() {
	defer s.paste(s.first, "firebreak undrain region/"+string(s.region.name))
	s.paste(s.first, "firebreak drain region/"+string(s.region.name))
	s.awaitRequest("requests leave the region", judge.Result.LeftRegion)
	s.hold()
}
