//go:build integration

package prometheus

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/file/devfile"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

const edgeFile = `fleet = %q
node = "e1"
data = "%[2]s/data"
routers = [%[3]q]
dns = { listen = "127.0.0.1:0" }
metrics = { listen = "127.0.0.1:0" }
tls = { cert = "%[2]s/e1.pem", key = "%[2]s/e1.key", ca = "%[2]s/ca.pem" }
`

// startEdge runs the edge e1 as a process, until it is killed or the test ends.
func startEdge(t *testing.T, devDir string, d devfile.Dev) (kill func()) {
	t.Helper()
	h := harness.New(t).AddHost("e1")
	h.Write(t, "edge.toml", fmt.Sprintf(edgeFile, d.Fleet, h.Dir, d.Of("router")[0].GRPC))
	h.Run(t, "tls", "issue", "--dir", filepath.Join(devDir, "ca"), "--role", "client", "--name", "e1", "--host", "127.0.0.1", "--out", h.Dir)
	h.Launch(t, "edge", h.RoleCommand("edge"))
	return h.KillAll
}

// losesEdge kills the edge, which stays a target with an alert until an operator forgets it.
func (p prometheus) losesEdge(dir string, kill func()) {
	p.t.Helper()
	shows := func(what, query string) {
		p.t.Helper()
		harness.Await(p.t, what, func() error { return p.has(query) })
	}
	shows("the edge's metrics arrive", `firebreak_edge_alarms{role="edge", node="e1", instance="edge/e1"}`)
	shows("none of them is dropped", `scrape_samples_scraped{role="edge"} == scrape_samples_post_metric_relabeling`)
	kill()
	p.fires("FirebreakEdgeDown e1")
	// Prometheus asks for the targets every second, so after five it has a list without a live edge.
	shows("the dead edge stays a target", `up{role="edge", node="e1"} == 0 and on (node) max_over_time(firebreak:edge_up[5s]) == 0`)
	p.panelsHaveData("table")
	if out, code := firebreak(p.t.Context(), "edge", "forget", "e1", "--dev", dir); code != exit.Complete {
		p.t.Fatal(out)
	}
	shows("the forgotten edge is no target", `absent(up{role="edge"})`)
}

// An edge decides what its /metrics says.
func TestAnEdgeCannotPoseAsARouterOrARegion(t *testing.T) {
	needPrometheus(t)
	mux := http.NewServeMux()
	mux.HandleFunc("/api/v1/targets/nodes", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `[{"targets": [%q], "labels": {"role": "edge", "node": "e1"}}]`, r.Host)
	})
	mux.HandleFunc("/metrics", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintln(w, `firebreak_disk_writable{role="region",region="fra",node="f1"} 0`)
		fmt.Fprintln(w, `firebreak_router_region_covered{role="router",region="fra"} 0`)
		fmt.Fprintln(w, `ALERTS{alertname="FirebreakNodeDown",alertstate="firing"} 1`)
	})
	srv := httptest.NewServer(mux)
	t.Cleanup(srv.Close)
	dir := t.TempDir()
	for _, args := range [][]string{{"init", "--fleet", "acme"}, {"issue", "--role", "client", "--name", "p", "--out", dir}} {
		if out, code := firebreak(t.Context(), append(append([]string{"tls"}, args...), "--dir", dir+"/ca")...); code != exit.Complete {
			t.Fatal(out)
		}
	}
	p := startPrometheus(t, devfile.Dev{
		Nodes:    []devfile.Node{{Role: "router", HTTP: srv.Listener.Addr().String()}},
		Operator: &devfile.Identity{Cert: dir + "/p.pem", Key: dir + "/p.key", CA: dir + "/ca.pem"},
	})
	harness.Await(t, "the edge is scraped", func() error { return p.has(`up{role="edge"} == 1`) })
	for _, query := range []string{`firebreak_disk_writable{role="edge", node="e1", region=""}`, `scrape_samples_post_metric_relabeling == 1`} {
		if err := p.has(query); err != nil {
			t.Error(err)
		}
	}
}
