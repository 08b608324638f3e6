//go:build idle

package kubecluster

import (
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"strconv"
	"sync"
	"syscall"

	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

var replicaPods = []string{"firebreak-region-0", "firebreak-region-1", "firebreak-region-2"}

// The ports of a replica's metrics.
const (
	nodeMetrics   = 7404
	workerMetrics = 7804
)

func (s *site) replicaIP(pod string) string {
	return s.podIPs("firebreak", "statefulset.kubernetes.io/pod-name="+pod)[pod]
}

// decode repeats an observation of the operator until it succeeds, and decodes its JSON.
func (s *site) decode(result any, args ...string) {
	s.t.Helper()
	harness.Check(s.t, json.Unmarshal([]byte(s.global.Observe(s.t, "", append(args, "--json")...)), result))
}

// value returns the single value that a query has in fra, or else what went wrong.
func (s *site) value(sql string) string {
	result := s.global.Try(s.t, "query", "--region", "fra", "--json", sql)
	var answer struct{ Rows [][]any }
	if json.Unmarshal([]byte(result.Out), &answer) != nil || len(answer.Rows) != 1 {
		return result.String()
	}
	return fmt.Sprint(answer.Rows[0][0])
}

func (s *site) awaitValue(what, sql string, want any) {
	s.t.Helper()
	harness.AwaitCommands(s.t, what, func() error {
		if got := s.value(sql); got != fmt.Sprint(want) {
			return fmt.Errorf("%s: got %s, want %v", sql, got, want)
		}
		return nil
	})
}

const shownQuery = "SELECT DISTINCT worker FROM fleet_current"

// shown returns the replica whose rows readers get.
func (s *site) shown() string { return s.value(shownQuery) }

// awaitCurrent waits until n replicas are current, and have the same machines of web as the shown one.
func (s *site) awaitCurrent(n int) {
	s.t.Helper()
	s.awaitValue(fmt.Sprint(n, " replicas are current"), `SELECT count(*) FROM fleet_workers w
		WHERE capacity LIKE '%"current":true%' AND NOT EXISTS (
			SELECT addresses FROM fleet_machines WHERE worker = w.worker AND app = 'web' AND state = 'started'
			EXCEPT SELECT addresses FROM fleet_current WHERE app = 'web')`, n)
}

func (s *site) signal(signal syscall.Signal, pod string, containers ...string) {
	for _, container := range containers {
		harness.Check(s.t, s.cluster.Signal(context.Background(), "firebreak", pod, container, signal))
	}
}

// undoLater returns a function that calls undo once. The end of the test calls it too.
func (s *site) undoLater(undo func()) func() {
	once := sync.OnceFunc(undo)
	s.t.Cleanup(once)
	return once
}

// freeze stops containers of a replica. The result sends them the signal end.
func (s *site) freeze(end syscall.Signal, pod string, containers ...string) func() {
	s.t.Logf("freezing %s of %s", containers, pod)
	s.signal(syscall.SIGSTOP, pod, containers...)
	return s.undoLater(func() { s.signal(end, pod, containers...) })
}

// dropAPIPackets silently cuts a replica off from the API server.
func (s *site) dropAPIPackets(pod string) (restore func()) {
	rule := "INPUT --source " + s.replicaIP(pod) + " --protocol tcp --dport 6443 --jump DROP"
	s.onNode("iptables --wait --insert " + rule)
	return s.undoLater(func() { s.onNode("iptables --wait --delete " + rule) })
}

// makeShown freezes the other workers until a replica has taken over.
func (s *site) makeShown(pod string) {
	for _, other := range replicaPods {
		if other != pod {
			defer s.freeze(syscall.SIGCONT, other, "worker")()
		}
	}
	s.awaitCurrent(1)
	s.awaitValue(pod+" is shown", shownQuery, pod)
}

// sumOf adds up the series of some metrics whose names and labels match a pattern.
func (s *site) sumOf(metrics, pattern string) (sum float64) {
	s.t.Helper()
	matches := regexp.MustCompile(`(?m)^`+pattern+`(?:\{.*\})? (\S+)$`).FindAllStringSubmatch(metrics, -1)
	if matches == nil {
		s.t.Fatal("no metric matches", pattern)
	}
	for _, match := range matches {
		value, err := strconv.ParseFloat(match[1], 64)
		harness.Check(s.t, err)
		sum += value
	}
	return sum
}

func (s *site) metrics(pod string, port int) string {
	text, err := s.global.get(fmt.Sprint("http://", s.replicaIP(pod), ":", port, "/metrics"))
	harness.Check(s.t, err)
	return text
}

// routersGateway returns the replica that the router watches. The edge of fra watches one too, so it
// is down meanwhile.
func (s *site) routersGateway() string {
	s.home.Kill("edge")
	var watched []string
	harness.AwaitCommands(s.t, "only the router watches a replica", func() error {
		watched = nil
		for _, pod := range replicaPods {
			if s.sumOf(s.metrics(pod, nodeMetrics), "firebreak_watch_sessions") > 0 {
				watched = append(watched, pod)
			}
		}
		if len(watched) != 1 {
			return fmt.Errorf("%q are watched", watched)
		}
		return nil
	})
	s.home.Start(s.t, "edge")
	s.home.AwaitReady(s.t, "edge")
	return watched[0]
}
