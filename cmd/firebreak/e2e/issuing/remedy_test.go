//go:build integration

package issuing

import (
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// printed waits for an alarm of a process whose remedy has a command, and returns that command's arguments.
func (f *fleet) printed(p *process, command string, causes ...alarm.Cause) (args []string) {
	f.t.Helper()
	f.shows("an alarm of "+p.name+" names "+command, func(got *routerv1.FleetResponse) bool {
		for _, t := range got.GetTroubles() {
			if !slices.Contains(causes, alarm.Cause(t.GetCause())) || !strings.Contains(t.GetTitle(), p.name) {
				continue
			}
			for _, step := range t.GetSteps() {
				if strings.HasPrefix(strings.Join(step.GetCommand(), " "), "firebreak "+command) {
					args = step.GetCommand()[1:]
				}
			}
		}
		return args != nil
	})
	return args
}

func TestCommandsForHostsThatAreGoneOrRevokedWorkAsPrinted(t *testing.T) {
	f := newFleet(t)
	nodes, routers := f.token("--region", "iad"), f.token("--role", "router", "--uses", "2")
	var all []*process
	add := func(token, role, name string) *process {
		all = append(all, f.join(token, role, name))
		f.logs("joined and ready", all...)
		return all[len(all)-1]
	}
	add(nodes, "region", "stays")
	stopped, killed, stolen := add(nodes, "region", "stopped"), add(nodes, "region", "killed"),
		add(nodes, "region", "stolen")
	paused, edge := add(routers, "router", "paused"), add(f.token("--role", "edge"), "edge", "gone")
	f.settled(2 + len(all))

	left := 2 + len(all)
	follow := func(p *process, command string, causes ...alarm.Cause) {
		f.must(f.printed(p, command, causes...)...)
		left--
		f.settled(left)
	}
	f.check(edge.Signal(syscall.SIGTERM))
	follow(edge, "leave", alarm.EdgeGone, alarm.ProxyGone)
	f.check(stopped.Signal(syscall.SIGTERM))
	follow(stopped, "leave", alarm.NodeStopped)
	killed.Kill()
	follow(killed, "leave", alarm.NodeDown)
	f.check(paused.Signal(syscall.SIGSTOP))
	follow(paused, "leave", alarm.NodeQuiet)

	// Without a global node, the commands that need none take a revoked process out.
	router := add(routers, "router", "taken")
	f.settled(left + 1) // only a process in the roster gets an alarm
	f.must("revoke", "stolen")
	f.must("revoke", "taken")
	f.printed(stolen, "leave", alarm.NodeRevoked)
	f.printed(router, "leave", alarm.NodeRevoked)
	f.global.Kill()
	f.must(f.printed(stolen, "worker evict", alarm.NodeRevoked)...)
	f.must(f.printed(router, "router forget", alarm.NodeRevoked)...)
	f.start(f.global, f.program)
	f.settled(left - 1)
}

func TestAHostThatWasOffForTooLongJoinsAgainAsStatusSays(t *testing.T) {
	f := newFleet(t, "--ttl", "1m")
	p := f.join(f.token("--region", "iad"), "region", "sleeper")
	f.logs("joined and ready", p)
	f.publish(p, "m-1", "web", "192.0.2.1")
	f.settled(3) // only a process in the roster gets an alarm
	f.check(p.Signal(syscall.SIGTERM))
	p.Wait(poll.Within)
	own, err := identity.Load(p.files())
	f.check(err)
	select {
	case <-time.After(time.Until(own.NotAfter()) + time.Second):
	case <-t.Context().Done():
	}
	f.start(p, f.program)

	line := f.must(f.printed(p, "token create", alarm.CertificateExpired)...)
	f.must(append(strings.Fields(line)[1:], "--dir", p.dir)...)
	f.restart(p, f.program)
	f.must("where", "web")

	// If it is the authority that expires, the alarm points to this help.
	for _, row := range alarm.Table() {
		for _, step := range row.Steps {
			if slices.Equal(step.Command, []string{"firebreak", "authority", "--help"}) && !strings.Contains(f.must(step.Command[1:]...), "remove") {
				t.Errorf("%v does not say how to replace it", step.Command)
			}
		}
	}
}
