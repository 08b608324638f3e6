//go:build integration

package e2e

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/exectest"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	"github.com/firebreak-dev/firebreak/internal/testkit/need"
)

// demo is the fleet of make demo, on a host of its own.
type demo struct {
	t    *testing.T
	host *harness.Host
}

// prints waits until the output of a shell line that only reads matches a pattern.
func (d demo) prints(line, pattern string) {
	d.t.Helper()
	want := regexp.MustCompile(pattern)
	harness.AwaitCommands(d.t, line, func() error {
		r := exectest.Run(d.t, d.host.Exec("/bin/sh", "-c", strings.Replace(line, "firebreak", `"$0"`, 1), d.host.Program))
		if !want.MatchString(r.Out) {
			return fmt.Errorf("want %s: %v", pattern, r)
		}
		return nil
	})
}

// curlAt returns the command that a text prints for the edge of a region.
func (d demo) curlAt(text, region string) string {
	d.t.Helper()
	found := regexp.MustCompile(`at the edge in ` + region + `: (curl http://checkout\.localhost:\d+/)\n`).FindStringSubmatch(text)
	if found == nil {
		d.t.Fatalf("no curl command for %s in:\n%s", region, text)
	}
	return found[1]
}

func TestTheDemoShowsABadDeployAndADeadRegion(t *testing.T) {
	need.Program(t, "curl")
	t.Parallel()
	d := demo{t, harness.New(t).AddHost("laptop")}
	d.host.Launch(t, "dev", d.host.Command("dev", "--traffic", "20/s"))
	d.host.AwaitLog(t, "dev", "press Ctrl-C")
	banner := d.host.Log("dev")
	if !strings.Contains(banner, "iad/guest") {
		t.Errorf("the demo does not explain its guest:\n%s", banner)
	}
	iad := d.curlAt(banner, "iad")
	ams := d.curlAt(banner, "ams")
	if r := exectest.Run(t, d.host.Exec("/bin/sh", "-c", iad)); !strings.Contains(r.Out, `"region":"iad"`) {
		t.Errorf("%s does not work at once: %v", iad, r)
	}
	d.prints(strings.Replace(iad, "checkout", "web", 1), "no route matches")
	d.prints("firebreak route list", `checkout\.localhost +checkout`)
	d.prints("firebreak "+regexp.MustCompile(`explain http\S+`).FindString(banner), `app checkout`)

	if again := d.curlAt(d.host.Run(t, "dev", "ctl", "bad-deploy", "region", "iad").Out, "iad"); again != iad {
		t.Errorf("the fault prints %q, and the demo %q", again, iad)
	}
	d.prints(iad, `"region":"iad".*broken version`)
	d.prints(ams, `"region":"ams".*"machine":"working-`)
	d.prints("firebreak status", `^.*Requests fail: checkout \(release checkout:v2\) in iad`)
	d.prints("firebreak status", `checkout +ams +[\d.]+ +0 of \d+`)
	d.prints("firebreak explain checkout", `(?s)checkout:v2 +iad +[\d.]+ +\d+ of \d+ \(100.0 %\).*firebreak deploy --rollback`)
	d.prints("firebreak events", `! Requests fail: checkout \(release checkout:v2\) in iad`)
	if status := d.host.Try(t, "status").Out; regexp.MustCompile(`in (ams|nrt) failed`).MatchString(status) {
		t.Errorf("a healthy region looks bad:\n%s", status)
	}
	d.host.Run(t, "dev", "ctl", "heal")
	d.host.Observe(t, "", "status", "--strict")
	d.prints("firebreak events --app checkout", `cleared: Requests fail: checkout in iad`)

	d.host.Run(t, "dev", "ctl", "kill", "region", "iad")
	d.prints("firebreak status", `(?s)^[^\n]*Region down.*Not\s+affected:\s+ams\s+and\s+nrt`)
	d.prints(iad, `"region":"iad".*"machine":"working-`) // its last known machines still run
	d.host.Run(t, "drain", "iad")
	d.prints(iad, `"region":"(ams|nrt)"`)
	d.host.Run(t, "dev", "ctl", "heal")
	d.host.Run(t, "undrain", "iad")
	d.prints(iad, `"region":"iad"`)
	d.host.Observe(t, "", "status", "--strict")
}
