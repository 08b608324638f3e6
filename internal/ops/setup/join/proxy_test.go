//go:build integration

package join_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/ops/setup/join"
	"github.com/firebreak-dev/firebreak/internal/serve/join/token"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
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
	harness.Await(t, "the edge writes the routes", func() error {
		_, err := os.Stat(h.path(nginxRoutes))
		return err
	})
	_, err = h.leave(join.LeaveConfig{Role: "edge"})
	if _, gone := os.Stat(h.path(nginxRoutes)); err != nil || gone == nil {
		t.Fatalf("the routes stay after leave: %v", err)
	}

	warnings, err = joinWith(newToken(t, "--role", "edge", "--region", "iad"), "")
	if err != nil || !strings.Contains(warnings, "expose every app") || strings.Contains(h.read("edge.toml"), "[proxy]") {
		t.Fatal(warnings, err)
	}
	warnings, err = joinWith(token.Token{}, "nginx")
	if err != nil || !strings.Contains(warnings, "remove the key apps") {
		t.Fatal(warnings, err)
	}
	h.edit("edge.toml", `apps = ["*"]`, "")
	if warnings, err = joinWith(token.Token{}, "nginx"); err != nil || strings.Contains(warnings, "expose") {
		t.Fatal(warnings, err)
	}
}
