//go:build integration

package routes

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/realproxy"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/testkit/exectest"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// One Compose file runs twice at home, with two host names. Production also runs abroad, and its deploys
// change its labels. A machine without a label serves no host, in either region.
func (f *front) testStaging(t *testing.T) {
	www, store, staging := "www."+f.domain, "store."+f.domain, "staging."+f.domain
	start := func(region fleet.Region, name string, hosts ...string) *regionv1.Machine {
		for i := range hosts {
			hosts[i] += "=admin"
		}
		m := asAdmin(machineAt(t, startServer(t, name, ""), "store-"+strings.TrimSuffix(f.domain, ".test"), "", hosts...))
		m.Id = name + "-" + m.App
		f.world.publish(t, region, m)
		return m
	}
	// An old worker of nginx or HAProxy can answer after a new one, so these hold for the whole test.
	allowed := answers{www: "first second abroad", store: "second third 404", staging: "staging 404"}
	first := start(home, "first", www)
	f.http.await(t, request{host: www}, "first")
	// The worker from before this route answers 404 for another 100 ms. It is told to stop before the next reload.
	next := "next-" + strings.TrimSuffix(f.domain, ".test")
	f.world.publish(t, home, asAdmin(startMachine(t, next, "", "next."+f.domain+"=admin")))
	f.http.await(t, request{host: "next." + f.domain}, next)
	var socket net.Conn
	harness.Await(t, "a WebSocket", func() (err error) {
		if socket, err = f.http.dial(www); err != nil {
			return err
		}
		t.Cleanup(func() { _ = socket.Close() })
		return upgrade(socket, www)
	})

	start(home, "staging", staging)
	start(home, "unlabelled")
	start(abroad, "unlabelled-abroad")
	far := start(abroad, "abroad", www)
	f.awaitAnswers(t, allowed, answers{www: "first", staging: "staging"})
	if f.kind == realproxy.Nginx { // one edge is enough
		harness.AwaitCommands(t, "explain leaves staging out", func() error {
			return oneOf("reason", f.explainMachine(t, www, "staging-"+first.App), "none: no label names the host "+www)
		})
	}

	// A deploy adds a label, and the next one removes the old label.
	second := start(home, "second", www, store)
	f.awaitAnswers(t, allowed, answers{www: "first second", store: "second", staging: "staging"})
	harness.Check(t, errors.Join(socket.SetDeadline(time.Now().Add(harness.Patience)), echo(socket)))
	_, err := f.world.node(home).Withdraw(t.Context(), &regionv1.WithdrawRequest{Ids: []string{first.Id}})
	harness.Check(t, err)
	start(home, "third", store)
	f.awaitAnswers(t, allowed, answers{www: "second", store: "second third", staging: "staging"})

	second.Health = regionv1.HealthStatus_HEALTH_STATUS_FAILING
	f.world.publish(t, home, second)
	f.awaitAnswers(t, allowed, answers{www: "abroad", store: "third", staging: "staging"})

	// A region that runs only a preview is no backup, so the failing machine is the last resort.
	start(abroad, "preview", "preview."+f.domain)
	f.http.await(t, request{host: "preview." + f.domain}, "preview")
	_, err = f.world.node(abroad).Withdraw(t.Context(), &regionv1.WithdrawRequest{Ids: []string{far.Id}})
	harness.Check(t, err)
	f.awaitAnswers(t, allowed, answers{www: "second", store: "third", staging: "staging"})
}

// answers has outcomes by host, separated by spaces.
type answers map[string]string

// awaitAnswers waits until ten requests for each host give exactly the wanted outcomes. An answer that is not
// allowed fails the test, even while the proxy is changing. A connection that a reload breaks is no answer.
func (f *front) awaitAnswers(t *testing.T, allowed, wanted answers) {
	t.Helper()
	harness.Await(t, fmt.Sprint(wanted), func() (err error) {
		for host, want := range wanted {
			got := map[string]bool{}
			for range 10 {
				a := f.http.send(request{host: host})
				got[a.outcome] = true
				if a.Header != nil && !slices.Contains(strings.Fields(allowed[host]), a.outcome) {
					t.Errorf("%s: got %s while waiting for %v", host, a.outcome, wanted)
				}
			}
			err = errors.Join(err, oneOf(host, strings.Join(slices.Sorted(maps.Keys(got)), " "), want))
		}
		return err
	})
}

// explainMachine returns what the command says about one machine in the pool of a URL.
func (f *front) explainMachine(t *testing.T, url, id string) string {
	result := exectest.Run(t, exec.CommandContext(t.Context(), f.world.binary,
		"explain", "http://"+url, "--edge", "edge-"+string(f.kind), "--json", "--dev", f.world.Dir()))
	var out struct {
		Explanation struct {
			Machines []struct{ ID, Because string }
		}
	}
	_ = json.Unmarshal([]byte(result.Out), &out) // after an error it has no machines
	for _, m := range out.Explanation.Machines {
		if m.ID == id {
			return m.Because
		}
	}
	return fmt.Sprint(result)
}
