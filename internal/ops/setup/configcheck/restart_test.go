package configcheck_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/configcheck"
	"github.com/firebreak-dev/firebreak/internal/testkit/certtest"
	"github.com/firebreak-dev/firebreak/router/edge/proxyconfig"
)

// caddyEdge is the configuration of an edge whose files are below DIR.
const caddyEdge = `fleet = "acme"
node = "e1"
data = "DIR/data"
routers = ["127.0.0.1:7601"]
[dns]
listen = "127.0.0.1:7753"
[proxy]
kind = "caddy"
http = ":80"
https = ":443"
certificates = "DIR/certificates"
settings = "DIR/routes"
[[template]]
from = "DIR/usr/share/firebreak/caddy-routes.Caddyfile.tmpl"
to = "DIR/firebreak.caddy"
[tls]
cert = %q
key = %q
ca = %q
`

// edgeHost is a directory with the files of an edge, and the only programs in PATH.
type edgeHost struct {
	t   *testing.T
	dir string
	tls identity.Files
}

func newEdgeHost(t *testing.T) edgeHost {
	dir, err := os.MkdirTemp("", "edge") // t.TempDir may have characters that [proxy] refuses
	h := edgeHost{t: t, dir: dir}
	h.must(err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	t.Setenv("PATH", dir+"/bin")
	h.tls = certtest.New(t, "acme").Files(identity.ID{Fleet: "acme", Role: identity.Client, Name: "e1"}, "shop.example.com")
	h.write("edge.toml", fmt.Sprintf(strings.ReplaceAll(caddyEdge, "DIR", dir), h.tls.Cert, h.tls.Key, h.tls.CA))
	h.write("routes/shop.example.com.caddy", "encode gzip\n")
	h.installCaddy("v2.11.2 h1:a")
	return h
}

func (h edgeHost) must(err error) {
	h.t.Helper()
	if err != nil {
		h.t.Fatal(err)
	}
}

func (h edgeHost) write(name, text string) {
	path := filepath.Join(h.dir, name)
	h.must(os.MkdirAll(filepath.Dir(path), 0o700))
	h.must(os.WriteFile(path, []byte(text), 0o700))
}

func (h edgeHost) read(path string) string {
	text, err := os.ReadFile(path)
	h.must(err)
	return string(text)
}

func (h edgeHost) remove(name string) { h.must(os.RemoveAll(filepath.Join(h.dir, name))) }

func (h edgeHost) edit(old, text string) {
	h.write("edge.toml", strings.Replace(h.read(h.dir+"/edge.toml"), old, text, 1))
}

func (h edgeHost) installCaddy(version string) { h.write("bin/caddy", "#!/bin/sh\necho "+version+"\n") }

func (h edgeHost) writeCertificate(dir string) {
	h.write(dir+"/shop.pem", h.read(h.tls.Cert)+h.read(h.tls.Key))
}

func (h edgeHost) check() (notes string, err error) {
	_, list, err := configcheck.File(h.t.Context(), "", h.dir+"/edge.toml")
	return strings.Join(list, "\n"), err
}

func TestARestartThatWouldDoHarmIsRefusedAndTheStepWorks(t *testing.T) {
	const listen = `listen = "127.0.0.1:7753"`
	example, _ := proxyconfig.Text("caddy-routes")
	for want, c := range map[string]struct{ harm, step func(edgeHost) }{
		"install a current Caddy": {
			func(h edgeHost) { h.installCaddy("2.6.2") },
			func(h edgeHost) { h.installCaddy("v2.11.1 h1:a") },
		},
		"all routes answer 503 until the directory proxy.settings exists": {
			func(h edgeHost) { h.remove("routes") },
			func(h edgeHost) { h.write("routes/README.md", "") },
		},
		"shop.example.com answers 503 until you fix": {
			func(h edgeHost) { h.write("routes/shop.example.com.caddy", "# caf\xe9\n") },
			func(h edgeHost) { h.write("routes/shop.example.com.caddy", "# café\n") },
		},
		"'# firebreak: replace' to keep its meaning": {
			func(h edgeHost) {
				h.write("data/routes.json", `{"fleet": "acme"}`)
				h.write("routes/shop.example.com+hook.caddy", "header A b\n")
			},
			func(h edgeHost) { h.write("routes/shop.example.com+hook.caddy", "# firebreak: replace\nheader A b\n") },
		},
		"'# firebreak: add' if it should get the wider settings": {
			func(h edgeHost) {
				h.write("data/routes.json", `{"fleet": "acme"}`)
				h.write("routes/_.example.com+admin.caddy", "header A b\n")
			},
			func(h edgeHost) { h.write("routes/shop.example.com.caddy", "# firebreak: add\nencode gzip\n") },
		},
		"blog.example.com.caddy.off closes the route": {
			func(h edgeHost) {
				h.write("data/routes.json", `{"fleet": "acme"}`)
				h.write("routes/blog.example.com.caddy.off", "")
			},
			func(h edgeHost) {
				h.must(os.Rename(h.dir+"/routes/blog.example.com.caddy.off", h.dir+"/routes/blog.example.com.caddy.disabled"))
			},
		},
		"restore the directory proxy.certificates": {
			func(h edgeHost) { h.writeCertificate(".firebreak.caddy.files") },
			func(h edgeHost) { h.writeCertificate("certificates") },
		},
		"would get no more changes: restore it": {
			func(h edgeHost) { h.edit("usr/share/firebreak", "mine") },
			func(h edgeHost) { h.write("mine/caddy-routes.Caddyfile.tmpl", example) },
		},
		"set dns." + listen: {
			func(h edgeHost) { h.edit(listen, `listen = ""`) },
			func(h edgeHost) { h.edit(`listen = ""`, listen) },
		},
	} {
		h := newEdgeHost(t)
		c.harm(h)
		if _, err := h.check(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
		c.step(h)
		if _, err := h.check(); err != nil {
			t.Errorf("after the step %q: %v", want, err)
		}
	}
}

func TestWhatOnlyTheEdgesOwnHostHasIsNoErrorElsewhere(t *testing.T) {
	h := newEdgeHost(t)
	h.remove("routes")
	h.remove("bin")
	for _, path := range []string{h.tls.Cert, h.tls.Key, h.tls.CA} {
		h.must(os.Remove(path))
	}
	if notes, err := h.check(); err != nil || !strings.Contains(notes, "caddy is not on this host") {
		t.Errorf("got %q, %v", notes, err)
	}
}
