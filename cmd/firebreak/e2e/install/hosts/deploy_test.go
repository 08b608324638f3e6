//go:build idle

package hosts

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/testkit/external/hosttest"
)

// deployer has a worker without an operator's certificate, and two edges at home: Caddy and nginx.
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
)

func TestTwentyDeploysFailNoRequest(t *testing.T) {
	d := newDeployer(t)
	d.step("the first deploy has no old container", func() {
		d.project(withCheck + restarts)
		d.succeeds(works, 1)
	})
	d.step("twenty deploys", func() {
		var deploys []func()
		for replicas := 1; replicas <= 3; replicas++ {
			count := fmt.Sprintf("    deploy: {replicas: %d}\n", replicas)
			deploys = append(deploys,
				func() { d.project(withCheck + restarts + count); d.succeeds(works, replicas) },
				func() { d.fails(exitsAtOnce, "has exited") }, // it crash-loops
				func() { d.succeeds(startsLate, replicas) },
				func() { d.fails(neverPasses, "its state is starting", "--timeout 10") },
				func() { d.project(withCheck); d.fails(exitsAtOnce, "has exited") },
				func() { d.project(""); d.succeeds(works, replicas, "--pause 2") },
			)
		}
		d.underTraffic(append(deploys,
			func() { d.project(withCheck + "    scale: 2\n"); d.succeeds(works, 2) },
			func() { d.project(withCheck); d.succeeds(works, 2) },
		)...)
	})
	d.step("interruptions", func() { d.underTraffic(d.interrupt, d.kill, d.runTwice) })
	d.step("a stopped container is removed", func() {
		run(d.t, d.iad.Host, "docker stop "+d.containers()[0])
		d.succeeds(works, 1)
	})
	d.step("a container in a crash loop is replaced, and one that is no machine", func() {
		for _, keys := range []string{restarts, "      firebreak.enable: 'false'\n" + restarts} {
			d.project(keys)
			d.build(exitsAtOnce)
			run(d.t, d.iad.Host, "docker compose up -d")
			d.project(withCheck)
			d.succeeds(works, 1)
		}
	})
	d.step("a service that cannot run twice is refused", func() {
		d.project("    container_name: web\n")
		d.fails(works, "has a container_name")
		must(d.t, d.iad.Write(d.t.Context(), "compose.yaml", []byte("name: shop\nservices: {web: {image: shop-web, ports: ['81:8080']}}")))
		d.fails(works, "has a fixed host port")
		d.refusesChange(withCheck + renamedNetwork)
		d.project(withCheck)
	})
	d.step("a dead edge is named", func() {
		run(d.t, d.nginx, "systemctl stop firebreak-edge")
		d.fails(works, "no confirmation in time from edge-iad", "--timeout 5")
		d.succeeds(works, 1, "--ignore-edge edge-iad")
		d.succeeds(works, 1, "--ready")
	})
	d.step("no router runs", func() {
		run(d.t, d.first, "systemctl stop firebreak-router")
		d.succeeds(works, 1)
	})
}

// Unlike Debian's, a current Compose stops all containers of a network in order to change it.
func TestTheDeployScriptWorksWithACurrentCompose(t *testing.T) {
	d := newDeployer(t)
	d.upload(d.iad.Host, repository+".tools/current-compose/bin/docker-compose", "compose")
	t.Log(run(t, d.iad.Host, "install -D compose .docker/cli-plugins/docker-compose; docker compose version"))
	const two = withCheck + "    deploy: {replicas: 2}\n"
	d.project(two)
	d.succeeds(works, 2)
	d.underTraffic(
		func() { d.succeeds(startsLate, 2, "--pause 2") },
		func() { d.fails(exitsAtOnce, "has exited") },
		func() { d.refusesChange(two + "networks: {default: {labels: {changed: 'yes'}}}\n") },
		func() { d.refusesChange(two + renamedNetwork) },
	)
	run(t, d.iad.Host, "docker compose up -d")
	d.succeeds(works, 2, "--pause 2")

	const volume = two + "    volumes: [data:/data]\nvolumes: {data: {labels: {version: '%d'}}}\n" + renamedNetwork
	d.project(fmt.Sprintf(volume, 1))
	run(t, d.iad.Host, "docker compose up -d")
	d.refusesChange(fmt.Sprintf(volume, 2))
}

const renamedNetwork = "networks: {default: {name: other}}\n"

func (d *deployer) refusesChange(more string) {
	d.t.Helper()
	d.project(more)
	d.fails(works, "a network or a volume has changed")
}

func newDeployer(t *testing.T) *deployer {
	w := &world{t: t, manual: readManual(t), first: hosttest.New(t, "global-1")}
	iad := &region{name: "iad", edge: hosttest.New(t, "edge-iad")}
	d := &deployer{site: &site{world: w, guide: readHTTPSGuide(t), iad: worker{hosttest.New(t, "iad-1"), iad}}, nginx: iad.edge}
	iad.workers = []worker{d.iad}
	w.regions = []*region{iad}
	w.boot(w.hosts()...)
	w.install(w.hosts()...)
	w.paste(w.first, w.manual.init)
	w.joinWorkers(iad)
	for kind, h := range map[string]*hosttest.Host{"caddy": w.first, "nginx": d.nginx} {
		run(t, h, "systemctl enable --now "+kind)
		d.joinProxy(h, "iad", strings.Replace(d.guide.join, "caddy", kind, 1), "off")
	}
	run(t, d.iad.Host, "install -D /usr/bin/busybox image/bin/sh; ln -s sh image/bin/sleep")
	return d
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
	must(d.t, d.iad.Write(d.t.Context(), "compose.yaml", []byte(start+more)))
}

func (d *deployer) build(entrypoint string) {
	must(d.t, d.iad.Write(d.t.Context(), "image/start", []byte(entrypoint)))
	run(d.t, d.iad.Host, `tar -c --mode 755 -C image . | docker import -c 'ENTRYPOINT ["/bin/sh", "/start"]' - shop-web`)
}

func (d *deployer) containers() []string {
	return slices.Sorted(slices.Values(strings.Fields(run(d.t, d.iad.Host, "docker ps --all --quiet"))))
}

// succeeds deploys an image. All containers must be new afterwards.
func (d *deployer) succeeds(entrypoint string, want int, options ...string) {
	d.t.Helper()
	d.build(entrypoint)
	before := d.containers()
	d.paste(d.iad.Host, d.guide.deploy+" "+strings.Join(options, " "))
	after := d.containers()
	if len(after) != want || slices.ContainsFunc(after, func(id string) bool { return slices.Contains(before, id) }) {
		d.t.Fatalf("the containers were %v, and are %v: want %d new ones", before, after, want)
	}
	if volumes := run(d.t, d.iad.Host, "docker volume ls --quiet"); volumes != "" {
		d.t.Errorf("volumes are left: %s", volumes)
	}
}

// fails deploys an image. The script must give a reason, and leave the containers as they were.
func (d *deployer) fails(entrypoint, reason string, options ...string) {
	d.t.Helper()
	d.build(entrypoint)
	d.changesNothing(d.guide.deploy+" "+strings.Join(options, " ")+" 2>&1 || echo exit $?", reason)
}

func (d *deployer) changesNothing(script, reason string) {
	d.t.Helper()
	before := d.containers()
	out := d.paste(d.iad.Host, script)
	if after := d.containers(); !strings.Contains(out, reason) || !strings.HasSuffix(out, "exit 1") || !slices.Equal(before, after) {
		d.t.Fatalf("the containers were %v, and are %v; want no change, %q and exit 1:\n%s", before, after, reason, out)
	}
}

// inBackground starts a deploy in a process group of its own, as a terminal does, and waits for a line of its output.
func (d *deployer) inBackground(line string) string {
	return fmt.Sprintf("set -m; : >log; %s >log 2>&1 & until grep -q '%s' log; do kill -0 $!; sleep 0.05; done; ", d.guide.deploy, line)
}

// interrupt presses Ctrl-C while the old containers are drained.
func (d *deployer) interrupt() {
	d.build(works)
	d.changesNothing(d.inBackground("Gone from")+"kill -INT -$!; wait $! || code=$?; cat log; echo exit $code", "the old containers stay")
}

func (d *deployer) kill() {
	run(d.t, d.iad.Host, d.inBackground("Gone from")+"kill -KILL -$!; wait $! || true")
	if got := d.containers(); len(got) != 4 {
		d.t.Fatalf("the killed deploy has left %v, want four containers", got)
	}
	d.succeeds(works, 2)
}

func (d *deployer) runTwice() {
	find(d.t, run(d.t, d.iad.Host, d.inBackground("waiting for")+d.guide.deploy+" 2>&1 || wait $!"), "(another deploy of web is running)")
	if got := d.containers(); len(got) != 2 {
		d.t.Fatalf("the containers are %v, want two", got)
	}
}

// underTraffic plays deploys while both proxies get requests. None may fail.
func (d *deployer) underTraffic(deploys ...func()) {
	var routes []judge.Route
	for _, h := range []*hosttest.Host{d.first, d.nginx} {
		send := judge.HTTP(h.IP+":80", judge.Request{Host: shopName, Path: "/"}, judge.Request{Host: shopName, Path: "/", Body: "an order"})
		route := judge.Route{Proxy: h.Name, Region: "iad", App: "shop", Send: send, Every: requestEvery}
		must(d.t, route.Try(d.t.Context()).Check()) // the last deploy has waited for this
		routes = append(routes, route)
	}
	var events []event
	for i, deploy := range deploys {
		events = append(events, event{fmt.Sprint("deploy ", i+1), func(*world) { deploy() }})
	}
	must(d.t, d.judgeRoutes(routes, events...).Check())
}
