//go:build integration

package template

import (
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.yaml.in/yaml/v3"

	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
	"github.com/firebreak-dev/firebreak/internal/testkit/need"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/edge/proxyconfig"
)

// sliceAPI plays the API server for the example kubernetes-apply.
type sliceAPI struct {
	mu      sync.Mutex
	slices  map[string][]string // addresses by name
	patches int
}

func (a *sliceAPI) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	a.mu.Lock()
	defer a.mu.Unlock()
	var body struct {
		Endpoints []struct{ Addresses []string }
	}
	selectors := strings.Split(r.URL.Query().Get("labelSelector")+","+r.URL.Query().Get("fieldSelector"), ",")
	switch {
	case r.Header.Get("Authorization") != "Bearer valid":
		http.Error(w, "who are you?", http.StatusUnauthorized)
	case r.Method == http.MethodDelete && selectors[0] == "endpointslice.kubernetes.io/managed-by=firebreak-import":
		maps.DeleteFunc(a.slices, func(name string, _ []string) bool {
			service, _, _ := strings.Cut(name, ".")
			return !slices.Contains(selectors, "metadata.name!="+name) && !slices.Contains(selectors, "kubernetes.io/service-name!="+service)
		})
	case r.Method == http.MethodPatch && yaml.NewDecoder(r.Body).Decode(&body) == nil:
		var addresses []string
		for _, e := range body.Endpoints {
			addresses = append(addresses, e.Addresses...)
		}
		a.slices[path.Base(r.URL.Path)] = addresses
		a.patches++
	default:
		http.Error(w, "bad request", http.StatusBadRequest)
	}
}

// importer runs the examples kubernetes-import and kubernetes-apply for an edge whose home is iad.
type importer struct {
	*fixture
	api sliceAPI
	job *job
}

func newImporter(t *testing.T) *importer {
	need.Program(t, "curl")
	im := &importer{fixture: &fixture{Router: routertest.Start(t), t: t, dir: t.TempDir()}}
	im.api.slices = map[string][]string{}
	server := httptest.NewTLSServer(&im.api)
	t.Cleanup(server.Close)
	host, port, _ := net.SplitHostPort(server.Listener.Addr().String())
	t.Setenv("KUBERNETES_SERVICE_HOST", host)
	t.Setenv("KUBERNETES_SERVICE_PORT", port)
	t.Setenv("PERIOD", "1")
	write(t, im.path("ca.crt"), string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})))
	write(t, im.path("namespace"), "shop")
	write(t, im.path("token"), "valid")
	script, _ := proxyconfig.Text("kubernetes-apply")
	write(t, im.path("apply"), strings.Replace(script, "connect-timeout = 2", "connect-timeout = 20", 1)) // for a busy machine
	text, _ := proxyconfig.Text("kubernetes-import")
	write(t, im.path("from"), strings.Replace(text, `every "1m"`, `env "PERIOD"`, 1))
	return im
}

// start begins like a new pod.
func (im *importer) start(apps ...string) {
	im.catalog, _ = im.Catalog(catalog.Config{Home: "iad"})
	spec := Spec{From: im.path("from"), To: im.path("to"), Reload: "cd " + im.dir + " && sh apply to ."}
	cfg := Config{Templates: []Spec{spec}, Catalog: im.catalog, Apps: apps}
	cfg.Apps.Watch(im.catalog)
	r, err := New(cfg)
	if err != nil {
		im.t.Fatal(err)
	}
	im.job = r.jobs[0]
	im.job.targets[0].inputs.newFile = true
	im.t.Cleanup(im.job.close)
}

func (im *importer) update() error { return errors.Join(im.job.update(im.t.Context(), time.Now())...) }

// want waits for the slices, and returns the number of writes since its last call.
func (im *importer) want(want map[string][]string) (patches int) {
	im.t.Helper()
	routertest.Eventually(im.t, "", func() string {
		if err := im.update(); err != nil {
			return err.Error()
		}
		im.api.mu.Lock()
		defer im.api.mu.Unlock()
		patches += im.api.patches
		im.api.patches = 0
		return cmp.Diff(want, im.api.slices)
	})
	return patches
}

func onPort(name string, port uint32) func(*regionv1.Machine) {
	return routertest.Serving(&regionv1.Service{Name: name, Port: port})
}

func TestImportHasOnlyTheBestMachinesThatKubernetesAccepts(t *testing.T) {
	im := newImporter(t)
	im.Set("web",
		healthy("iad", "a\"\n$(id)", "10.0.0.1"), healthy("iad", "b", "10.0.0.2", onPort("", 32768)),
		healthy("iad", "both", "", func(m *regionv1.Machine) { m.Addresses = []string{"fe80::1", "fd00::3", "10.0.0.3", "10.0.1.3"} }),
		healthy("iad", "suspect", "10.0.0.4", routertest.Suspect), healthy("ams", "far", "10.0.0.5"),
		healthy("iad", "odd", "10.0.0.6", onPort("a'\"\nb", 80)), healthy("iad", "local", "127.0.0.1"))
	im.Set("my_dns", healthy("ams", "a", "10.0.0.7", routertest.Serving(&regionv1.Service{Name: "DNS", Port: 53, Protocol: "udp"})))
	im.Set("far", healthy("iad", "a", "169.254.1.1"), healthy("ams", "b", "10.0.0.8"))
	im.start("web", "my_dns", "far", "absent")
	im.want(map[string][]string{
		"web.http.tcp-80-ipv4-0":    {"10.0.0.1", "10.0.0.3"},
		"web.http.tcp-80-ipv6-0":    {"fd00::3"},
		"web.http.tcp-32768-ipv4-0": {"10.0.0.2"},
		"my-dns.dns.udp-53-ipv4-0":  {"10.0.0.7"},
		"far.http.tcp-80-ipv4-0":    {"10.0.0.8"},
	})
	im.start()
	im.want(map[string][]string{})
}

func TestImportWritesChangesAtOnceAndEverythingInEachPeriod(t *testing.T) {
	im := newImporter(t)
	var machines []routertest.Machine
	var ips []string
	for i := range 1002 {
		ips = append(ips, fmt.Sprintf("10.0.%d.%d", i/200, 1+i%200))
		machines = append(machines, healthy("ams", ips[i], ips[i]))
	}
	im.Set("web", machines...)
	im.start("web")
	want := map[string][]string{"web.http.tcp-80-ipv4-0": ips[:1000], "web.http.tcp-80-ipv4-1": ips[1000:]}
	im.want(want)

	im.set("web", machines[:1001]...)
	want["web.http.tcp-80-ipv4-1"] = ips[1000:1001]
	if n := im.want(want); n != 1 {
		t.Errorf("a change of one slice caused %d writes", n)
	}
	t.Setenv("PERIOD", "2")
	if n := im.want(want); n != 2 {
		t.Errorf("a new period caused %d writes for two slices", n)
	}

	write(t, im.path("token"), "expired")
	im.set("web", healthy("ams", "a", "10.0.0.1", onPort("http", 81)))
	routertest.Eventually(t, true, func() bool { return strings.Contains(fmt.Sprint(im.update()), "who are you?") })
	write(t, im.path("token"), "valid")
	im.want(map[string][]string{"web.http.tcp-81-ipv4-0": {"10.0.0.1"}})
}

func TestANewImporterKeepsTheSlicesOfAnAppThatItCannotSee(t *testing.T) {
	im := newImporter(t)
	im.Set("web", healthy("ams", "a", "10.0.0.1"))
	im.start("web")
	before := map[string][]string{"web.http.tcp-80-ipv4-0": {"10.0.0.1"}}
	im.want(before)

	im.Silence("ams")
	im.Set("web")
	im.start("web")
	im.want(before)

	im.Set("web", healthy("iad", "b", "10.0.0.2", routertest.Suspect))
	im.want(map[string][]string{"web.http.tcp-80-ipv4-0": {"10.0.0.2"}})
	im.Set("web")
	im.want(map[string][]string{})
}

func TestANewImporterKeepsTheSlicesOfMachinesThatTheRouterHolds(t *testing.T) {
	im := newImporter(t)
	im.start("web")
	for _, held := range []catalog.View{
		{Whole: true, WasCovered: true, Idle: 1, Covered: true, Coming: true},
		{Whole: true, WasCovered: true, Idle: 1},
	} {
		seen := im.job.newSnapshot()
		seen.views["web"] = held
		services, err := newPass(im.job.targets[0].inputs, seen).kubernetesServices()
		if err != nil || services[0].Known {
			t.Errorf("%+v gives %+v and %v", held, services, err)
		}
	}
}

func TestImportRefusesAppsWithoutAServiceOfTheirOwn(t *testing.T) {
	im := newImporter(t)
	for apps, want := range map[string]string{"*": "list the apps", "a_b a-b": "share the Service a-b"} {
		im.start(strings.Fields(apps)...)
		routertest.Eventually(t, true, func() bool { return strings.Contains(fmt.Sprint(im.update()), want) })
	}
}
