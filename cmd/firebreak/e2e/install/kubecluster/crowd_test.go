//go:build idle

package kubecluster

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/testkit/exectest"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

const (
	crowdSlices = 50
	sliceSize   = 100 // as Kubernetes makes them

	changeTarget = 250 * time.Millisecond
)

// crowdSlice is an EndpointSlice without real pods. No host has a route to its addresses.
type crowdSlice struct {
	number  int
	app     string
	unready bool // holds for its first endpoint
}

func (c crowdSlice) name() string       { return fmt.Sprint(c.app, "-", c.number) }
func (c crowdSlice) ip(i int) string    { return fmt.Sprint("10.245.", c.number, ".", i+1) }
func (c crowdSlice) isReady(i int) bool { return i > 0 || !c.unready }

func (c crowdSlice) json() string {
	var list []string
	for i := range sliceSize {
		list = append(list, fmt.Sprintf(`{"addresses": [%q], "conditions": {"ready": %t}, "nodeName": "node-1",
			"targetRef": {"kind": "Pod", "name": "%s-%d", "uid": "%04d%04d-0000-4000-8000-000000000000"}}`,
			c.ip(i), c.isReady(i), c.name(), i, c.number, i))
	}
	return fmt.Sprintf(`{"metadata": {"name": %q, "labels": {"firebreak.app": %[2]q, "kubernetes.io/service-name": %[2]q,
		"endpointslice.kubernetes.io/managed-by": "endpointslice-controller.k8s.io"}},
		"addressType": "IPv4", "ports": [{"name": "http", "port": 8080}], "endpoints": [%s]}`, c.name(), c.app, strings.Join(list, ","))
}

func readyIn(crowd []crowdSlice) endpoints {
	ready := endpoints{}
	for _, c := range crowd {
		for i := range sliceSize {
			if c.isReady(i) {
				ready.add(c.app, c.ip(i), 8080)
			}
		}
	}
	return ready
}

// withCrowd adds 5,000 endpoints during a test. It freezes Kubernetes' controllers, which would remove them.
func (s *site) withCrowd(prefix string, apps int, test func([]crowdSlice)) {
	s.onNode("kill -STOP $(cat kube-controller-manager.pid)")
	remove := s.undoLater(func() {
		s.send(http.MethodDelete, servicesPath+"?labelSelector=firebreak.app!%3Dweb", "")
		s.send(http.MethodDelete, slicesPath+"?labelSelector=firebreak.app!%3Dweb", "")
		s.onNode("kill -CONT $(cat kube-controller-manager.pid)")
	})
	var crowd []crowdSlice
	for i := range crowdSlices {
		c := crowdSlice{number: i, app: fmt.Sprint(prefix, "-", i%apps)}
		if i < apps {
			s.createService(c.app, "firebreak.app", c.app, 8080)
		}
		s.send(http.MethodPost, slicesPath, "%s", c.json())
		crowd = append(crowd, c)
	}
	const rows = "SELECT count(*) FROM fleet_machines WHERE state != 'ended' AND app != 'web'"
	s.awaitValue("all replicas have all endpoints", rows, crowdSlices*sliceSize*len(replicaPods))
	test(crowd)
	s.underTraffic(func() {
		remove()
		s.rollWeb()
	})
	s.awaitValue("all replicas have withdrawn them", rows, 0)
	for _, edge := range s.edges() {
		harness.Await(s.t, edge.Name+" has dropped them", func() error {
			if strings.Contains(edge.Read("nginx/firebreak.conf"), "server 10.245.") {
				return errors.New("nginx still has some")
			}
			return nil
		})
	}
}

// timeChanges measures from before the request to the API server until an edge has sent the change by xDS.
// The target holds at home. Abroad, a change also waits for the canary.
func (s *site) timeChanges(crowd []crowdSlice) {
	const samples = 20
	apps := slices.Sorted(maps.Keys(readyIn(crowd)))
	followed := []*pools{s.followPools(s.home, apps...), s.followPools(s.abroad, apps...)}
	for _, p := range followed {
		s.awaitPools(p, readyIn(crowd), harness.Patience)
	}
	for _, edge := range s.edges() {
		harness.Await(s.t, edge.Name+" has written all endpoints", func() error {
			if n := strings.Count(edge.Read("nginx/firebreak.conf"), "max_fails=0"); n < crowdSlices*sliceSize {
				return fmt.Errorf("it has %d", n)
			}
			return nil
		})
	}
	s.letPass(35 * time.Second) // the three nodes compact the checkpoints of the new rows, on the same processors
	took := make([][]time.Duration, len(followed))
	for sample := range samples {
		c := &crowd[sample/2]
		c.unready = !c.unready
		want := readyIn(crowd)
		body := c.json()
		s.letPass(time.Second) // both nginx reload on the same processors
		begun := time.Now()
		s.send(http.MethodPut, slicesPath+c.name(), "%s", body)
		for i, p := range followed {
			took[i] = append(took[i], s.awaitPools(p, want, changeWithin).Sub(begun).Round(time.Millisecond))
		}
	}
	for i, p := range followed {
		sorted := slices.Sorted(slices.Values(took[i]))
		s.t.Logf("%s: median %v, maximum %v, of %v", p.edge, sorted[samples/2], sorted[samples-1], took[i])
	}
	if slowest := slices.Max(took[0]); slowest > changeTarget {
		s.t.Errorf("a change took %v to %s, want at most %v (is the machine idle?)", slowest, s.home.Name, changeTarget)
	}
}

// checkRest checks that no replica writes, until one has listed everything again, and all daemons have
// compared their machines with their nodes' rows.
func (s *site) checkRest() {
	const comparedEvery = 30 * time.Second
	lists := func() float64 {
		return s.sumOf(s.kubectl("get", "--raw", "/metrics"), `apiserver_request_total\{.*"endpointslices",scope="namespace".*"LIST".*\}`)
	}
	s.awaitSettled()
	s.letPass(2 * time.Second) // a replica that was faster may still take over
	begun := time.Now()
	before := s.writes()
	listed := lists()
	s.letPass(comparedEvery)
	exectest.Poll{Within: 5 * time.Minute, Every: 5 * time.Second}.Until(s.t, "a replica lists again", func() error {
		if lists() == listed {
			return errors.New("the API server has counted no list")
		}
		return nil
	})
	s.letPass(3 * time.Second)
	if after := s.writes(); !maps.Equal(before, after) {
		s.t.Errorf("writes rose at rest from %v to %v", before, after)
	}
	s.t.Logf("the replicas rested for %v", time.Since(begun).Round(time.Second))
}

// writes counts the writes of each daemon and node, except the probe row that every node writes each minute.
func (s *site) writes() map[string]float64 {
	counts := map[string]float64{}
	for _, pod := range replicaPods {
		node := s.metrics(pod, nodeMetrics)
		counts[pod+" node"] = s.sumOf(node, `firebreak_store_local_writes_total\{.*"committed".*\}`) - s.sumOf(node, "firebreak_region_probes_total")
		counts[pod+" worker"] = s.sumOf(s.metrics(pod, workerMetrics), "firebreak_worker_writes_total")
	}
	return counts
}
