package edge

import (
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
	"github.com/firebreak-dev/firebreak/router/edge/template"
)

func TestAnEdgeSaysWhyItDoesNotCount(t *testing.T) {
	t.Parallel()
	r := routertest.Start(t)
	busy, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer busy.Close()
	const counting = "{{with counting}}{{.Address}}{{end}}"
	for _, c := range []struct{ kind, count, template, want string }{
		{"", "", "", "DNS shows no requests"},
		{"", "", "own", "only routes are counted"},
		{"nginx", "", counting, "run 'firebreak join --proxy nginx'"},
		{"nginx", "off", counting, "proxy.count is off"},
		{"nginx", busy.LocalAddr().String(), counting, "a free port"},
		{"caddy", "127.0.0.1:0", "own", "the example caddy-routes"},
		{"haproxy", filepath.Join(t.TempDir(), "s"), counting, "start HAProxy"},
		{"caddy", "127.0.0.1:0", counting, ""}, // without any request
	} {
		t.Run(c.want, func(t *testing.T) {
			dir := t.TempDir()
			cfg := Config{Identity: r.Client, Routers: []string{r.Addr}, Proxy: backend.Proxy{Kind: c.kind, Count: c.count}}
			if c.template != "" {
				cfg.Templates = []template.Spec{{From: filepath.Join(dir, "from"), To: filepath.Join(dir, "to"), Reload: "true"}}
				if err := os.WriteFile(cfg.Templates[0].From, []byte(c.template), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			e, err := New(cfg)
			if err != nil {
				t.Fatal(err)
			}
			defer routertest.Run(t, e.Run)()
			routertest.Eventually(t, c.want, func() string {
				reason := e.notCounting()
				if c.want != "" && strings.Contains(reason, c.want) {
					return c.want
				}
				return reason
			})
		})
	}
}

func TestTheKeyOfTheProxysLinesOutlastsARestart(t *testing.T) {
	data := t.TempDir()
	if err := os.WriteFile(filepath.Join(data, countKeyFile), []byte(`cut "off`), 0o600); err != nil {
		t.Fatal(err)
	}
	first := loadCountKey(data)
	if second := loadCountKey(data); first != second || !validCountKey.MatchString(first) || first == loadCountKey("") {
		t.Errorf("got the keys %q and %q", first, second)
	}
}
