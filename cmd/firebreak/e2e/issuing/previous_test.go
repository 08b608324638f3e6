package issuing

import (
	"os/exec"
	"path/filepath"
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
	if n := f.global.count("_issuer") + second.count("_issuer"); n > 0 {
		t.Errorf("the global nodes have logged %d complaints about the issuer's lane", n)
	}
}
