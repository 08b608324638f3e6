//go:build integration

package hosts

import (
	"fmt"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/testkit/external/hosttest"
)

func (s *scene) judgedDeploy() {
	next := nextRelease()
	s.compose(s.victim, next, "firebreak deploy web")
	s.hold()
	run(s.t, s.victim.Host, "TAG="+next.tag+" firebreak deploy api")
}

// keepKilling kills a unit's process on hosts again and again, and systemd restarts it. It returns after
// the first restart. The function that it returns ends the killing.
func (s *scene) keepKilling(unit string, every time.Duration, hosts ...*hosttest.Host) (stop func()) {
	restarts := "systemctl show --value -p NRestarts " + unit
	for _, h := range hosts {
		before := run(s.t, h, restarts)
		run(s.t, h, fmt.Sprintf("systemd-run --unit killer sh -c 'while :; do systemctl kill --signal KILL %s; sleep %v; done'", unit, every.Seconds()))
		s.await(h, "test $("+restarts+") -gt "+before)
	}
	return func() {
		for _, h := range hosts {
			run(s.t, h, "systemctl stop killer")
		}
	}
}

// killEdge kills the only canary of the region. Its old containers may end before the proxy has heard of it.
func (s *scene) killEdge() {
	defer s.keepKilling("firebreak-edge", 7*time.Second, s.region.edge)()
	deploy(s.region, nextRelease()).play(s.world)
	s.hold()
}

// hangProxy deploys both apps and restarts Docker, which could swap their ports if they were not fresh. The
// requests that queue meanwhile go to the old ports.
func (s *scene) hangProxy() {
	defer run(s.t, s.region.edge, "systemctl kill --signal CONT "+s.region.kind)
	run(s.t, s.region.edge, "systemctl kill --signal STOP "+s.region.kind)
	s.compose(s.victim, nextRelease(), "docker compose up -d")
	withNewPorts([]worker{s.victim}, command(s.victim.Host, "systemctl restart docker")).play(s.world)
	s.await(s.victim.Host, "curl --max-time 2 http://"+s.region.edge.IP+"/ 2>&1 || true", "timed out")
	s.hold()
}

// cutOffRegion drops all packets between the region and the hosts of the routers and the global nodes.
func (s *scene) cutOffRegion() {
	hosts := append(s.region.workerHosts(), s.region.edge)
	others := s.first.IP + "," + s.second.IP
	defer s.drop(hosts, "PREROUTING -s "+others, "OUTPUT -d "+others)()
	next := nextRelease()
	s.composeUp(s.victim, next) // before the edge has missed its router
	s.awaitNoRouter(s.region)
	s.hold()
	deploy(s.region, next).play(s.world)
}

// drop makes hosts drop the packets that match any of the rules, each of which begins with a chain. The
// function that it returns deletes the rules. They are in the table that comes before Docker's.
func (s *scene) drop(hosts []*hosttest.Host, rules ...string) (undo func()) {
	apply := func(verb string) {
		for _, h := range hosts {
			for _, rule := range rules {
				run(s.t, h, "iptables --wait --table raw "+verb+" "+rule+" -j DROP")
			}
		}
	}
	apply("--insert")
	return func() { apply("--delete") }
}

// badRename accepts a new app for a route of shop in the whole fleet, and deploys it in one region. Its
// container names the old app in its answers, so the judge counts them as failures.
func (s *scene) badRename() {
	const route = "shop-api.example.com"
	defer s.paste(s.first, "firebreak route remove "+route)
	s.paste(s.first, "firebreak route accept "+route+" shop-next")
	id := run(s.t, s.victim.Host, "docker run -d -p 8080 -l firebreak.app=shop-next "+s.image(s.victim, "shop-api", broken))
	defer func() {
		s.paste(s.first, "firebreak route accept "+route+" shop-api")
		run(s.t, s.victim.Host, "docker rm -f "+id)
		s.awaitRequest("the old app has its route back", func(r judge.Result) bool {
			return s.isRouted(r) && r.Route.App == "shop-api" && !r.Failed()
		})
	}()
	s.awaitRequest("the new app fails requests", func(r judge.Result) bool { return r.Failed() && r.Machine.App != "" })
	s.hold()
}
