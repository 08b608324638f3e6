//go:build idle

package hosts

import (
	"fmt"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/external/hosttest"
)

const fleetProject = `name: shop
services:
  web:
    image: shop-web:${TAG}
    ports: ["8080"]
    labels: {firebreak.app: shop, firebreak.route: shop.example.com}
    depends_on:
      migrate: {condition: service_completed_successfully}
  migrate:
    image: shop-web:${TAG}
    entrypoint: [/bin/sh, -c, "echo ${TAG} >>/log/migrations"]
    volumes: ["/srv/shop:/log"]
`

// The guide's hosts a1 and a2 are in iad, and b1 is in fra. Nothing listens at b2.
func TestOneCommandDeploysAFleet(t *testing.T) {
	d := newDeployer(t)
	second := worker{hosttest.New(t, "iad-2"), d.iad.region}
	d.boot(second.Host)
	d.install(second.Host)
	d.joinWorkers(&region{name: "iad", workers: []worker{second}})
	run(t, d.fra.Host, "docker ps -aq | xargs docker rm -f")

	workers := []worker{d.iad, second, d.fra}
	key := run(t, d.first, "ssh-keygen -q -t ed25519 -N '' -f ~/.ssh/id_ed25519; cat ~/.ssh/id_ed25519.pub")
	config := "StrictHostKeyChecking accept-new\nHost b2\nHostName 127.0.0.1\n"
	for i, h := range workers {
		config += fmt.Sprintf("Host %s\nHostName %s\n", []string{"a1", "a2", "b1"}[i], h.IP)
		must(t, h.Write(t.Context(), "/root/.ssh/authorized_keys", []byte(key)))
		must(t, h.Write(t.Context(), "/srv/shop/compose.yaml", []byte(fleetProject)))
		run(t, h.Host, "systemctl start ssh; install -D /usr/bin/busybox image/bin/sh")
		for tag, status := range map[string]int{"v1": 200, "v2": 200, "v3": []int{200, 200, 500}[i]} {
			entrypoint := fmt.Sprintf(`["/machine", "-app", "shop", "-region", %q, "-worker", %q, "-drain", "0s", "-status", "%d"]`, h.region.name, h.Name, status)
			run(t, h.Host, fmt.Sprintf("tar -c --mode 755 -C image . | docker import -c 'ENTRYPOINT %s' - shop-web:%s", entrypoint, tag))
		}
		run(t, h.Host, inProject+"TAG=v1 docker compose up -d; firebreak wait --served --timeout 1m shop-web-1")
	}
	must(t, d.first.Write(t.Context(), "/root/.ssh/config", []byte(config)))

	command := block(t, readPage(t, "docs/guides/deployfleet.md"), "sh") + " --pause 2"
	deploy := func(command string, code int, trials int, words ...string) {
		out := run(t, d.first, "code=0; "+command+" 2>&1 || code=$?; echo exit $code")
		t.Logf("%s\n%s", command, out)
		d.expect(out, code, words...)
		if got := strings.Count(out, "with at most 5%"); got != trials {
			t.Errorf("%d hosts have run a trial, want %d", got, trials)
		}
	}
	expectRelease := func(tag string, migrations ...string) {
		for i, h := range workers {
			got := strings.Fields(run(t, h.Host, "docker ps -f label=com.docker.compose.service=web -q | xargs docker inspect -f '{{.Image}}'"))
			if want := run(t, h.Host, "docker inspect -f '{{.Id}}' shop-web:"+tag); len(got) != 1 || got[0] != want {
				t.Errorf("%s runs %v, want only %s", h.Name, got, tag)
			}
			if got := run(t, h.Host, "xargs </srv/shop/migrations"); got != migrations[i] {
				t.Errorf("%s has run the migrations %q, want %q", h.Name, got, migrations[i])
			}
		}
	}

	d.underTraffic(func() { deploy(command, 4, 2, "--hosts root@b2") })
	expectRelease("v2", "v1 v2", "v1", "v1")

	d.underTraffic(func() { deploy(command+" --rollback", 4, 0) })
	expectRelease("v1", "v1 v2", "v1", "v1")

	results := d.sendTraffic(50, func() {
		deploy(strings.Replace(command, "TAG=v2", "TAG=v3", 1), 1, 2, "worse at root@b1", "taken-back")
	})
	must(t, results.Where(through(d.iad.region)).Check())
	if failed := results.Count().Failed; failed > 20 {
		t.Errorf("%d requests have failed", failed)
	}
	expectRelease("v1", "v1 v2 v3", "v1", "v1")
}
