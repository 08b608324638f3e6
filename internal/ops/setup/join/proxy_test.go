//go:build integration

package join_test

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/join"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/serve/join/token"
	"github.com/firebreak-dev/firebreak/internal/testkit/exectest"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

const nginxRoutes = "etc/nginx/conf.d/zz-firebreak.conf"

// installNginx gives a host the real template, and an nginx that accepts everything.
func (h *testHost) installNginx() {
	must(h.t, os.CopyFS(h.path("usr/share/firebreak"), os.DirFS("../../../../router/edge/proxyconfig/files")))
	for name, text := range map[string]string{
		"bin/nginx":                             "#!/bin/sh\n",
		"bin/ss":                                "#!/bin/sh\n",
		"etc/nginx/nginx.conf":                  "include conf.d/*.conf;",
		"usr/share/firebreak/reload.sh":         "",
		"usr/share/firebreak/edge-as-root.conf": "",
	} {
		must(h.t, os.MkdirAll(filepath.Dir(h.path(name)), 0o700))
		must(h.t, os.WriteFile(h.path(name), []byte(text), 0o700))
	}
	h.t.Setenv("PATH", h.path("bin")+":"+os.Getenv("PATH"))
}

func TestAnEdgeGetsItsProxyWithOrWithoutAToken(t *testing.T) {
	h := newFleet(t) // its host also has a region node
	awaitStatus(t, "region iad h1")
	joinWith := func(with token.Token, proxy string) (warnings string, _ error) {
		cfg := h.config(with)
		cfg.Proxy.Kind = proxy
		results, err := join.JoinAll(h.enter(), cfg)
		if err != nil {
			return "", err
		}
		return strings.Join(results[0].Warnings, "\n"), nil
	}
	_, err := joinWith(token.Token{}, "nginx")
	wantError(t, err, "has no edge")
	_, err = joinWith(newToken(t, "--region", "iad"), "nginx")
	wantError(t, err, "--role edge")

	once := newToken(t, "--role", "edge", "--region", "iad", "--uses", "1")
	_, err = joinWith(once, "nginx")
	wantError(t, err, "install")
	if keys, _ := filepath.Glob(h.path("tls/edge*")); len(keys) > 0 {
		t.Errorf("the token was used: %q", keys)
	}
	h.installNginx()
	warnings, err := joinWith(once, "nginx")
	if err != nil || strings.Contains(warnings+h.read("edge.toml"), "apps =") {
		t.Fatal(warnings, err)
	}
	if !strings.Contains(warnings, "this host's global node") || !strings.Contains(warnings, "the CA's key") {
		t.Errorf("an edge runs as root on the first host, and join said %q", warnings)
	}
	harness.Await(t, "the edge writes the routes", func() error {
		_, err := os.Stat(h.path(nginxRoutes))
		return err
	})
	_, err = h.leave(join.LeaveConfig{Role: "edge"})
	if _, gone := os.Stat(h.path(nginxRoutes)); err != nil || gone == nil {
		t.Fatalf("the routes stay after leave: %v", err)
	}

	warnings, err = joinWith(newToken(t, "--role", "edge", "--region", "iad"), "")
	if file := h.read("edge.toml"); err != nil || strings.Contains(file, "apps =") || strings.Contains(file, "[proxy]") {
		t.Fatal(warnings, err, file)
	}
	h.edit("edge.toml", "\nrouters =", "\napps = ['web']\nrouters =")
	if warnings, err = joinWith(token.Token{}, "nginx"); err != nil || !strings.Contains(h.read("edge.toml"), "apps = ['web']") {
		t.Fatal(warnings, err)
	}
	testASecondEdgeWaitsForSettings(t, h)
}

func testASecondEdgeWaitsForSettings(t *testing.T, first *testHost) {
	const settings = "routes/shop.test+admin.conf"
	app, err := net.Listen("tcp", first.ip+":0")
	must(t, err)
	defer app.Close()
	_, port, _ := net.SplitHostPort(app.Addr().String())
	operator(t, "machine", "publish", "m1", "--app", "web", "--address", first.ip, "--port", port, "--route", "shop.test",
		"--socket", first.path("region.sock"))
	must(t, os.WriteFile(first.path(settings), []byte("deny all;"), 0o600))
	harness.AwaitCommands(t, "the router knows of the settings", first.reportsSettings)

	h := newHost(t, "e2")
	h.installNginx()
	cfg := h.config(newToken(t, "--role", "edge", "--region", "iad"))
	cfg.Proxy.Kind = "nginx"
	early := ""
	cfg.Note = func(text string) {
		if _, err := os.Stat(h.path(nginxRoutes)); err != nil {
			early += text
		}
	}
	results, err := join.JoinAll(h.enter(), cfg)
	must(t, err)
	if warnings := strings.Join(results[0].Warnings, "\n"); strings.Contains(warnings, "as root") {
		t.Errorf("this host has only an edge, and join said %q", warnings)
	}
	if !strings.Contains(early, "routes have settings files at h1") || !strings.Contains(early, "by a DNS challenge") {
		t.Errorf("before the proxy had routes, join said %q", early)
	}
	awaitStatus(t, "Route waits for its settings: e2")

	must(t, os.WriteFile(h.path(settings), []byte("# none"), 0o600))
	harness.AwaitCommands(t, "a file with a comment ends the warning", func() error {
		if r := exectest.Run(t, command("status")); r.Code != 0 || strings.Contains(r.Out, "its settings") {
			return errors.New(r.String())
		}
		return nil
	})
}

// reportsSettings returns nil once the router on this host has a report with a route's settings.
func (h *testHost) reportsSettings() error {
	f, err := h.layout.Load(config.RoleEdge)
	must(h.t, err)
	files := f.Shared().TLS.Files()
	address := f.(*config.Edge).Routers[0]
	c := client.Exactly(client.Settings{Node: address, Cert: files.Cert, Key: files.Key, CA: files.CA}, harness.Patience)
	return c.Ask(h.t.Context(), client.AnyRole, client.Endpoint{Address: address}, func(ctx context.Context, conn *client.Conn) error {
		s, err := conn.Router().Status(ctx, &routerv1.StatusRequest{})
		for _, r := range s.GetEdgeReports() {
			if len(r.GetFacts().GetRouteSettings().GetFiles()) > 0 {
				return nil
			}
		}
		return errors.Join(err, errors.New("no edge reports settings"))
	})
}
