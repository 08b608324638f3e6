//go:build integration

package issuing

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/client"
	names "github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// printed waits for an alarm of a process whose remedy has a command, and returns that command's arguments.
func (f *fleet) printed(p process, command string, causes ...alarm.Cause) (args []string) {
	f.t.Helper()
	f.shows("an alarm of "+p.Name+" names "+command, func(got *routerv1.FleetResponse) bool {
		for _, t := range got.GetTroubles() {
			if !slices.Contains(causes, alarm.Cause(t.GetCause())) || !strings.Contains(t.GetTitle(), p.Name) {
				continue
			}
			for _, step := range t.GetSteps() {
				if strings.Contains(strings.Join(step.GetCommand(), " "), " "+command) {
					args = step.GetCommand()[1:]
				}
			}
		}
		return args != nil
	})
	return args
}

// awaitDownAt waits until a region node sees a peer as down.
func (f *fleet) awaitDownAt(observer, peer process) {
	f.t.Helper()
	at := f.client(f.operator, client.Settings{Node: observer.IP + ":7401"})
	harness.AwaitCommands(f.t, observer.Name+" sees "+peer.Name+" as down", func() error {
		s, err := f.regionStatus(at)
		for _, m := range s.GetMembers() {
			if state := m.GetState(); m.GetNode() == peer.Name && (state == alarm.Alive || state == "suspected") {
				return errors.New("it is " + state)
			}
		}
		return err
	})
}

func TestCommandsForHostsThatAreGoneOrRevokedWorkAsPrinted(t *testing.T) {
	f := newFleet(t)
	nodes, routers := f.Operator.Token(t, "--region", "iad"), f.Operator.Token(t, "--role", "router", "--uses", "2")
	var all []process
	add := func(token, role, name string) process {
		all = append(all, f.container(token, role, name))
		f.logs("joined and ready", all...)
		return all[len(all)-1]
	}
	stays := add(nodes, "region", "stays")
	stopped, killed, stolen := add(nodes, "region", "stopped"), add(nodes, "region", "killed"),
		add(nodes, "region", "stolen")
	paused, edge := add(routers, "router", "paused"), add(f.Operator.Token(t, "--role", "edge"), "edge", "gone")
	f.settled(2 + len(all))

	left := 2 + len(all)
	follow := func(p process, command string, causes ...alarm.Cause) {
		f.Operator.Run(t, f.printed(p, command, causes...)...)
		left--
		f.settled(left)
	}
	edge.signal(t, syscall.SIGTERM)
	follow(edge, "leave", alarm.EdgeGone, alarm.ProxyGone)
	stopped.signal(t, syscall.SIGTERM)
	follow(stopped, "leave", alarm.NodeStopped)
	killed.KillAll()
	follow(killed, "leave", alarm.NodeDown)
	paused.signal(t, syscall.SIGSTOP)
	follow(paused, "leave", alarm.NodeQuiet)

	// Without a global node, the commands that need none take a revoked process out.
	router := add(routers, "router", "taken")
	f.settled(left + 1) // only a process in the roster gets an alarm
	f.Operator.Run(t, "revoke", "stolen")
	f.Operator.Run(t, "revoke", "taken")
	f.printed(stolen, "leave", alarm.NodeRevoked)
	f.printed(router, "leave", alarm.NodeRevoked)
	f.awaitDownAt(stays, stolen) // a node evicts no peer that it still hears
	f.first.Kill("global")
	f.Operator.Run(t, f.printed(stolen, "--no-revoke", alarm.NodeRevoked)...)
	f.Operator.Run(t, f.printed(router, "--no-revoke", alarm.NodeRevoked)...)
	f.first.Start(t, "global")
	f.settled(left - 1)
}

func TestARevokedHostJoinsAgainAsStatusSays(t *testing.T) {
	f := newFleet(t)
	token := f.Operator.Token(t, "--region", "iad")
	var all []process
	for _, name := range []string{"stays", "running", "stopped"} {
		all = append(all, f.container(token, "region", name))
		f.logs("joined and ready", all...)
	}
	f.settled(2 + len(all))
	running, stopped := all[1], all[2]
	stopped.Stop("region")
	f.Operator.Run(t, "revoke", "running")
	f.Operator.Run(t, "revoke", "stopped")
	create := f.printed(stopped, "token create", alarm.NodeLockedOut)
	stopped.Start(t, "region")

	for _, p := range []process{running, stopped} {
		want := regexp.MustCompile(`^Certificate re(vok|fus)ed: iad/` + p.Name + `\. (?s:.*)firebreak ` + strings.Join(create, " ") + `\n(?s:.*)also: `)
		harness.AwaitCommands(t, p.Name+" blames its own certificate", func() error {
			r := p.Try(t, "status", "--socket", p.Socket())
			if !want.MatchString(r.Out) || strings.Contains(r.Out, "firebreak leave") {
				return errors.New(r.String())
			}
			t.Log(r.Out)
			return nil
		})
	}
	for _, p := range []process{running, stopped} {
		p.Stop("region")
		line := f.Operator.Run(t, create...).Out
		p.Run(t, append(strings.Fields(line)[1:], "--dir", p.Dir)...)
		p.Start(t, "region")
	}
	f.settled(2 + len(all))
}

func TestAHostThatWasOffForTooLongJoinsAgainAsStatusSays(t *testing.T) {
	f := newFleet(t, "--ttl", "1m")
	p := f.container(f.Operator.Token(t, "--region", "iad"), "region", "sleeper")
	f.logs("joined and ready", p)
	f.publish(p, "m-1", "web", "192.0.2.1")
	f.settled(3) // only a process in the roster gets an alarm
	p.Stop("region")
	own, err := identity.Load(p.Files("region"))
	harness.Check(t, err)
	harness.Await(t, "the certificate has expired", func() error {
		if end := own.NotAfter().Add(time.Second); time.Now().Before(end) {
			return fmt.Errorf("it is valid until %v", end)
		}
		return nil
	})
	p.Start(t, "region")

	line := f.Operator.Run(t, f.printed(p, "token create", alarm.CertificateExpired)...).Out
	p.Run(t, append(strings.Fields(line)[1:], "--dir", p.Dir)...)
	p.Start(t, "region")
	f.Operator.Observe(t, "", "where", "web")

	// If it is the authority that expires, the alarm points to this help.
	for _, row := range alarm.Table() {
		for _, step := range row.Steps {
			if slices.Equal(step.Command, []string{"firebreak", "authority", "--help"}) && !strings.Contains(f.Operator.Run(t, step.Command[1:]...).Out, "remove") {
				t.Errorf("%v does not say how to replace it", step.Command)
			}
		}
	}
}

var tokenCommand = regexp.MustCompile(`firebreak (token create[a-z0-9 -]*)`)

func TestAnEdgeThatFollowsARefusalKeepsItsHomeAndRights(t *testing.T) {
	f := newFleet(t)
	edges := []string{"--role", "edge", "--region", "iad", "--read-tables"}
	permanent, shortLived := f.Operator.Token(t, edges...), f.Operator.Token(t, append(edges, "--short-lived")...)
	// follow joins with a token that is refused, and then with one from the nth command of the refusal.
	follow := func(h *harness.Host, token string, nth int) {
		t.Helper()
		refusal := h.Try(t, append([]string{"join", token}, h.Flags()...)...)
		commands := tokenCommand.FindAllStringSubmatch(refusal.Err, -1)
		if refusal.Code == 0 || len(commands) <= nth {
			t.Fatalf("want a refusal with %d commands: %v", nth+1, refusal)
		}
		h.Prepare(t, f.Operator.Token(t, strings.Fields(commands[nth][1])[2:]...))
		own, err := identity.Load(h.Files("edge"))
		harness.Check(t, err)
		if own.Home().Region != "iad" || !own.ReadsTables() {
			t.Errorf("after %q: the home is %+v, and the right to read tables %v", commands[nth][0], own.Home(), own.ReadsTables())
		}
	}
	namesake := func(dir string) *harness.Host {
		h := f.AddHost(dir)
		h.Name = "e1"
		return h
	}
	f.AddHost("e1").Prepare(t, permanent)
	follow(namesake("autoscaled"), permanent, 0)
	replacement := namesake("replacement")
	follow(replacement, permanent, 1)

	harness.Check(t, os.Remove(replacement.Files("edge").Cert))
	follow(replacement, shortLived, 0)
	follow(f.AddHost(names.ShortLivedName("e2", "key")), permanent, 0)
}
