package session

import (
	"context"
	"fmt"
	"net"
	"os"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/fault"
	"github.com/firebreak-dev/firebreak/internal/dev/load/trace"
	"github.com/firebreak-dev/firebreak/internal/dev/load/visitor"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
)

// curlEdges is the number of edges for which a curl command is printed.
const curlEdges = 2

// exampleApp returns the app that the printed commands ask for.
func (s *session) exampleApp() fleet.App {
	if s.Rate == 0 && len(s.events) > 0 {
		return s.events[0].App
	}
	return "web"
}

// sayReady prints what runs, and commands to try.
func (s *session) sayReady() {
	plan := s.fleet.Plan()
	s.say.say("open the live page in a browser: http://" + plan.Of(devfleet.Router)[0].HTTP)
	s.say.sayf("ready: %s with %s each, %s, %s",
		devfleet.Plural(len(plan.Spec.Regions), "region"), devfleet.Plural(plan.Spec.Workers, "worker"),
		devfleet.Plural(plan.Spec.Globals, "global node"), devfleet.Plural(plan.Spec.Routers, "router"))
	for _, guest := range plan.Guests {
		s.say.sayf("the extra worker %v is empty, so that you can publish your own machines there", guest)
	}
	app := s.exampleApp()
	if s.Routes {
		app = fault.DeployApp
	}
	if s.Rate > 0 || len(s.events) > 0 {
		s.sayList("send a request; the answer names its region and machine:", s.curlLines(app, plan.Spec.Regions[0]))
	}
	hint := ""
	if s.Given["data"] {
		hint = " (with FIREBREAK_DEV=" + s.Data + ")"
	}
	s.sayList("try these in another terminal"+hint+":", s.commandsToTry())
	if len(plan.Spec.Regions) > 1 {
		deploy := fmt.Sprintf("%s dev ctl %s region %s", os.Args[0], fault.BadDeploy, plan.Spec.Regions[0])
		s.sayList("ship a bad deploy to one region, and watch the page:", []string{deploy})
	}
	if s.ExitAfter == 0 && (s.Replay == nil || s.Replay.Until == trace.Never) {
		s.say.say("press Ctrl-C to stop")
	}
}

func (s *session) sayList(heading string, lines []string) {
	s.say.say(heading)
	for _, line := range lines {
		s.say.say("  " + line)
	}
}

func (s *session) commandsToTry() []string {
	const countByApp = `"SELECT app, count(*) FROM fleet_current GROUP BY app"`
	plan := s.fleet.Plan()
	bin := os.Args[0]
	app := string(s.exampleApp())
	lines := []string{bin + " status", bin + " where " + app, bin + " watch " + app}
	if s.Routes {
		lines = append(lines, bin+" explain http://"+fault.DeployRoute+"/")
	}
	lines = append(lines,
		bin+" query --merged "+countByApp,
		"sqlite3 -readonly "+s.fleet.DB(plan.In(plan.Spec.Regions[0])[0])+` "SELECT * FROM fleet_machines LIMIT 3"`,
	)
	if address := plan.Of(devfleet.Router)[0].Postgres; address != "" {
		lines = append(lines, "psql postgres://"+address+"/merged -c "+countByApp)
	}
	return lines
}

// curlLines returns commands that request an app: at the edge of a region, and at that of another.
func (s *session) curlLines(app fleet.App, first fleet.Region) (lines []string) {
	edges := slices.Clone(s.firstEdges())
	if i := slices.IndexFunc(edges, func(e *visitor.Program) bool { return e.Region() == first }); i > 0 {
		edges[0], edges[i] = edges[i], edges[0]
	}
	for _, e := range edges[:min(len(edges), curlEdges)] {
		target := fmt.Sprintf("-H 'Host: %s' http://%s/", app, e.Addr())
		if s.Routes && app == fault.DeployApp {
			_, port, _ := net.SplitHostPort(e.Addr())
			target = fmt.Sprintf("http://%s:%s/", fault.DeployRoute, port)
		}
		lines = append(lines, fmt.Sprintf("at the edge in %s: curl %s", e.Region(), target))
	}
	return lines
}

// awaitRoute waits until the printed URL works at every edge, and `firebreak route list` has a whole answer.
func (s *session) awaitRoute(ctx context.Context) error {
	for _, e := range s.edges {
		for s.Routes && !servesRoute(e) {
			if err := backoff.Wait(ctx, lookEvery); err != nil {
				return fmt.Errorf("wait until %s has the route %s: %w", e.Name(), fault.DeployRoute, err)
			}
		}
	}
	return nil
}

func servesRoute(e *visitor.Program) bool {
	_, found := e.Routes().Match(fault.DeployRoute, "/")
	return found && e.HasAllRoutes() && hasDeployApp(e)
}
