package join_test

import (
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/dev/loopback"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/installation"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/join"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/serve/join/token"
)

// bareHost returns a host without units and processes.
func bareHost(t *testing.T) *testHost {
	l, err := installation.Open(t.TempDir())
	must(t, err)
	return &testHost{t, l, "w1", loopback.Host()}
}

// joinSources runs join with sources and variables.
func (h *testHost) joinSources(t token.Token, s join.Sources, env map[string]string) ([]join.Result, error) {
	cfg := h.config(t)
	cfg.Sources = s
	cfg.Sources.Getenv = func(name string) string { return env[name] }
	return join.JoinAll(h.t.Context(), cfg)
}

func TestBadSourcesAreRefusedBeforeTheTokenIsUsed(t *testing.T) {
	h := bareHost(t)
	issuer := []string{h.ip + ":7501"} // nobody listens, so a call would wait
	region := token.Token{Role: config.RoleRegion, Fleet: "acme", Region: "iad", Globals: issuer}
	edge := token.Token{Role: config.RoleEdge, Fleet: "acme", Globals: issuer}
	env := map[string]string{"NOMAD_CACERT": h.path("no.pem")}
	for _, c := range []struct {
		token   token.Token
		sources join.Sources
		want    string
	}{
		{edge, join.Sources{Files: join.Auto}, "sources need a region node"},
		{token.Token{}, join.Sources{Files: join.Auto}, "a token is needed"},
		{region, join.Sources{Files: "~/services"}, "use an absolute path"},
		{region, join.Sources{Docker: "ssh://" + h.ip}, "want unix:///PATH"},
		{region, join.Sources{Consul: "http://" + h.ip + ":8500?token=x"}, "into $CONSUL_HTTP_TOKEN"},
		{region, join.Sources{Nomad: h.ip + ":4646"}, "$NOMAD_CACERT"},
	} {
		_, err := h.joinSources(c.token, c.sources, env)
		wantError(t, err, c.want)
		if files, _ := os.ReadDir(h.layout.Config); len(files) > 0 || exit.Code(err) != exit.Usage {
			t.Errorf("%+v: exit code %d, files %v", c.sources, exit.Code(err), files)
		}
	}
	taken, err := net.Listen("tcp", h.ip+":7802")
	must(t, err)
	defer taken.Close()
	_, err = h.joinSources(region, join.Sources{Files: join.Auto}, nil)
	wantError(t, err, "uses TCP port 7802")
}

// bareNode returns a bare host with the file of a region node.
func bareNode(t *testing.T) *testHost {
	h := bareHost(t)
	address, err := h.layout.FindAddress(t.Context(), h.ip, nil)
	must(t, err)
	text, _, err := h.layout.Draft(installation.Plan{
		Role: config.RoleRegion, Fleet: "acme", Region: "iad", Name: h.name, Address: address,
		Generation: "1-0000000000000001",
	})
	must(t, err)
	must(t, h.layout.Write(config.RoleRegion, text))
	return h
}

func TestJoinCopiesSecretsAndSaysWhichSourceAnswers(t *testing.T) {
	h := bareNode(t)
	env := map[string]string{"CONSUL_HTTP_ADDR": h.ip + ":8500", "CONSUL_HTTP_TOKEN": "s3cret"}
	results, err := h.joinSources(token.Token{}, join.Sources{Consul: join.Auto}, env)
	must(t, err)
	r := results[0]
	if diff := cmp.Diff([]join.SourceResult{{Name: "files", Answers: true}, {Name: "consul"}}, r.Sources); diff != "" {
		t.Errorf("sources (-want +got):\n%s", diff)
	}
	if !strings.Contains(strings.Join(r.Warnings, ""), "--consul=URL") || !strings.Contains(r.Run, "--role worker") {
		t.Errorf("no remedy or no command in %+v", r)
	}

	// Without the variables, all stays.
	results, err = h.joinSources(token.Token{}, join.Sources{Consul: join.Auto}, nil)
	must(t, err)
	f, err := h.layout.LoadWorker()
	must(t, err)
	secret := filepath.Join(h.layout.SecretsDir(), "consul.token")
	if want := (config.Agent{Address: h.ip + ":8500", TokenFile: secret}); f.Consul != want {
		t.Errorf("got %+v, want %+v", f.Consul, want)
	}
	info, err := os.Stat(secret)
	must(t, err)
	if results[0].Changed || info.Mode() != 0o600 || h.read("worker/consul.token") != "s3cret\n" ||
		strings.Contains(h.read("worker.toml"), "s3cret") {
		t.Errorf("changed %v, mode %v, worker.toml:\n%s", results[0].Changed, info.Mode(), h.read("worker.toml"))
	}

	_, err = h.leave(join.LeaveConfig{Role: config.RoleWorker})
	wantError(t, err, "the node does not answer", "--force")
	_, err = h.leave(join.LeaveConfig{Role: config.RoleWorker, Force: true})
	must(t, err)
	if _, err := os.Stat(secret); err == nil {
		t.Error("leave keeps the token")
	}
}
