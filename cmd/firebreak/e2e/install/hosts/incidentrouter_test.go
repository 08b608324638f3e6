//go:build integration

package hosts

import (
	"time"

	"github.com/firebreak-dev/firebreak/internal/testkit/external/hosttest"
)

// loseRouter first moves the edges to the router that they are to lose.
func (s *scene) loseRouter(lost, other *hosttest.Host) {
	const clients = "ss -Hnt state established sport 7601"
	run(s.t, other, "systemctl stop firebreak-router")
	s.await(lost, clients, s.week.spared.edge.IP)
	run(s.t, other, "systemctl start firebreak-router")
	must(s.t, lost.Cut())
	defer s.boot(lost)
	s.await(other, clients, s.week.spared.edge.IP)
	s.hold()
}

func (s *scene) loseAllRouters() {
	cut(s.first, s.second).play(s.world)
	defer s.boot(s.first, s.second)
	s.awaitNoRouter(s.week.spared)
	s.hold()
}

// awaitNoRouter waits until a region's edge has noticed that no router answers.
func (s *scene) awaitNoRouter(r *region) {
	s.await(r.edge, "curl -fsS http://127.0.0.1:7702/metrics | grep '^firebreak_catalog_direct.* 1$'")
}

// onRouters runs a script on the hosts of the routers and the global nodes.
func (s *scene) onRouters(script string) {
	run(s.t, s.first, script)
	run(s.t, s.second, script)
}

// hangRouters leaves their connections open, so it takes the edges longer to notice.
func (s *scene) hangRouters() {
	defer s.onRouters("systemctl kill --signal CONT firebreak-router")
	s.onRouters("systemctl kill --signal STOP firebreak-router")
	s.awaitNoRouter(s.week.spared)
	s.hold()
}

func (s *scene) crashRouters() {
	defer s.keepKilling("firebreak-router", 7*time.Second, s.first, s.second)()
	s.hold()
}

func (s *scene) hangGlobals() {
	defer s.onRouters("systemctl kill --signal CONT firebreak-global")
	s.onRouters("systemctl kill --signal STOP firebreak-global")
	s.awaitAlarm(s.first, "No global node answers")
	s.hold()
}
