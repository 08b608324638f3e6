package router_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// switches writes the router's control file and waits until it is in force. An empty text
// removes the file.
func switches(t *testing.T, c routerv1.RouterServiceClient, data, text string) {
	t.Helper()
	path := filepath.Join(data, "control.toml")
	err := os.WriteFile(path, []byte(text), 0o600)
	if text == "" {
		err = os.Remove(path)
	}
	if err != nil {
		t.Fatal(err)
	}
	eventually(t, "the control file is obeyed", func() bool {
		s, err := c.Status(t.Context(), &routerv1.StatusRequest{})
		return err == nil && strings.Contains(strings.Join(s.GetAlarms(), "\n"), "switches are on in "+path) == (text != "")
	})
}

func TestADeniedAppGetsNoNewMachineAbroadUntilItIsAllowed(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "iad")
	r := w.regions["iad"]
	for _, app := range []string{"web", "api"} {
		r.set(app, 1)
		w.global.report("iad", app)
	}
	data := t.TempDir()
	c, _, _ := w.router(data, w.global.addr)
	ready(t, c, 1)
	got := watch(t, c, "web", "api")
	eventually(t, "both apps are announced", func() bool { return got.synced("web") != nil && got.synced("api") != nil })

	switches(t, c, data, "deny_app = [\"web\"]\n")
	r.replace("web", "web-0", "new")
	r.set("api", 2)
	eventually(t, "the end passes, and the other app goes on", func() bool {
		return len(holds(t, c)) == 1 && slices.Equal(got.known(), []string{"iad/api-0", "iad/api-1"})
	})
	if h := holds(t, c)[0]; h.GetMachine() != "new" || !h.GetDenied() {
		t.Errorf("the router lists %v", h)
	}
	if _, err := c.Lookup(t.Context(), &routerv1.LookupRequest{App: "web"}); status.Code(err) != codes.FailedPrecondition || !strings.Contains(err.Error(), data) {
		t.Errorf("lookup: %v, want a refusal that names the file", err)
	}
	if _, err := query(t.Context(), c, &routerv1.QueryRequest{Sql: "SELECT", Where: &routerv1.QueryRequest_App{App: "web"}}); status.Code(err) != codes.FailedPrecondition {
		t.Errorf("query: %v", err)
	}

	switches(t, c, data, "")
	eventually(t, "the new machine passes", func() bool { return slices.Contains(got.known(), "iad/new") })
}

func TestServeLastGoodKeepsTheDirectory(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "iad")
	w.regions["iad"].set("web", 1)
	w.global.report("iad", "web")
	data := t.TempDir()
	c, _, _ := w.router(data, w.global.addr)
	ready(t, c, 1)
	found := func(app string) bool {
		got, err := c.Lookup(t.Context(), &routerv1.LookupRequest{App: app})
		return err == nil && len(got.GetRegions()) == 1
	}
	following := func() bool {
		s, err := c.Status(t.Context(), &routerv1.StatusRequest{})
		return err == nil && s.GetGlobalNode() != ""
	}
	switches(t, c, data, "serve_last_good = true\n")
	eventually(t, "no global node is followed", func() bool { return !following() })
	w.regions["iad"].set("web", 0)
	w.global.report("iad", "web")
	if !found("web") {
		t.Error("the last good directory is not served")
	}
	switches(t, c, data, "")
	eventually(t, "a global node is followed again", following)
}

func TestADeniedGatewayIsLeft(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "iad")
	first := w.regions["iad"]
	first.set("web", 1)
	second := &region{name: "iad", apps: first.apps, moved: make(chan struct{})}
	w.serveRegion(second, w.host+":0")
	first.gateways = append(first.gateways, &globalv1.Gateway{Node: "iad-w2", Address: second.addr})
	w.global.report("iad", "web")
	data := t.TempDir()
	c, _, _ := w.router(data, w.global.addr)
	ready(t, c, 1)
	got := watch(t, c, "web")
	eventually(t, "the app is announced", func() bool { return got.synced("web") != nil })
	for node, gateways := range map[string][2]*region{"iad-w1": {first, second}, "iad-w2": {second, first}} {
		switches(t, c, data, "deny_node = [\""+node+"\"]\n")
		eventually(t, node+" is left for the other", func() bool {
			return gateways[0].interests("web") == 0 && gateways[1].interests("web") == 1
		})
	}
}
