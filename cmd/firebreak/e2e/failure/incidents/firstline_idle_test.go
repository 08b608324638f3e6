//go:build idle

package incidents

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/testkit/exectest"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

// incident is something that the manual says can go wrong.
type incident struct {
	name  string
	begin func(*shop)
	first string // a regular expression for the first title of the first line: the cause, and then its place
	fails bool   // requests fail, or may soon, so the first line must change within maxClean
}

const (
	maxClean  = time.Minute
	steadyFor = 20 * time.Second // longer than the 15 s after which a hold or a broken proxy can take the first place
	maxWait   = 3 * time.Minute
)

// Of two faults at once, the one that matters less comes first, and is already shown when the other begins.
var manual = []incident{
	{"three of four machines fail", func(s *shop) { s.failChecks("pay", 3) }, `Short of healthy machines: pay in iad`, true},
	{"a bad deploy spills", func(s *shop) { s.failChecks("shop", 4) }, `traffic spills: shop in iad`, true},
	{"a row is held", (*shop).publishRefusedMachine, `Changes held: shop in iad`, true},
	{"a path is closed", func(s *shop) { s.closePath("e1", "ams/w1") }, `Path closed: edge e1 cannot reach region ams`, true},
	{"a deploy drops a route", func(s *shop) { s.dropRoute("pay") }, `Route without machines: pay.test`, true},
	{"an edge is dead", hit("e1", kill), `Edge disconnected: e1`, true},
	{"an edge hangs", hit("e1", suspend), `Edge disconnected: e1`, true},
	{"a disk is full", hit("iad/w2", fillDisk), `Cannot write to disk: iad/w2`, true},
	{"a node is dead", hit("iad/w2", kill), `Process not running: iad/w2`, false},
	{"a node hangs", hit("iad/w2", suspend), `Process not answering: iad/w2`, false},
	{"a worker daemon is dead", func(s *shop) { s.startDaemon("iad/w2").Kill() }, `Worker daemon not running: iad/w2`, false},
	{"the only global node is dead", hit("g1", kill), `No global node answers: g1`, false},
	{"one of two routers is dead", hit("r2", kill), `Process not running: r2`, false},
	{"a region is cut off", func(s *shop) { s.drop("to "+s.get("ams/w1").ip, "from "+s.get("ams/w1").ip) }, `Region not answering: region ams`, true},
	{"the checkpoint storage is full", (*shop).breakCheckpoints, `No room for checkpoints: iad/w1`, false},
	{"the router's clock is wrong", hit("r1", restartWithWrongClock), `Wrong clock: r1$`, false},

	{"a full disk and a dead region", after(hit("iad/w2", fillDisk), "iad/w2", hit("ams/w1", killCluster)), `Region down: region ams`, true},
	{"a kill switch and a refused file", after(hit("g1", setSwitch), "g1", (*shop).refuseEveryFile), `Template failing: e1`, true},
	{"failing checkpoints and a dead edge", after((*shop).breakCheckpoints, "iad/w1", hit("e3", kill)), `Edge disconnected: e3`, true},
	{"no global node and a dead proxy", after(hit("g1", kill), "g1", (*shop).crashOwnProxy), `Proxy not running: e3`, true},
}

func hit(name string, fault func(*process) func()) func(*shop) {
	return func(s *shop) { fault(s.get(name)) }
}

// after begins one fault, waits until the first line has its place, and then begins another.
func after(first func(*shop), place string, second func(*shop)) func(*shop) {
	return func(s *shop) {
		first(s)
		s.awaitFirstLine(place, 0)
		second(s)
	}
}

func TestTheFirstLineNamesTheCause(t *testing.T) {
	for _, one := range manual {
		t.Run(one.name, func(t *testing.T) {
			t.Parallel()
			s := newShop(t)
			one.begin(s)
			began := time.Now()
			seen := s.awaitFirstLine(one.first, steadyFor)
			clean := max(0, seen.cleanUntil.Sub(began))
			t.Logf("RESULT %s: clean for %.0f s, named after %.0f s: %s", one.name, clean.Seconds(), seen.since.Sub(began).Seconds(), seen.line)
			if one.fails && clean > maxClean {
				t.Errorf("the first line was clean for %v", clean)
			}
		})
	}
}

// sighting is a first line of status that names the cause.
type sighting struct {
	line       string
	since      time.Time // from then on, it has named the cause without a break
	cleanUntil time.Time // when status or the page last said that all is well
}

// awaitFirstLine waits until the first lines of status and of the page have begun for some time with the same
// title, and that matches a regular expression.
func (s *shop) awaitFirstLine(pattern string, steady time.Duration) (seen sighting) {
	s.t.Helper()
	want := regexp.MustCompile(pattern)
	exectest.Poll{Within: maxWait, Every: pollPause}.Until(s.t, "the first line names the cause", func() error {
		line, page := s.firstLines()
		if line == alarm.Calm || page == alarm.Calm {
			seen.cleanUntil = time.Now()
		}
		first, _, _ := strings.Cut(strings.TrimSuffix(page, "."), "; ")
		if !want.MatchString(first) || !strings.HasPrefix(line, first) {
			seen.since = time.Time{}
			return fmt.Errorf("want %s; status says %q, and the page %q", pattern, line, page)
		}
		if seen.since.IsZero() {
			seen.line = line
			seen.since = time.Now()
		}
		if time.Since(seen.since) < steady {
			return fmt.Errorf("%q is not steady yet", line)
		}
		return nil
	})
	return seen
}

func (f *fleet) firstLines() (status, page string) {
	status, _, _ = strings.Cut(f.runInside("status", "--router", f.router.grpc()).Out, "\n")
	var summary struct{ Headline string }
	if body, err := f.fetch(f.operator(), "/api/v1/fleet"); err == nil { // it fails while the router starts
		harness.Check(f.t, json.Unmarshal(body, &summary))
	}
	return status, summary.Headline
}
