package join_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/join"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/serve/join/token"
)

func TestJoinCopiesTheServerNameAndADirectoryOfCAs(t *testing.T) {
	h := bareNode(t)
	dir := t.TempDir()
	sources := join.Sources{Consul: h.ip, Nomad: h.ip}
	env := map[string]string{"CONSUL_TLS_SERVER_NAME": "server.dc1.consul", "NOMAD_TLS_SERVER_NAME": "client.global.nomad"}
	_, err := h.joinSources(token.Token{}, sources, env)
	must(t, err)
	if text := h.read("worker.toml"); strings.Contains(text, "server_name") {
		t.Errorf("without TLS, worker.toml has a name that turns TLS on:\n%s", text)
	}

	env["CONSUL_CAPATH"] = dir
	env["NOMAD_CAPATH"] = dir
	must(t, os.WriteFile(filepath.Join(dir, "README"), []byte("no certificate"), 0o600))
	wantError(t, h.checkSources(sources, env), "$CONSUL_CAPATH", "no readable file")

	var both string
	for _, name := range []string{"a.pem", "b.pem"} {
		ca, err := identity.NewAuthority("agents", time.Now())
		must(t, err)
		must(t, os.WriteFile(filepath.Join(dir, name), ca.CertPEM(), 0o600))
		both += string(ca.CertPEM())
	}
	env["NOMAD_CACERT"] = filepath.Join(dir, "b.pem")
	_, err = h.joinSources(token.Token{}, sources, env)
	must(t, err)
	f, err := h.layout.LoadWorker()
	must(t, err)
	want := config.Agent{Address: h.ip, CA: h.path("worker/consul-ca.pem"), ServerName: "server.dc1.consul"}
	if f.Consul != want || f.Nomad.ServerName != "client.global.nomad" {
		t.Errorf("worker.toml:\n%s", h.read("worker.toml"))
	}
	if got := h.read("worker/consul-ca.pem"); got != both {
		t.Errorf("the CAs of Consul are:\n%s", got)
	}
	if got := h.read("worker/nomad-ca.pem"); strings.Count(got, "BEGIN") != 1 {
		t.Errorf("the directory took precedence over the file:\n%s", got)
	}
}
