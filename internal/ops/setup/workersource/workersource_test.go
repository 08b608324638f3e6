package workersource_test

import (
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/ops/setup/workersource"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

func TestEachSourceOpensUnderItsNameAndOnlyTheSilentOnesFail(t *testing.T) {
	dir := t.TempDir()
	socket := "unix://" + filepath.Join(dir, "none.sock")
	f := &config.Worker{
		Files: config.Files{Dir: dir}, Docker: config.Docker{Host: socket},
		Consul: config.Agent{Address: socket}, Nomad: config.Agent{Address: socket},
		Kubernetes: config.Kubernetes{Namespaces: []string{"shop"}, CA: filepath.Join(dir, "none.pem")},
	}
	sources, err := workersource.Open(f)
	if err != nil || len(sources) != 5 {
		t.Fatalf("%d sources, %v", len(sources), err)
	}
	problems := workersource.Ask(t.Context(), sources)
	for i, name := range f.Sources() {
		fails := slices.ContainsFunc(problems, func(p string) bool { return workersource.Fails(p, name) })
		if sources[i].Name != name || fails != (name != "files") {
			t.Errorf("%s is opened as %s; problems: %q", name, sources[i].Name, problems)
		}
	}
}

func TestAConfiguredAddressOutranksThatOfConsul(t *testing.T) {
	answers := map[string]string{
		"/v1/agent/self":     `{"Member": {"Addr": "198.51.100.11"}}`,
		"/v1/agent/services": `{"web": {"Service": "web", "Port": 80}}`,
		"/v1/agent/checks":   "{}",
	}
	agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, answers[r.URL.Path])
	}))
	defer agent.Close()
	for address, want := range map[string][]string{"": {"198.51.100.11"}, "192.0.2.11": nil} { // nil means the host's
		sources, err := workersource.Open(&config.Worker{Address: address, Consul: config.Agent{Address: agent.URL}})
		if err != nil {
			t.Fatal(err)
		}
		machines, err := sources[0].List(t.Context())
		if err != nil || len(machines) != 1 || !slices.Equal(machines[0].Addresses, want) {
			t.Errorf("with the address %q: got %+v, %v", address, machines, err)
		}
	}
}

func TestAPodFindsTheAPIServerInItsEnvironment(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusTeapot) }))
	defer server.Close()
	host, port, _ := net.SplitHostPort(server.Listener.Addr().String())
	t.Setenv("KUBERNETES_SERVICE_HOST", host)
	t.Setenv("KUBERNETES_SERVICE_PORT", port)
	dir := t.TempDir()
	k := config.Kubernetes{Namespaces: []string{"shop"}, CA: filepath.Join(dir, "ca"), TokenFile: filepath.Join(dir, "token")}
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	sources, err := workersource.Open(&config.Worker{Kubernetes: k})
	if err := errors.Join(err, os.WriteFile(k.CA, ca, 0o600), os.WriteFile(k.TokenFile, []byte("t"), 0o600)); err != nil {
		t.Fatal(err)
	}
	if got := workersource.Ask(t.Context(), sources); len(got) != 1 || !strings.Contains(got[0], "HTTP 418") {
		t.Errorf("got %q", got)
	}
}
