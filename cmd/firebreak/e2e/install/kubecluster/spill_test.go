//go:build idle

package kubecluster

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

func TestPodsThatStopBeingReadyCauseASpill(t *testing.T) {
	const pods = 5
	s := followGuide(newWorld(t))
	ams := s.addRegion("ams")
	s.addMachine(ams, "web", 8080)
	s.scaleWeb(pods)
	// A replica counts only the pods that it has seen ready.
	s.awaitValue("each replica has each pod", "SELECT count(*) FROM fleet_machines WHERE state = 'started'", pods*len(replicaPods))
	ips := slices.Collect(maps.Values(s.podIPs(appNamespace, "app=web")))
	elsewhere := ams.IP + ":8080"

	s.judgeRoutes([]judge.Route{s.abroad.route(proxyAddress, "web")}, func() {
		s.awaitSpill("all pods are ready", 0)

		s.tellPods("/fail", ips[:2])
		s.awaitHomePool(ips[2:])
		s.awaitSpill("three of five pods are ready", 0)

		s.tellPods("/fail", ips[2:4])
		s.awaitHomePool(ips[4:], elsewhere)
		s.awaitSpill("one of five pods is ready", 60)

		s.kubectl("-n", appNamespace, "annotate", "service", "web", "firebreak.last_resort=false")
		s.awaitHomePool(ips[4:])
		s.awaitSpill("the Service says that unready pods are normal", 0)
		s.kubectl("-n", appNamespace, "annotate", "service", "web", "firebreak.last_resort-")
		s.awaitSpill("it no longer says so", 60)

		s.tellPods("/fail", ips[4:])
		s.awaitHomePool(nil, elsewhere)
		s.awaitSpill("no pod is ready", 100)

		s.tellPods("/pass", ips)
		s.awaitHomePool(ips)
		s.awaitSpill("all pods are ready again", 0)
	})
}

// tellPods makes the readiness probes of pods fail or pass. The pods answer users either way.
func (s *site) tellPods(path string, ips []string) {
	for _, ip := range ips {
		_, err := s.global.get("http://" + ip + ":8080" + path)
		harness.Check(s.t, err)
	}
}

// awaitHomePool waits until the proxy of fra has exactly these pods and other addresses, backups included.
func (s *site) awaitHomePool(podIPs []string, others ...string) {
	s.t.Helper()
	want := slices.Clone(others)
	for _, ip := range podIPs {
		want = append(want, ip+":8080")
	}
	slices.Sort(want)
	harness.Await(s.t, fmt.Sprint("the proxy of fra has ", want), func() error {
		return endpoints{"web": s.home.upstream("web", anyServer)}.check(endpoints{"web": want})
	})
}

// awaitSpill waits until the proxy of fra sends a percentage of its requests to another region. No request may fail.
func (s *site) awaitSpill(when string, percent int) {
	s.t.Helper()
	tolerance := 0
	if percent%100 != 0 {
		tolerance = 4 // each process of nginx has its own round robin
	}
	route := s.home.route(proxyAddress, "web")
	harness.AwaitCommands(s.t, fmt.Sprintf("%s, and %d %% of the requests leave fra", when, percent), func() error {
		left := 0
		for range 100 {
			result := route.Try(s.t.Context())
			harness.Check(s.t, result.Check())
			if result.LeftRegion() {
				left++
			}
		}
		if left < percent-tolerance || left > percent+tolerance {
			return fmt.Errorf("%d of 100 have left", left)
		}
		return nil
	})
}
