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
	"github.com/firebreak-dev/firebreak/router/edge/proxyconfig"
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

// renderDeadApps returns the file of an example. Only the app "up" answers. The name of each other app
// says what the edge knows of its dead hosts.
func (h *oneHost) renderDeadApps(name string) (path string) {
	h.Set("up", h.machine("a"))
	h.Set("suspect", h.deadMachine("iad", "a", routertest.Suspect), h.deadMachine("iad", "b", routertest.Suspect))
	h.Set("silent", h.deadMachine("ams", "a"), h.deadMachine("ams", "b"))
	h.Set("half-silent", h.deadMachine("ams", "a"), h.deadMachine("iad", "b"))
	text, _ := proxyconfig.Text(name)
	text = strings.ReplaceAll(text, "listen 8080", "listen LISTEN") +
		`{{range apps}}{{range endpoints .}}{{if .Silent}}# silent machine{{end}}{{end}}{{end}}# end`
	path = h.path("rendered.yml")
	count := func(s string) func() int {
		return func() int {
			rendered, _ := os.ReadFile(path)
			return strings.Count(string(rendered), s)
		}
	}
	h.startEdge(template.Spec{From: h.write("template", text), To: path})
	routertest.Eventually(h.t, 1, count("# end"))
	h.Silence("ams")
	routertest.Eventually(h.t, 3, count("# silent machine"))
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

// A longer request could outlast the boot hook of a host that returns, and reach another app there.
func TestNginxGivesUpEarlyOnlyIfAllHostsSeemDown(t *testing.T) {
	h := newOneHost(t, realproxy.Nginx)
	const main = `daemon off; pid pid; events {} http { log_format tries "$host $upstream_addr"; access_log tries.log tries; %s include %s; }`
	conf := h.write("nginx.conf", fmt.Sprintf(main, nginxTempPaths, h.renderDeadApps("nginx")))
	h.startProxy("-p", h.dir, "-e", "stderr", "-c", conf)
	h.checkTries(map[string]int{"suspect": 4, "silent": 4, "half-silent": 10}, func(line, app string) int {
		if !strings.HasPrefix(line, app+" ") {
			return 0
		}
		return strings.Count(line, "127.0.0.1")
	})
}

func TestTraefikGivesUpEarlyOnlyIfAllHostsSeemDown(t *testing.T) {
	h := newOneHost(t, realproxy.Traefik)
	h.startProxy("--entrypoints.web.address="+h.listen, "--providers.file.filename="+h.renderDeadApps("traefik"),
		"--log.filepath="+h.path("tries.log"), "--log.format=json", "--log.level=DEBUG", // the access log has no retries
		"--global.checkNewVersion=false", "--global.sendAnonymousUsage=false")
	h.checkTries(map[string]int{"suspect": 7, "silent": 7, "half-silent": 20}, func(line, app string) (attempt int) {
		if _, rest, _ := strings.Cut(line, "New attempt "); strings.Contains(rest, "/"+app) {
			_, _ = fmt.Sscan(rest, &attempt) // without a number, the line does not count
		}
		return attempt
	})
}
