package catalog_test

import (
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/loopback"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/installation"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/serve/join/renewal"
	"github.com/firebreak-dev/firebreak/internal/testkit/exectest"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/fleettest"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/region"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func readText(t *testing.T, path string) string {
	t.Helper()
	data, err := os.ReadFile(path)
	must(t, err)
	return string(data)
}

// writeJoinDir puts a certificate and the address of a router where `firebreak join --dir` does.
func writeJoinDir(t *testing.T, dir string, from identity.Files, router string) {
	t.Helper()
	layout, err := installation.Open(dir)
	must(t, err)
	to := layout.Files(config.RoleEdge)
	learned, err := json.Marshal(renewal.Learned{Routers: []string{router}})
	must(t, err)
	must(t, os.MkdirAll(filepath.Dir(to.Cert), 0o700))
	for path, text := range map[string]string{
		to.Cert: readText(t, from.Cert), to.Key: readText(t, from.Key), to.CA: readText(t, from.CA), renewal.LearnedFile(to): string(learned),
	} {
		must(t, identity.ReplaceFile(path, []byte(text), 0o600))
	}
}

func TestACatalogFollowsANewRouterInItsJoinDir(t *testing.T) {
	t.Parallel()
	e, dir := newEdge(t), t.TempDir()
	files := e.ca.Files(edgeID)
	old := e.router("r1", machine("1"), live, synced(true))
	writeJoinDir(t, dir, files, old.addr)
	c, _ := start(t, catalog.Config{JoinDir: dir})
	until(t, c, "one machine", func(v catalog.View) bool { return len(v.Endpoints) == 1 })

	writeJoinDir(t, dir, files, e.router("r2", machine("1"), machine("2"), live, synced(true)).addr)
	old.stop()
	until(t, c, "two machines", func(v catalog.View) bool { return len(v.Endpoints) == 2 })
}

func TestTheHomeDefaultsToThatOfTheJoin(t *testing.T) {
	iad := identity.Home{Certified: true, Region: "iad"}
	for _, test := range []struct {
		certified                    identity.Home
		joined, given, want, refusal string
	}{
		{joined: "iad", want: "iad"},
		{joined: "iad", given: "ams", want: "ams"},
		{},
		{certified: iad, want: "iad"},
		{certified: iad, joined: "ams", want: "iad"},
		{certified: iad, given: "iad", want: "iad"},
		{certified: iad, given: "ams", refusal: "is for the home iad"},
		{certified: identity.Home{Certified: true}, given: "ams", refusal: "without a home"},
	} {
		dir := t.TempDir()
		writeJoinDir(t, dir, newEdge(t).ca.EdgeFiles("p", test.certified), "127.0.0.1:1")
		layout, err := installation.Open(dir)
		must(t, err)
		text, _, err := layout.Draft(installation.Plan{
			Role: config.RoleEdge, Fleet: "acme", Name: "p", Home: test.joined, Routers: []string{"127.0.0.1:1"}, CertificateOnly: true,
		})
		must(t, err)
		must(t, os.WriteFile(layout.ConfigFile(config.RoleEdge), text, 0o600))
		c, err := catalog.New(catalog.Config{JoinDir: dir, Home: test.given})
		if test.refusal != "" {
			if err == nil || !strings.Contains(err.Error(), test.refusal) {
				t.Errorf("%+v: got %v", test, err)
			}
			continue
		}
		must(t, err)
		if got := c.Home(); got != test.want {
			t.Errorf("%+v: got %q", test, got)
		}
	}
}

func TestAWrongJoinDirIsExplained(t *testing.T) {
	for want, cfg := range map[string]catalog.Config{
		"--certificate-only":   {JoinDir: t.TempDir()},
		"leave out the fields": {JoinDir: t.TempDir(), Cert: "proxy.pem"},
	} {
		if _, err := catalog.New(cfg); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestThePackageCommentShowsTheExample(t *testing.T) {
	program := strings.NewReplacer("package catalog_test", "package main", "func Example()", "func main()").Replace(readText(t, "example_test.go"))
	want := ""
	for line := range strings.Lines(program) {
		want += strings.TrimRight("//\t"+line, "\t\n") + "\n"
	}
	if !strings.Contains(readText(t, "doc.go"), want) {
		t.Errorf("doc.go does not have this program:\n%s", want)
	}
}

// The example runs until a signal, so it gets a process of its own.
func TestTheExampleIsAProxyAndACanary(t *testing.T) {
	if dir := os.Getenv("TEST_EXAMPLE_DIR"); dir != "" {
		os.Args = []string{"proxy", os.Getenv("TEST_EXAMPLE_LISTEN"), dir}
		Example()
		return
	}
	t.Parallel()
	app := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "hello") }))
	defer app.Close()
	at := app.Listener.Addr().(*net.TCPAddr)
	f := fleettest.New(t)
	global, _ := f.Global("g1")
	f.Reconcile(f.Node("iad", "w1", func(c *region.Config) { c.Globals = []string{global.GRPC} }), &regionv1.Machine{
		Id: "1", App: "web", State: regionv1.MachineState_MACHINE_STATE_STARTED,
		Addresses: []string{at.IP.String()}, Services: []*regionv1.Service{{Name: "http", Port: uint32(at.Port)}},
	})
	router, _ := f.Router("r1", global.GRPC)
	dir, listen := t.TempDir(), loopback.Host()+":8080"
	writeJoinDir(t, dir, f.Files(identity.ID{Role: identity.Client, Name: "proxy-1"}), router)

	cmd := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$", "-test.timeout=5m")
	cmd.Env = append(os.Environ(), "TEST_EXAMPLE_DIR="+dir, "TEST_EXAMPLE_LISTEN="+listen)
	example := &exectest.Process{Log: filepath.Join(t.TempDir(), "log")}
	must(t, example.Start(cmd))
	defer func() {
		example.Kill()
		t.Log(example.Tail())
	}()

	fleettest.Eventually(t, "the example forwards a request", func() bool {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+listen, nil)
		must(t, err)
		request.Host = "web.example.com"
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return false
		}
		defer response.Body.Close()
		body, _ := io.ReadAll(response.Body)
		return string(body) == "hello"
	})
	routerClient := f.RouterClient(router)
	fleettest.Eventually(t, "the example is a canary", func() bool {
		got, _ := routerClient.ListCanaries(t.Context(), &routerv1.ListCanariesRequest{})
		return len(got.GetCanaries()) == 1 && got.GetCanaries()[0].GetChecks() && got.GetCanaries()[0].GetState() == "ready"
	})
	must(t, example.Signal(syscall.SIGTERM))
	if code := example.Wait(time.Minute); code != 0 {
		t.Errorf("after SIGTERM, it exits with %d", code)
	}
}
