//go:build integration

package hosts

import (
	"fmt"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// awaitAnswer waits until an app answers for a host name at the proxy that serves a region's routes.
func (s *scene) awaitAnswer(r *region, host string, app fleet.App) {
	poll.Until(s.t, fmt.Sprint(app, " serves ", host, " in ", r.name), func() error {
		m, _, err := judge.Request{Host: host}.Do(s.t.Context(), r.edge.IP+":80", app)
		if m.App != app {
			return fmt.Errorf("the answer is from %q, with the error %v", m.App, err)
		}
		return nil
	})
}

// claimForeignRoute claims the route of the previous region's local app. The claim wins in its own
// region, whose traffic does not ask for that app. It must lose in the next region, whose traffic does.
func (s *scene) claimForeignRoute() {
	i := slices.Index(weekRegions, s.region.name)
	route := string(localApp(weekRegions[(i+len(weekRegions)-1)%len(weekRegions)])) + ".example.com"
	id := run(s.t, s.victim.Host, "docker run -d -p 8080 -l firebreak.app=typo -l firebreak.route="+route+" "+s.image(s.victim, "typo", v1))
	defer func() {
		run(s.t, s.victim.Host, "docker rm -f "+id)
		remedy := "firebreak route remove " + route
		s.awaitAlarm(s.first, remedy)
		s.paste(s.first, remedy+" --home "+string(s.region.name))
	}()
	s.awaitAnswer(s.region, route, "typo")
	s.hold()
}

// publishPreviews gives 60 machines a route each. They all have the port of the container $id.
const publishPreviews = `
for n in {1..60}; do
	firebreak machine publish pr-$n --app preview --route pr-$n.example.com \
		--address $ip --port http=$(docker port $id 8080 | sed -n '1s/.*://p')/tcp
done`

// previews makes the proxies of all regions reload.
func (s *scene) previews() {
	id := run(s.t, s.victim.Host, "docker run -d -p 8080 -l firebreak.enable=false "+s.image(s.victim, "preview", v1))
	defer run(s.t, s.victim.Host, "firebreak machine withdraw pr-{1..60}; firebreak machine confirm; docker rm -f "+id)
	run(s.t, s.victim.Host, fmt.Sprintf("id=%s ip=%s", id, s.victim.IP)+publishPreviews)
	s.awaitAnswer(s.week.spared, "pr-60.example.com", "preview")
	s.hold()
}

// closePath lets no edge of another region connect to the ports of the region's containers.
func (s *scene) closePath() {
	var edges []string
	for _, name := range weekRegions {
		if name != s.region.name {
			edges = append(edges, s.week.region(name).edge.IP)
		}
	}
	defer s.drop(s.region.workerHosts(), "PREROUTING -s "+strings.Join(edges, ",")+" -p tcp --syn --dport 32768:60999")()
	s.await(s.first, "firebreak status 2>&1 || true", "cannot reach region "+string(s.region.name))
	s.hold()
}
