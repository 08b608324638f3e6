//go:build integration

package page

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/file/devfile"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

// eventually waits until check succeeds, and returns what it saw.
func eventually(t *testing.T, what string, check func() (seen string, ok bool)) (seen string) {
	t.Helper()
	harness.Await(t, what, func() error {
		var ok bool
		if seen, ok = check(); !ok {
			return fmt.Errorf("last seen:\n%s", seen)
		}
		return nil
	})
	return seen
}

// prints waits until a command that only reads prints a pattern n times, and returns its output. The answer
// may be partial: explain's is, while a hold keeps a machine out of it.
func prints(t *testing.T, n int, pattern string, args ...string) string {
	t.Helper()
	return eventually(t, fmt.Sprintf("firebreak %s prints %q %d times", strings.Join(args, " "), pattern, n), func() (string, bool) {
		out, code := command(t.Context(), args...)
		return out, (code == exit.Complete || code == exit.Partial) && len(regexp.MustCompile(pattern).FindAllString(out, -1)) == n
	})
}

// pastes runs a command that printed must have, and returns its output.
func pastes(t *testing.T, printed, line string) string {
	t.Helper()
	if !strings.Contains(printed, line) {
		t.Fatalf("%s is not in:\n%s", line, printed)
	}
	return succeeds(t, strings.Fields(line)[1:]...)
}

// proxies are catalogs of one app whose check hangs on the machine APP-bad, until they withhold it.
type proxies struct {
	app string
	all []*catalog.Client

	deaths atomic.Int64 // of all of them
	fixed  atomic.Bool  // the machine no longer hangs them
}

// startProxies starts three proxies at each router, each with a certificate of its own.
func startProxies(t *testing.T, dir string, d devfile.Dev, app string) *proxies {
	t.Helper()
	ca, err := identity.LoadAuthority(filepath.Join(dir, "ca"))
	if err != nil {
		t.Fatal(err)
	}
	p := &proxies{app: app}
	for i, router := range slices.Repeat(d.Of("router"), 3) {
		cert, key, err := ca.Issue(identity.ID{Fleet: d.Fleet, Role: identity.Client, Name: fmt.Sprintf("%s-proxy-%d", app, i)}, nil, 30*24*time.Hour)
		if err != nil {
			t.Fatal(err)
		}
		file := filepath.Join(t.TempDir(), "proxy.pem")
		if err := os.WriteFile(file, append(cert, key...), 0o600); err != nil {
			t.Fatal(err)
		}
		var c *catalog.Client
		c, err = catalog.New(catalog.Config{
			Routers: []string{router.GRPC}, Cert: file, Key: file, CA: d.Operator.CA, AliveWithin: time.Second,
			OnHang: func() { p.deaths.Add(1) },
			Alive: func(ctx context.Context) error {
				for !p.fixed.Load() && knows(c, app, app+"-bad") && ctx.Err() == nil {
					_ = backoff.Wait(ctx, 50*time.Millisecond) // the loop sees the end
				}
				return ctx.Err()
			},
		})
		if err != nil {
			t.Fatal(err)
		}
		c.Watch(app)
		ended := make(chan error, 1)
		go func() { ended <- c.Run(t.Context()) }()
		t.Cleanup(func() { <-ended })
		p.all = append(p.all, c)
	}
	return p
}

func knows(c *catalog.Client, app, machine string) bool {
	view, _ := c.Lookup(app)
	return slices.ContainsFunc(view.Endpoints, func(e catalog.Endpoint) bool { return e.Machine == machine })
}

// with counts the proxies that have the machine APP-name, and not APP-without.
func (p *proxies) with(name, without string) (n int) {
	for _, c := range p.all {
		if knows(c, p.app, p.app+"-"+name) && !knows(c, p.app, p.app+"-"+without) {
			n++
		}
	}
	return n
}

// await waits until at least n proxies have a machine, and not another.
func (p *proxies) await(t *testing.T, n int, name, without string) {
	t.Helper()
	eventually(t, fmt.Sprintf("%d proxies have machine %s", n, name), func() (string, bool) {
		got := p.with(name, without)
		return fmt.Sprint(got), got >= n
	})
}

// holdsAre waits until the metric of each router counts n holds.
func holdsAre(t *testing.T, d devfile.Dev, n int) {
	t.Helper()
	for _, router := range d.Of("router") {
		eventually(t, "the metric of "+router.Name, func() (string, bool) {
			res, err := http.Get("http://" + router.Admin + "/metrics")
			if err != nil {
				return err.Error(), false
			}
			defer res.Body.Close()
			text, _ := io.ReadAll(res.Body) // a part of it fails the comparison
			line := regexp.MustCompile(`(?m)^firebreak_router_canary_holds\b.*`).FindString(string(text))
			return line, strings.HasSuffix(line, fmt.Sprintf(" %d", n))
		})
	}
}

// The operator's environment names one of two routers, and both hold the row.
func TestAnOperatorSeesAHoldAndEndsItAsPrinted(t *testing.T) {
	f := startDev(t, "--regions", "iad", "--workers", "2", "--globals", "1", "--routers", "2", "--traffic", "off", "--trace", trace(t), "--trace-columns", "id=id,app=app,create=create,delete=delete")
	d, err := devfile.Read(f.dir)
	if err != nil {
		t.Fatal(err)
	}
	for name, value := range map[string]string{"ROUTER": d.Of("router")[0].GRPC, "CERT": d.Operator.Cert, "KEY": d.Operator.Key, "CA": d.Operator.CA} {
		t.Setenv("FIREBREAK_"+name, value)
	}
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	// The first Reconcile of dev's workers would end machines that are published before it.
	prints(t, tracedMachines, `"id":"m-`, "machine", "list", "--json", "--dev", f.dir, "--node", "iad/iad-1")
	published := 0
	publish := func(t *testing.T, app, name, worker string) {
		published++
		if out := succeeds(t, "machine", "publish", app+"-"+name, "--app", app, "--address", fmt.Sprint("192.0.2.", published), "--dev", f.dir, "--node", worker); strings.Contains(out, "firebreak:") {
			t.Errorf("publish complains: %s", out)
		}
	}
	// poison makes an app wait at both routers.
	poison := func(app, worker string) *proxies {
		p := startProxies(t, f.dir, d, app)
		publish(t, app, "good", worker)
		p.await(t, 6, "good", "")
		prints(t, 6, app+`-proxy-\d +ready`, "canary", "list")
		publish(t, app, "bad", worker)
		prints(t, 2, worker+" +"+app+"-bad +"+app+" +held", "canary", "list")
		return p
	}
	shop, blog := poison("shop", "iad/iad-1"), poison("blog", "iad/iad-2")
	eventually(t, "each row has killed one proxy of each router twice", func() (string, bool) {
		return fmt.Sprint(shop.deaths.Load(), blog.deaths.Load()), shop.deaths.Load() == 4 && blog.deaths.Load() == 4
	})
	holdsAre(t, d, 2)
	if n := shop.with("bad", "") + blog.with("bad", ""); n > 0 {
		t.Errorf("%d proxies have a bad row", n)
	}
	status := prints(t, 4, "firebreak canary deny iad/", "status")

	t.Run("release", func(t *testing.T) {
		blog.fixed.Store(true)
		if out := pastes(t, status, "firebreak canary release iad/iad-2 --machine blog-bad"); strings.Count(out, `released machine "blog-bad"`) != 2 {
			t.Errorf("want both routers:\n%s", out)
		}
		blog.await(t, 6, "bad", "")
		holdsAre(t, d, 1)
		eventually(t, "the history of the app has the wait", func() (string, bool) {
			out, _ := command(t.Context(), "events", "--app", "blog")
			return out, regexp.MustCompile(`(?s)! app blog waits for a canary in iad.*app blog no longer waits`).MatchString(out)
		})
	})
	t.Run("deny", func(t *testing.T) {
		publish(t, "shop", "next", "iad/iad-1")
		shop.await(t, 6, "next", "bad")                                // it has survived at the proxies that withhold the other
		eventually(t, "events names the hold", func() (string, bool) { // how often depends on when the routers compared their holds
			out, _ := command(t.Context(), "events")
			return out, regexp.MustCompile(`! .*shop-bad`).MatchString(out)
		})
		prints(t, 1, `Changes to app shop in region iad are held back, because .*shop-bad.*\n.*firebreak canary list`, "explain", "shop")
		prints(t, 1, `(?m)^.*shop-next`, "explain", "shop")
		t.Run("page", func(t *testing.T) { openBrowser(t).showsHold(f.url) })
		if out := pastes(t, status, "firebreak canary deny iad/iad-1 --machine shop-bad"); strings.Count(out, `denied machine "shop-bad"`) != 2 {
			t.Errorf("want both routers:\n%s", out)
		}
		holdsAre(t, d, 0)
		prints(t, 0, "firebreak canary", "status")
		prints(t, 2, "shop-bad +shop +denied +machine", "canary", "list")
		if out := prints(t, 1, `an operator denied it\.`, "explain", "shop"); strings.Contains(out, "firebreak status") {
			t.Errorf("explain refers to status, which says nothing of a denied row:\n%s", out)
		}
		prints(t, 1, `"id":"shop-bad"`, "machine", "get", "shop-bad", "--json")
	})
}

// showsHold expects the hold of shop-bad, with a button that copies only the harmless command.
func (b *browser) showsHold(url string) {
	b.t.Helper()
	b.look(1240, 720, "light")
	b.open(url)
	b.shows("shop-bad")
	b.shows("firebreak canary release iad/iad-1")
	var copied json.RawMessage
	b.eval(`[...document.querySelectorAll('button.copy')].map(b => b.getAttribute('aria-label'))`, &copied)
	if !strings.Contains(string(copied), `"Copy firebreak canary deny iad/iad-1 --machine shop-bad"`) || strings.Contains(string(copied), "release") {
		b.t.Errorf("the buttons are %s", copied)
	}
	if *shots != "" {
		b.shoot(filepath.Join(*shots, "hold.png"), false)
	}
}
