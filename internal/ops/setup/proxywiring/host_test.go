package proxywiring

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/ops/setup/installation"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

// fakeProgram logs its call. It prints the file that is named after the program and its first argument,
// and fails if there is such a file with the ending .fails.
const fakeProgram = `#!/bin/sh
name=${0##*/}
cd "${0%/*}"
echo "$name $*" >>calls
[ ! -e "$name $1" ] || /bin/cat "$name $1"
[ ! -e "$name $1.fails" ]
`

// testHost is a directory with a joined edge, and a proxy as its package or its release leaves it.
type testHost struct {
	t      *testing.T
	layout installation.Layout
}

func newHost(t *testing.T, proxy string) testHost {
	dir, err := os.MkdirTemp("", "wiring") // t.TempDir may have characters that [proxy] refuses
	must(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	l, err := installation.Open(dir)
	must(t, err)
	l.Units = true
	h := testHost{t, l}
	for _, name := range []string{proxy, "systemctl", "ss", "ip", "iptables", "runuser"} {
		h.write("/bin/"+name, fakeProgram)
	}
	must(t, errors.Join(os.Symlink("/bin/sh", dir+"/bin/sh"), os.Symlink("/usr/bin/cut", dir+"/bin/cut")))
	t.Setenv("PATH", dir+"/bin")
	must(t, os.CopyFS(dir+shareDir, os.DirFS("../../../../router/edge/proxyconfig/files")))
	h.write(shareDir+"/edge-as-root.conf", "[Service]\nUser=root\n")
	h.write("/bin/caddy version", "v2.11.2 h1:a")
	h.write("/bin/caddy adapt", "{}")
	h.write("/bin/systemctl cat", "nginx -f $CONFIG "+caddyfile)
	if kinds[proxy].static != "" {
		h.write("/bin/systemctl cat.fails", "")
	}
	h.write(caddyfile, ":80 {\n\tfile_server\n}")
	h.write("/etc/nginx/nginx.conf", "http {\n\tinclude /etc/nginx/conf.d/*.conf;\n}\n")
	h.write(haproxyConfig, "frontend mine\n\tbind :8080\n")
	text, _, err := l.Draft(installation.Plan{Role: config.RoleEdge, Fleet: "acme", Name: "e1", Routers: []string{"127.0.0.1:7601"}})
	must(t, err)
	h.write("/edge.toml", string(text))
	return h
}

func (h testHost) read(path string) string { return read(h.layout.SystemPath(path)) }

func (h testHost) write(path, text string) {
	path = h.layout.SystemPath(path)
	must(h.t, os.MkdirAll(filepath.Dir(path), 0o700))
	must(h.t, os.WriteFile(path, []byte(text), 0o700))
}

func (h testHost) remove(path string) { must(h.t, os.RemoveAll(h.layout.SystemPath(path))) }

func (h testHost) plan(o Options) (*Plan, error) {
	return NewPlan(h.t.Context(), h.layout, o, []byte(h.read("/edge.toml")))
}

// wire starts a new log of calls.
func (h testHost) wire(o Options) *Plan {
	h.t.Helper()
	h.remove("/bin/calls")
	p, err := h.plan(o)
	must(h.t, err)
	must(h.t, p.Apply(h.t.Context()))
	return p
}

func (h testHost) called(words string) bool { return strings.Contains(h.read("/bin/calls"), words) }

func (h testHost) unwire() []string {
	f, err := h.layout.Load(config.RoleEdge)
	must(h.t, err)
	warnings, err := Remove(h.t.Context(), h.layout, f.(*config.Edge))
	must(h.t, err)
	return warnings
}

// etc returns the files of the proxies and of systemd.
func (h testHost) etc() map[string]string {
	files := map[string]string{}
	must(h.t, filepath.WalkDir(h.layout.SystemPath("/etc"), func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			files[path] = read(path)
		}
		return err
	}))
	return files
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantError(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Fatalf("got %v, want an error with %q", err, text)
	}
}
