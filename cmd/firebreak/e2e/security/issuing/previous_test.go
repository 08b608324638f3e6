//go:build integration

package issuing

import (
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	"github.com/firebreak-dev/firebreak/internal/testkit/need"
)

func TestAFleetOfThePreviousReleaseIsUpgradedAndGoesBack(t *testing.T) {
	changeReleaseAndReturn(newFleetOf(t, need.Previous(t, "firebreak")), harness.Build(t, "cmd/firebreak"))
}

func TestJoinedHostsGoBackToThePreviousReleaseAndForwardAgain(t *testing.T) {
	changeReleaseAndReturn(newFleet(t), need.Previous(t, "firebreak"))
}

// changeReleaseAndReturn moves a fleet to another release and back, and edits no file. Each release
// must read the other's configuration, certificates, issuing key, tokens and departures.
func changeReleaseAndReturn(f *fleet, other string) {
	t := f.t
	original := f.Program
	add := func(token, name, address string) process {
		p := f.container(token, "region", name)
		f.logs("joined and ready", p)
		f.publish(p, "m-"+name, "app-"+name, address)
		f.Operator.Observe(t, "", "where", "app-"+name)
		return p
	}
	token := f.Operator.Token(t, "--region", "iad")
	a := add(token, "a", "192.0.2.1")
	second := f.container(f.Operator.Token(t, "--role", "global"), "global", "second")
	f.logs("joined and ready", second)
	left := f.container(f.Operator.Token(t, "--role", "router"), "router", "left")
	f.logs("joined and ready", left)
	f.settled(5)
	left.KillAll()
	f.Operator.Run(t, "leave", "router/left")

	changeTo := func(program string, processes int) {
		for _, p := range []process{a, second, {f.first, "router"}, {f.first, "global"}} {
			p.Program = program
			p.Start(t, p.role)
			p.AwaitReady(t, p.role)
			f.settled(processes)
		}
	}
	changeTo(other, 4)
	f.Operator.Observe(t, "", "machine", "get", "m-a", "--socket", a.Socket())
	add(token, "b", "192.0.2.2") // the new host still has the original release

	f.Program = other
	f.Operator.Program = other
	token = f.Operator.Token(t, "--region", "iad")
	changeTo(original, 5)
	f.first.Kill("global") // so the second global node issues the certificate
	add(token, "c", "192.0.2.3")
	f.Operator.Observe(t, "", "machine", "get", "m-b", "--socket", a.Socket())
}

func TestEachReleaseReadsTheCAOfTheOther(t *testing.T) {
	t.Parallel()
	h := harness.New(t).AddHost("operator")
	current := h.Program
	previous := need.Previous(t, "firebreak")
	for writer, reader := range map[string]string{current: previous, previous: current} {
		dir := t.TempDir()
		h.Program = writer
		h.Run(t, "tls", "init", "--fleet", "acme", "--dir", dir)
		h.Program = reader
		h.Run(t, "tls", "issue", "--dir", dir, "--role", "operator", "--name", "bob", "--out", t.TempDir())
	}
}
