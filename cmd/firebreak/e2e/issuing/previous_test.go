package issuing

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestJoinedHostsGoBackToThePreviousReleaseAndForwardAgain(t *testing.T) {
	f := newFleet(t)
	dir, err := filepath.Abs("../../../../.tools/previous")
	f.check(err)
	if out, err := exec.Command("../../../../.ci/previous", dir).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	token := f.token("--region", "iad")
	a, second := f.join(token, "region", "a"), f.join(f.token("--role", "global"), "global", "second")
	f.logs("joined and ready", a, second)
	f.publish(a, "m-1", "web", "192.0.2.1")

	back := []*process{a, second, f.router}
	for _, p := range back {
		f.restart(p, dir+"/firebreak")
	}
	f.restart(f.global, f.program) // it must catch up with a peer that has no issuer
	// Before that, a sync that began while the peer had an issuer may have reached the older release.
	earlier, err := os.ReadFile(f.global.Log)
	f.check(err)
	b := f.join(f.token("--region", "iad"), "region", "b")
	f.logs("joined and ready", b)
	f.publish(b, "m-2", "api", "192.0.2.2")
	f.must("where", "api")
	f.must("where", "web")

	for _, p := range back {
		f.restart(p, f.program)
	}
	f.settled(5)
	f.global.Kill()
	f.logs("joined and ready", f.join(f.token("--region", "fra"), "region", "x"))
	for _, p := range []*process{f.global, second} {
		log, err := os.ReadFile(p.Log)
		f.check(err)
		for line := range strings.Lines(strings.TrimPrefix(string(log), string(earlier))) {
			// When two nodes dial each other at once, the sync of every shard is cut short.
			if strings.Contains(line, "_issuer") && !strings.Contains(line, "another connection of this pair replaced it") {
				t.Errorf("%s complains about the issuer's shard: %s", p.name, line)
			}
		}
	}
}
