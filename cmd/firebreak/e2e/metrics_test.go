package e2e

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/firebreak-dev/firebreak/global"
	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/join/renewal"
	"github.com/firebreak-dev/firebreak/region/worker"
	"github.com/firebreak-dev/firebreak/router/edge"
)

const (
	metricsPage = "../../../docs/reference/metrics.md"
	metricsMark = "<!-- REWRITE=1 go test ./cmd/firebreak/e2e -run MetricsAreDocumented writes the rest. -->\n"
)

// The page lists what the roles register, with the help texts.
func TestMetricsAreDocumented(t *testing.T) {
	page, err := os.ReadFile(metricsPage)
	if err != nil {
		t.Fatal(err)
	}
	intro, got, _ := strings.Cut(string(page), metricsMark)
	want := metricsByRoles(newWorld(t, 1, "iad").registries())
	if os.Getenv("REWRITE") != "" {
		if err := os.WriteFile(metricsPage, []byte(intro+metricsMark+want), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("the page is out of date: run this test with REWRITE=1 (-want +got):\n%s", diff)
	}
}

// metricsByRoles returns a section for each set of roles that has metrics in common.
func metricsByRoles(registries map[string][]*prometheus.Registry) string {
	help, roles := map[string]string{}, map[string][]string{}
	for _, role := range []string{"region", "global", "router", "edge", "worker"} {
		for _, registry := range registries[role] {
			for name, text := range described(registry) {
				help[name], roles[name] = text, slices.Compact(append(roles[name], role))
			}
		}
	}
	sections := map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(help)) {
		sections[strings.Join(roles[name], ", ")] += fmt.Sprintf("- `%s`: %s\n", name, help[name])
	}
	titles := slices.Sorted(maps.Keys(sections))
	slices.SortStableFunc(titles, func(a, b string) int { return strings.Count(b, ",") - strings.Count(a, ",") })
	var out strings.Builder
	for _, title := range titles {
		fmt.Fprintf(&out, "\n## %s\n\n%s", title, sections[title])
	}
	return out.String()
}

var desc = regexp.MustCompile(`fqName: "(firebreak_[a-z0-9_]+)", help: "((?:[^"\\]|\\.)*)"`)

// described lists what a registry's collectors may give, with the help text.
func described(reg *prometheus.Registry) map[string]string {
	ch := make(chan *prometheus.Desc)
	go func() {
		reg.Describe(ch)
		close(ch)
	}()
	out := map[string]string{}
	for d := range ch {
		if m := desc.FindStringSubmatch(d.String()); m != nil {
			out[m[1]] = strings.ReplaceAll(m[2], `\"`, `"`)
		}
	}
	return out
}

// registries returns the metrics of every role, with all its optional parts.
func (w *world) registries() map[string][]*prometheus.Registry {
	w.t.Helper()
	daemon := prometheus.NewRegistry()
	none := func(context.Context) ([]worker.Machine, error) { return nil, nil }
	if _, err := worker.New(worker.Config{Sources: []worker.Source{{List: none}}, Metrics: daemon}); err != nil {
		w.t.Fatal(err)
	}
	out := map[string][]*prometheus.Registry{"global": {w.globalWithCheckpoints()}, "edge": {w.edge()}, "worker": {daemon}}
	for _, n := range w.Plan().Nodes {
		out[string(n.Role)] = append(out[string(n.Role)], w.Registry(n))
	}
	return out
}

// edge returns the metrics of an edge with all its interfaces.
func (w *world) edge() *prometheus.Registry {
	w.t.Helper()
	registry := prometheus.NewRegistry()
	issued, err := w.Issue(identity.ID{Role: identity.Client, Name: "counted"})
	if err != nil {
		w.t.Fatal(err)
	}
	id, err := identity.Open(identity.Config{Files: issued.Files(), Metrics: registry})
	if err != nil {
		w.t.Fatal(err)
	}
	renewal.Open(renewal.Config{Identity: id, Metrics: registry}) // as if it had joined
	e, err := edge.New(edge.Config{
		Identity: id, Routers: w.Plan().Addresses(devfleet.Router), Registry: registry,
		DNS: netip.MustParseAddrPort("127.0.0.1:0"), DNSDomain: "test", DNSRate: 1, XDS: "127.0.0.1:0",
	})
	if err != nil {
		w.t.Fatal(err)
	}
	ctx, stop := context.WithCancel(w.t.Context())
	stop()
	if err := e.Run(ctx); err != nil {
		w.t.Error(err)
	}
	return registry
}

// globalWithCheckpoints returns the metrics of a global node that writes checkpoints, as none
// of the world does.
func (w *world) globalWithCheckpoints() *prometheus.Registry {
	w.t.Helper()
	registry := prometheus.NewRegistry()
	id, err := w.Issue(identity.ID{Role: identity.Global, Name: "copied"})
	if err != nil {
		w.t.Fatal(err)
	}
	n, err := global.New(w.t.Context(), global.Config{
		Fleet: devfleet.FleetName, Node: "copied", Data: w.t.TempDir(), Identity: id, Gossip: "127.0.0.1:0", GRPC: "127.0.0.1:0", Admin: "127.0.0.1:0",
		Registry: registry, CheckpointDir: w.t.TempDir(), CheckpointChild: []string{"cat"},
	})
	if err != nil {
		w.t.Fatal(err)
	}
	ctx, stop := context.WithCancel(w.t.Context())
	stop()
	if err := n.Run(ctx); err != nil {
		w.t.Error(err)
	}
	return registry
}
