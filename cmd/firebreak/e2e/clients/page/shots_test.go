//go:build idle

package page

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/file/devfile"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/router/monitor/history"
)

var warmUp = flag.Duration("warm-up", 7*time.Minute, "time before the first screenshot; a p99 has enough samples after six minutes")

// TestShots writes screenshots of a real fleet.
// Only the history of morning.png and week.png is made up.
//
//	go test -tags integration,idle ./cmd/firebreak/e2e/clients/page -run 'Shots$' -timeout 20m -shots DIR
func TestShots(t *testing.T) {
	dir := cmp.Or(*shots, t.TempDir())
	b, f := openBrowser(t), startDev(t, "--traffic", "20/s")
	shoot := func(name string, width, height int, scheme string) { // height zero is the whole page
		b.look(width, cmp.Or(height, 900), scheme)
		b.wait(time.Second)
		b.shoot(filepath.Join(dir, name+".png"), height == 0)
	}
	stopEdge := f.startEdge("edge-fra-1")
	b.wait(*warmUp)
	b.open(f.url)
	b.shows(alarm.Calm)
	b.shows("history begins")
	shoot("good", 1240, 0, "light")
	b.open(f.url + "/node/iad/iad-1")
	b.shows("Last fsync")
	shoot("node", 1240, 900, "light")

	router, err := url.Parse(f.url)
	if err != nil {
		t.Fatal(err)
	}
	proxy := httputil.NewSingleHostReverseProxy(router)
	var latest history.Point
	b.eval("fetch('api/v1/history').then(r => r.json()).then(curve => curve.points.at(-1))", &latest)
	b.open(serve(t, lastNight(time.Now(), latest).over(proxy)))
	b.shows("alice")
	shoot("morning", 1240, 0, "light")
	b.click(".switch button:last-child")
	shoot("week", 1240, 900, "dark")

	breaks := func(title string, fault func()) {
		b.open(f.url)
		b.shows(alarm.Calm)
		fault()
		b.until(title, fmt.Sprintf("document.querySelector('h1').innerText.includes(%s)", quote(title)))
		b.wait(20 * time.Second)
	}
	breaks("edge-fra-1", stopEdge)
	shoot("edge", 1240, 0, "light")
	b.open(f.url + "/edges")
	b.shows("Certificate expires")
	shoot("edges", 1240, 900, "light")
	f.run("edge", "forget", "edge-fra-1", "--dev", f.dir)

	breaks("iad-3", func() { f.ctl("kill", "node", "iad/iad-2,iad/iad-3") })
	shoot("nodes", 1240, 0, "light")
	shoot("phone", 390, 0, "light")
}

// TestShotsOfTheDemo writes the image region-down.png of docs/, and a good day.
//
//	go test -tags integration,idle ./cmd/firebreak/e2e/clients/page -run ShotsOfTheDemo -shots DIR
func TestShotsOfTheDemo(t *testing.T) {
	dir := cmp.Or(*shots, t.TempDir())
	b := openBrowser(t)
	f := startDev(t, "--traffic", "20/s", "--requests", "50/s")
	shoot := func(name string, width, height int, scheme string) {
		b.look(width, height, scheme)
		b.wait(time.Second)
		b.shoot(filepath.Join(dir, name+".png"), false)
	}
	b.open(f.url)
	b.wait(30 * time.Second)
	b.shows(alarm.Calm)
	b.hasTexts(".region.green .requests", "request", "request", "request")
	shoot("good-day", 1240, 760, "light")

	f.ctl("kill", "region", "ams")
	b.until("the dead region", "document.querySelector('.region.is-down') !== null")
	f.run("drain", "ams", "--dev", f.dir)
	b.until("where its traffic goes", "document.querySelectorAll('.arrow').length === 2")
	b.wait(15 * time.Second)
	shoot("region-down", 1240, 900, "dark")
}

// startEdge runs the role edge in this process, with only a name server.
func (f *devFleet) startEdge(name string) (stop func()) {
	t, dir := f.t, f.t.TempDir()
	d, err := devfile.Read(f.dir)
	if err != nil {
		t.Fatal(err)
	}
	ca, err := identity.LoadAuthority(filepath.Join(f.dir, "ca"))
	if err != nil {
		t.Fatal(err)
	}
	cert, key, err := ca.Issue(identity.ID{Fleet: d.Fleet, Role: identity.Client, Name: name}, nil, 365*24*time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	pem, file := filepath.Join(dir, "edge.pem"), filepath.Join(dir, "edge.toml")
	config := fmt.Appendf(nil, `fleet = %q
node = %q
data = %q
admin = ""
routers = [%q]
apps = ["*"]
dns = {listen = "127.0.0.1:0"}
tls = {cert = %q, key = %[5]q, ca = %q}
`, d.Fleet, name, filepath.Join(dir, "data"), d.Of("router")[0].GRPC, pem, d.Operator.CA)
	if err := errors.Join(os.WriteFile(pem, append(cert, key...), 0o600), os.WriteFile(file, config, 0o600)); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		if out, code := command(ctx, "run", "--role", "edge", "-c", file); code != 0 {
			t.Errorf("the edge ended with code %d:\n%s", code, out)
		}
	})
	stop = func() { cancel(); running.Wait() }
	t.Cleanup(stop)
	return stop
}
