//go:build idle

package hosts

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/testkit/external/hosttest"
)

// deployer deploys on iad-1, as a user without root or a certificate. That region has two edges, Caddy and nginx.
// The app also runs in fra, behind nginx.
type deployer struct {
	*site
	nginx *hosttest.Host
}

// The entry points of the images. A working one exits at its stop signal, so only a drain protects its requests.
const (
	works       = "exec /machine -app shop -region iad -worker iad-1 -drain 0s"
	startsLate  = "/bin/sh -c 'sleep 2'; " + works
	exitsAtOnce = "exit 1"
	neverPasses = "exec /machine -listen :9 -drain 0s"
)

const (
	withCheck = "      firebreak.check: http:/healthz\n"
	restarts  = "    restart: unless-stopped\n"

	inProject = "cd /srv/shop; "
	asUser    = "setpriv --reuid deployer --regid deployer --init-groups env --default-signal=HUP HOME=/home/deployer " // the tests may run under nohup
)

func newDeployer(t *testing.T) *deployer {
	w := &world{t: t, manual: readManual(t), first: hosttest.New(t, "global-1")}
	iad := &region{name: "iad", edge: hosttest.New(t, "edge-iad")}
	fra := &region{name: "fra", edge: hosttest.New(t, "fra-1")}
	s := &site{world: w, guide: readHTTPSGuide(t), iad: worker{hosttest.New(t, "iad-1"), iad}, fra: worker{fra.edge, fra}}
	d := &deployer{site: s, nginx: iad.edge}
	hosts := []*hosttest.Host{w.first, iad.edge, s.iad.Host, s.fra.Host}
	w.boot(hosts...)
	w.install(hosts...)
	w.paste(w.first, w.manual.init)
	for _, h := range []worker{s.iad, s.fra} {
		h.region.workers = []worker{h}
		w.regions = append(w.regions, h.region)
		w.joinWorkers(h.region)
		run(t, h.region.edge, "systemctl enable --now nginx")
		d.joinProxy(h.region.edge, h.region.name, strings.Replace(d.guide.join, "caddy", "nginx", 1), "off")
	}
	run(t, w.first, "systemctl enable --now caddy")
	d.joinProxy(w.first, "iad", d.guide.join, "off")
	run(t, d.fra.Host, "docker run -d -p 8080 -l firebreak.app=shop -l firebreak.route="+shopName+" "+d.image(d.fra, "shop", v1))
	run(t, d.iad.Host, `install -D /usr/bin/busybox image/bin/sh; for tool in sleep cat wget; do ln -s sh image/bin/$tool; done
		useradd --create-home --groups docker,firebreak deployer`)
	return d
}

// scenario runs a subtest that begins with one working container of 'docker compose up'. It may be selected alone.
func (d *deployer) scenario(name string, play func()) {
	parent := d.t
	defer func() { d.t = parent }()
	parent.Run(name, func(t *testing.T) {
		d.t = t
		d.reset()
		d.project(withCheck)
		d.build(works)
		d.inProject("docker compose up -d; firebreak wait --served --timeout 1m shop-web-1")
		play()
	})
}

func (d *deployer) reset() {
	run(d.t, d.iad.Host, "docker ps -aq | xargs -r docker rm -f; docker volume prune -af; docker network prune -f")
}

// inProject runs a script as root in the project's directory.
func (d *deployer) inProject(script string) string {
	d.t.Helper()
	return run(d.t, d.iad.Host, inProject+script)
}

// project writes the Compose file. more has further labels, and then further keys of the service.
func (d *deployer) project(more string) {
	const start = `name: shop
services:
  web:
    image: shop-web
    ports: ["8080"]
    labels:
      firebreak.app: shop
      firebreak.route: shop.example.com
`
	d.write("compose.yaml", start+more)
}

func (d *deployer) write(name, text string) {
	must(d.t, d.iad.Write(d.t.Context(), "/srv/shop/"+name, []byte(text)))
}

// build moves the tag shop-web to a new image.
func (d *deployer) build(entrypoint string) {
	must(d.t, d.iad.Write(d.t.Context(), "image/start", []byte(entrypoint)))
	run(d.t, d.iad.Host, `tar -c --mode 755 -C image . | docker import -c 'ENTRYPOINT ["/bin/sh", "/start"]' - shop-web`)
}

func (d *deployer) containers() []string { return d.containersOf("web") }

func (d *deployer) containersOf(service string) []string {
	return slices.Sorted(slices.Values(strings.Fields(run(d.t, d.iad.Host, "docker ps -aq -f label=com.docker.compose.service="+service))))
}

// command runs a command as the user. Its output must have the words, and end with the exit code.
func (d *deployer) command(command string, code int, words ...string) string {
	d.t.Helper()
	out := d.inProject("code=0; " + asUser + command + " 2>&1 || code=$?; echo exit $code")
	d.t.Logf("%s\n%s", command, out)
	d.expect(out, code, words...)
	return out
}

func (d *deployer) expect(out string, code int, words ...string) {
	d.t.Helper()
	lacks := slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(out, word) })
	if lacks || !strings.HasSuffix(out, fmt.Sprint("exit ", code)) {
		d.t.Fatalf("want %q and exit %d:\n%s", words, code, out)
	}
}

// succeeds deploys an image. All containers must be new afterwards.
func (d *deployer) succeeds(entrypoint string, want int, options ...string) string {
	d.t.Helper()
	d.build(entrypoint)
	before := d.containers()
	out := d.command(d.guide.deploy+" "+strings.Join(options, " "), 0)
	after := d.containers()
	if len(after) != want || slices.ContainsFunc(after, func(id string) bool { return slices.Contains(before, id) }) {
		d.t.Fatalf("the containers were %v, and are %v: want %d new ones", before, after, want)
	}
	if volumes := strings.Fields(d.inProject("docker volume ls --quiet --filter name=firebreak")); len(volumes) > 1 {
		d.t.Errorf("more volumes are left than the kept release: %s", volumes)
	}
	if strings.Contains(out, "cannot") {
		d.t.Error("the deploy has left something out")
	}
	return out
}

// fails deploys an image. The command must give a reason, and leave the containers as they were.
func (d *deployer) fails(entrypoint, reason string, options ...string) {
	d.t.Helper()
	d.build(entrypoint)
	d.changesNothing(func() { d.command(d.guide.deploy+" "+strings.Join(options, " "), 1, reason) })
}

func (d *deployer) changesNothing(play func()) {
	d.t.Helper()
	before := d.containers()
	play()
	if after := d.containers(); !slices.Equal(before, after) {
		d.t.Fatalf("the containers were %v, and are %v", before, after)
	}
}

// routes returns steady traffic for the app, at a rate for each region.
func (d *deployer) routes(perSecond int) (routes []judge.Route) {
	every := time.Second / time.Duration(perSecond)
	for _, route := range []struct {
		at *hosttest.Host
		judge.Route
	}{
		{d.first, judge.Route{Region: "iad", Every: 2 * every}},
		{d.nginx, judge.Route{Region: "iad", Every: 2 * every}},
		{d.fra.Host, judge.Route{Region: "fra", Every: every}},
	} {
		route.Proxy = route.at.Name
		route.App = "shop"
		route.Send = judge.HTTP(route.at.IP+":80", judge.Request{Host: shopName, Path: "/"}, judge.Request{Host: shopName, Path: "/", Body: "an order"})
		poll.Until(d.t, route.Proxy+" routes shop", func() error { return route.Try(d.t.Context()).Check() })
		routes = append(routes, route.Route)
	}
	return routes
}

// sendTraffic returns the results of the requests that users sent during play.
func (d *deployer) sendTraffic(perSecond int, play func()) judge.Results {
	var log judge.Log
	stop := judge.Start(log.Record, d.routes(perSecond)...)
	defer stop()
	play()
	stop()
	for _, r := range d.regions {
		d.t.Logf("%s: %v", r.name, log.Results().Where(through(r)).Count())
	}
	return log.Results()
}

// underTraffic plays deploys while each region gets 50 requests a second. None may fail.
func (d *deployer) underTraffic(deploys ...func()) {
	results := d.sendTraffic(50, func() {
		for _, deploy := range deploys {
			deploy()
		}
	})
	must(d.t, results.Check())
}
