//go:build integration

package proxies

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/dev/realproxy"
	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
	"github.com/firebreak-dev/firebreak/internal/testkit/testapp"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/edge/template"
)

// deadMachine returns a machine whose host has no power.
func (h *oneHost) deadMachine(region, id string, changes ...func(*regionv1.Machine)) routertest.Machine {
	m, err := testapp.Open(judge.Machine{}, "127.0.0.1")
	h.must(err)
	h.t.Cleanup(m.Kill)
	h.must(m.DropPackets())
	service := routertest.Serving(&regionv1.Service{Name: "http", Port: uint32(m.Addr.Port())})
	return routertest.Healthy(region, id, "127.0.0.1", append(changes, service)...)
}

// renderDeadApp returns the file of an example. The app "up" answers, and the hosts of "dead" have no power.
func (h *oneHost) renderDeadApp(name string) (path string) {
	h.Set("up", h.machine("a"))
	h.Set("dead", h.deadMachine("iad", "a", routertest.Suspect), h.deadMachine("iad", "b", routertest.Suspect))
	text := example(name)
	text = strings.ReplaceAll(text, "listen 8080", "listen LISTEN") + "# end"
	path = h.path("rendered.yml")
	h.startEdge(template.Spec{From: h.write("template", text), To: path})
	routertest.Eventually(h.t, true, func() bool {
		rendered, _ := os.ReadFile(path)
		return strings.Contains(string(rendered), "# end")
	})
	return path
}

// checkTries sends one request for each app. count returns an app's tries in one line of tries.log.
func (h *oneHost) checkTries(want map[string]int, count func(line, app string) int) {
	h.await("up", "a")
	for app, wanted := range want {
		answer := h.get(app)
		got := 0
		routertest.Eventually(h.t, true, func() bool {
			log, _ := os.ReadFile(h.path("tries.log"))
			for line := range strings.Lines(string(log)) {
				got = max(got, count(line, app))
			}
			return got > 0
		})
		if got != wanted {
			h.t.Errorf("%s: %s after %d tries, want %d tries", app, answer, got, wanted)
		}
	}
}

func TestNginxGivesUpAfterTenTries(t *testing.T) {
	h := newOneHost(t, realproxy.Nginx)
	const main = `daemon off; pid pid; events {} http { log_format tries "$host $upstream_addr"; access_log tries.log tries; %s include %s; }`
	conf := h.write("nginx.conf", fmt.Sprintf(main, nginxTempPaths, h.renderDeadApp("nginx")))
	h.startProxy("-p", h.dir, "-e", "stderr", "-c", conf)
	h.checkTries(map[string]int{"dead": 10}, func(line, app string) int {
		if !strings.HasPrefix(line, app+" ") {
			return 0
		}
		return strings.Count(line, "127.0.0.1")
	})
}

func TestTraefikGivesUpAfterTwentyTries(t *testing.T) {
	h := newOneHost(t, realproxy.Traefik)
	h.startProxy("--entrypoints.web.address="+h.listen, "--providers.file.filename="+h.renderDeadApp("traefik"),
		"--log.filepath="+h.path("tries.log"), "--log.format=json", "--log.level=DEBUG", // the access log has no retries
		"--global.checkNewVersion=false", "--global.sendAnonymousUsage=false")
	h.checkTries(map[string]int{"dead": 20}, func(line, app string) (attempt int) {
		if _, rest, _ := strings.Cut(line, "New attempt "); strings.Contains(rest, "/"+app) {
			_, _ = fmt.Sscan(rest, &attempt) // without a number, the line does not count
		}
		return attempt
	})
}
