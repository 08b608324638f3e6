//go:build idle

package kubecluster

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

// These match the servers of an upstream of nginx.
var (
	anyServer     = regexp.MustCompile(`server ([0-9.:]+)`)
	primaryServer = regexp.MustCompile(`server ([0-9.:]+)(;| weight)`)
)

// upstream returns the sorted addresses that the nginx of an edge has for an app.
func (h *host) upstream(app fleet.App, server *regexp.Regexp) (addresses []string) {
	_, text, _ := strings.Cut(h.Read("nginx/firebreak.conf"), "upstream app_"+string(app)+" {")
	text, _, _ = strings.Cut(text, "}")
	for _, match := range server.FindAllStringSubmatch(text, -1) {
		addresses = append(addresses, match[1])
	}
	slices.Sort(addresses)
	return slices.Compact(addresses)
}

// strictRoute asks every address in the file of nginx, backups included, once and without a retry. So
// it fails for a stale endpoint that nginx would hide by trying the next.
func (h *host) strictRoute(app fleet.App) judge.Route {
	route := h.route(proxyAddress, app)
	route.Proxy = "each endpoint of " + h.Name
	route.Send = func(ctx context.Context, app fleet.App) (m judge.Machine, err error) {
		err = errors.New("there is none")
		for _, address := range h.upstream(app, anyServer) {
			if m, _, err = (judge.Request{Client: h.client}).Do(ctx, address, app); err != nil || m.App != app {
				break
			}
		}
		return m, err
	}
	return route
}

// underTraffic plays events while users ask both edges for web. It ends once all replicas are current,
// and both edges have exactly the ready pods. No request may fail or reach another app.
func (s *site) underTraffic(play func()) {
	s.t.Helper()
	s.awaitSettled()
	var routes []judge.Route
	for _, edge := range s.edges() {
		routes = append(routes, edge.route(proxyAddress, "web"), edge.strictRoute("web"))
	}
	s.judgeRoutes(routes, func() {
		play()
		s.awaitSettled()
	})
}

// judgeRoutes sends requests during play, and for two more seconds.
func (s *site) judgeRoutes(routes []judge.Route, play func()) {
	s.t.Helper()
	var log judge.Log
	stop := judge.Start(log.Record, routes...)
	defer func() { // the verdict also helps if play has ended the test
		stop()
		for _, route := range routes {
			results := log.Results().Where(func(r judge.Result) bool { return r.Route.Proxy == route.Proxy })
			s.t.Logf("%s: %v", route.Proxy, results.Count())
			if err := results.Check(); err != nil {
				s.t.Error(err)
			}
		}
	}()
	play()
	s.letPass(2 * time.Second)
}

// letPass gives a fault time to show.
func (s *site) letPass(d time.Duration) { harness.Check(s.t, backoff.Wait(s.t.Context(), d)) }

func (s *site) awaitSettled() {
	s.t.Helper()
	s.awaitCurrent(len(replicaPods))
	s.awaitUpstreams()
}

// awaitUpstreams waits until both proxies have exactly the ready pods of web, and none as a backup.
func (s *site) awaitUpstreams() {
	s.t.Helper()
	harness.Await(s.t, "the proxies have the ready pods", func() error {
		want := s.readyEndpoints("firebreak.app", "web")["web"]
		for _, edge := range s.edges() {
			for _, server := range []*regexp.Regexp{anyServer, primaryServer} {
				if got := edge.upstream("web", server); !slices.Equal(got, want) {
					return fmt.Errorf("%s has %q, want %q", edge.Name, got, want)
				}
			}
		}
		return nil
	})
}

// rollWeb replaces all pods of web. It returns once the old ones are gone, also from the proxies.
func (s *site) rollWeb() {
	s.t.Logf("at %s: a rolling update", time.Now().Format("15:04:05.000"))
	s.kubectl("-n", appNamespace, "rollout", "restart", "deployment/web")
	s.awaitWebPods(webPods)
	s.awaitUpstreams()
}

// awaitWebPods waits until web has n ready pods, and no terminating ones.
func (s *site) awaitWebPods(n int) {
	s.awaitRollout(appNamespace, "deployment/web")
	harness.AwaitCommands(s.t, "the old pods are gone", func() error {
		if pods := s.podIPs(appNamespace, "app=web"); len(pods) != n {
			return fmt.Errorf("web has %v", pods)
		}
		return nil
	})
}
