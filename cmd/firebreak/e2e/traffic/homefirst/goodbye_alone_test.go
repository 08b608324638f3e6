//go:build alone

package homefirst

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/dev/realproxy"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	"github.com/firebreak-dev/firebreak/internal/testkit/need"
)

// It runs alone, because a node that gets no processor is not ready.
func TestARegionOfTwoTakesADrainWhileOneHostIsShutDown(t *testing.T) {
	need.Program(t, "iptables")
	p := &probing{world: newSites(t, 0, "b"), owner: t}
	p.sites["a"] = p.sites["b"]
	p.addHost("a", "global-1").Init(t)
	stays := p.addWorker("a", "a-1", nil, "web")
	leaves := p.addWorker("a", "a-2", nil, "web")
	p.addWorker("b", "b-1", nil, "web")
	p.fronts = p.addRoutingEdge("b", "edge", realproxy.Nginx, "").fronts
	p.awaitHome(p.fronts, "web")
	drainHome := func() {
		p.Operator.Observe(t, `"a": *\{\s*"state": *"live"`, "where", "web", "--json")
		p.Operator.Run(t, "drain", "region/b")
		harness.Check(t, probe(p.fronts[0].route("web"), 50, stays.answered))
		p.Operator.Run(t, "undrain", "region/b")
		p.awaitHome(p.fronts, "web")
	}

	p.AwaitSeen(t, leaves.Host)
	p.Operator.Run(t, "drain", "a-2")
	p.sayGoodbye(leaves)
	p.cutPower(leaves)
	p.awaitRounds(stays, "fit", 3)
	drainHome()

	t.Log("the node that remains restarts")
	stays.Stop("region")
	stays.Start(t, "region")
	p.awaitRounds(stays, "fit", 3)
	drainHome()

	t.Log("the host is back, so it counts in a partition")
	p.restorePower(leaves)
	for _, w := range []*worker{leaves, stays} {
		w.Observe(t, `\bnone\b`, "query", "--socket", w.Socket(),
			"SELECT iif(count(*), 'some', 'none') AS goodbyes FROM fleet_workers WHERE capacity LIKE '%goodbye%'")
	}
	p.disconnect(leaves.host)
	p.awaitRounds(stays, "unfit", 1)
	p.awaitRounds(leaves, "unfit", 1)
	p.reconnect(leaves.host)
	p.awaitRounds(stays, "fit", 1)
	p.awaitRounds(leaves, "fit", 1)

	t.Log("both hosts shut down together, and come back in a partition")
	harness.Check(t, os.Remove(leaves.Path("worker.toml"))) // a host needs no worker daemon to say goodbye
	p.sayGoodbye(leaves)
	p.sayGoodbye(stays)
	p.cutPower(leaves, stays)
	leaves.Start(t, "region")
	p.restorePower(stays)
	p.awaitRounds(stays, "fit", 3)
	p.awaitRounds(leaves, "unfit", 1)
	p.reconnect(leaves.host)
	leaves.AwaitReady(t, "region")
}

// sayGoodbye runs the command of the unit firebreak-shutdown, with a systemctl that says that the host stops.
func (p *probing) sayGoodbye(w *worker) {
	harness.Check(p.t, os.Chmod(w.Write(p.t, "bin/systemctl", "#!/bin/sh\necho stopping\n"), 0o700))
	hook := w.Command("hook", "shutdown", "-c", w.Path("worker.toml"))
	hook.Env = append(hook.Environ(), "PATH="+w.Path("bin")+":"+os.Getenv("PATH"))
	if out, err := hook.CombinedOutput(); err != nil || !strings.Contains(string(out), "for the shutdown") {
		p.t.Fatalf("the hook of %s: %v: %s", w.Name, err, out)
	}
}

// awaitRounds waits until a node has judged its readiness n more times with an outcome.
func (p *probing) awaitRounds(w *worker, outcome string, n int) {
	p.t.Helper()
	pattern := regexp.MustCompile(`firebreak_region_catchup_rounds_total\{outcome="` + outcome + `"\} (\d+)`)
	first := -1
	harness.Await(p.t, fmt.Sprint(w.Name, " has rounds with the outcome ", outcome), func() error {
		metrics, _ := w.Admin("region", "/metrics") // the next try may work
		match := pattern.FindStringSubmatch(metrics)
		if match == nil {
			return errors.New("it has had none")
		}
		count, _ := strconv.Atoi(match[1])
		if first < 0 {
			first = count
		}
		if count < first+n {
			return fmt.Errorf("it has had %d", count-first)
		}
		return nil
	})
}
