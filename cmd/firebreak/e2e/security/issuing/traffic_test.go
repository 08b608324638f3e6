//go:build integration

package issuing

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	names "github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

// proxyClient runs a Go proxy with a home, and returns a client that sends its requests.
func (f *fleet) proxyClient(home string) *http.Client {
	h := f.AddHost("proxy-" + home)
	h.Prepare(f.t, f.Operator.Token(f.t, "--role", "edge", "--region", home), "--certificate-only")
	proxy, err := catalog.New(catalog.Config{JoinDir: h.Dir, AllApps: true})
	harness.Check(f.t, err)
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { _ = proxy.Run(ctx) })
	f.t.Cleanup(func() {
		cancel()
		running.Wait()
	})
	return &http.Client{Transport: proxy.Transport(), Timeout: 200 * time.Millisecond}
}

// answerers returns the workers that answer some of 20 requests for an app.
func answerers(proxy *http.Client, app string) []string {
	seen := map[string]bool{}
	for range 20 {
		if answer, err := proxy.Get("http://" + app + "/"); err == nil {
			seen[string(judge.MachineOf(answer.Header).Worker)] = true
			answer.Body.Close()
		}
	}
	return slices.Sorted(maps.Keys(seen))
}

// The stolen hosts keep running, and their machines answer.
func TestARevokedHostLosesItsTrafficUntilItJoinsAgain(t *testing.T) {
	f := newFleet(t)
	hosts := map[string]*harness.Host{}
	for name, region := range map[string]string{"a": "iad", "thief": "iad", "alone": "fra"} {
		h := f.AddHost(name)
		hosts[name] = h
		h.Join(t, f.Operator.Token(t, "--region", region))
		for _, app := range []string{"shop-" + region, "only-" + name} {
			m := h.Serve(t, judge.Machine{App: names.App(app), Worker: names.Worker(name)}, 0)
			h.Run(t, "machine", "publish", app+"-"+name, "--app", app, "--address", h.IP, "--port", fmt.Sprintf("http=%d/tcp", m.Port), "--socket", h.Socket())
		}
	}
	proxies := map[string]*http.Client{"iad": f.proxyClient("iad"), "fra": f.proxyClient("fra")}
	edge := f.AddHost("edge")
	edge.Prepare(t, f.Operator.Token(t, "--role", "edge", "--region", "fra"))
	edge.ListApps(t, "only-alone")
	template := edge.Write(t, "list.tmpl", `{{range endpoints "only-alone"}}{{.Worker}}{{end}}.`)
	edge.AddTemplates(t, config.Template{From: template, To: edge.Path("list")})
	edge.Start(t, "edge")
	reach := func(app string, want ...string) {
		t.Helper()
		for home, proxy := range proxies {
			harness.Await(t, "the proxy in "+home+" sends "+app+" to "+strings.Join(want, " and "), func() error {
				if got := answerers(proxy, app); !slices.Equal(got, want) {
					return fmt.Errorf("got %q", got)
				}
				return nil
			})
		}
	}
	reach("shop-iad", "a", "thief")
	reach("only-thief", "thief")
	reach("only-alone", "alone")
	harness.AwaitText(t, `^alone\.`, func() string { return edge.Read("list") })

	f.Operator.Run(t, "revoke", "iad/thief", "--force")
	reach("shop-iad", "a")
	reach("only-thief")
	hosts["a"].Observe(t, "its host is revoked", "machine", "get", "only-thief-thief", "--socket", hosts["a"].Socket())

	hosts["thief"].Stop("region")
	hosts["thief"].Join(t, f.Operator.Token(t, "--region", "iad"))
	reach("shop-iad", "a", "thief")
	reach("only-thief", "thief")

	f.Operator.Run(t, "revoke", "fra/alone", "--force") // no node is left to say so
	reach("only-alone")
	harness.AwaitText(t, `^\.`, func() string { return edge.Read("list") })
}
