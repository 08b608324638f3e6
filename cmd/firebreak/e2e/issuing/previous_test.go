//go:build integration

package issuing

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
)

var buildPrevious = sync.OnceValues(func() (string, error) {
	dir, err := filepath.Abs("../../../../.tools/previous")
	if err != nil {
		return "", err
	}
	if out, err := exec.Command("../../../../.ci/previous", dir).CombinedOutput(); err != nil {
		return "", fmt.Errorf("build the previous release: %w: %s", err, out)
	}
	return dir + "/firebreak", nil
})

func TestAFleetOfThePreviousReleaseIsUpgradedAndGoesBack(t *testing.T) {
	changeReleaseAndReturn(newFleetOf(t, buildPrevious), build)
}

func TestJoinedHostsGoBackToThePreviousReleaseAndForwardAgain(t *testing.T) {
	changeReleaseAndReturn(newFleet(t), buildPrevious)
}

// changeReleaseAndReturn moves a fleet to another release and back, and edits no file. Each release
// must read the other's configuration, certificates, issuing key, tokens and departures.
func changeReleaseAndReturn(f *fleet, buildOther func() (string, error)) {
	original := f.program
	other, err := buildOther()
	f.check(err)
	add := func(token, name, address string) *process {
		p := f.join(token, "region", name)
		f.logs("joined and ready", p)
		f.publish(p, "m-"+name, "app-"+name, address)
		f.must("where", "app-"+name)
		return p
	}
	token := f.token("--region", "iad")
	a := add(token, "a", "192.0.2.1")
	second := f.join(f.token("--role", "global"), "global", "second")
	f.logs("joined and ready", second)
	left := f.join(f.token("--role", "router"), "router", "left")
	f.logs("joined and ready", left)
	f.settled(5)
	left.Kill()
	f.must("leave", "router/left")

	for _, p := range []*process{a, second, f.router, f.global} {
		f.restart(p, other)
		f.settled(4)
	}
	f.must("machine", "get", "m-a", "--socket", a.socket())
	add(token, "b", "192.0.2.2") // the new host still has the original release

	f.program = other
	token = f.token("--region", "iad")
	for _, p := range []*process{a, second, f.router, f.global} {
		f.restart(p, original)
		f.settled(5)
	}
	f.global.Kill() // so the second global node issues the certificate
	add(token, "c", "192.0.2.3")
	f.must("machine", "get", "m-b", "--socket", a.socket())
}

func TestEachReleaseReadsTheCAOfTheOther(t *testing.T) {
	t.Parallel()
	f := &fleet{t: t, dir: t.TempDir()}
	current, err := build()
	f.check(err)
	previous, err := buildPrevious()
	f.check(err)
	for writer, reader := range map[string]string{current: previous, previous: current} {
		dir := t.TempDir()
		f.program = writer
		f.must("tls", "init", "--fleet", "acme", "--dir", dir)
		f.program = reader
		f.must("tls", "issue", "--dir", dir, "--role", "operator", "--name", "bob", "--out", t.TempDir())
	}
}
