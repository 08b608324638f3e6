package client_test

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/host/file/devfile"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/testkit/certtest"
)

// TestMain removes the user's settings from the environment of the tests.
func TestMain(m *testing.M) {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "FIREBREAK_") {
			os.Unsetenv(name)
		}
	}
	os.Setenv("XDG_CONFIG_HOME", os.DevNull)
	os.Setenv("XDG_STATE_HOME", "/nonexistent")
	os.Exit(m.Run())
}

// places sets up every source of addresses, each with addresses of its own. It returns the directory
// of the host's socket, and that of the dev fleet.
func places(t *testing.T) (socketDir, devDir string) {
	me := certtest.New(t, "acme").Files(identity.ID{Role: identity.Operator, Name: "me"})
	t.Setenv("FIREBREAK_CERT", me.Cert)
	t.Setenv("FIREBREAK_KEY", me.Key)
	t.Setenv("FIREBREAK_CA", me.CA)
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	all, err := client.ReadContexts()
	err = errors.Join(err,
		all.Set("prod", client.Settings{Router: []string{"prod:1"}, Cert: me.Cert, Key: me.Key, CA: me.CA}), all.Write())

	devDir = t.TempDir()
	dev := devfile.Dev{Fleet: "acme", Operator: &devfile.Identity{Cert: me.Cert, Key: me.Key, CA: me.CA}}
	dev.Nodes = []devfile.Node{
		{Role: "region", Region: "iad", Name: "w1", GRPC: "iad:1"}, {Role: "region", Region: "ams", Name: "w1", GRPC: "ams:1"},
		{Role: "router", Name: "r1", GRPC: "dev:1"},
	}
	socketDir, dirErr := os.MkdirTemp("", "fb") // a unix socket's path must be short
	socket, listenErr := net.Listen("unix", filepath.Join(socketDir, "region.sock"))
	if err := errors.Join(err, dev.Write(devDir), dirErr, listenErr); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { socket.Close(); os.Remove(socketDir) })
	return socketDir, devDir
}

func TestFlagsComeBeforeVariablesContextDevAndHost(t *testing.T) {
	socketDir, devDir := places(t)
	router := client.Settings{Router: []string{"flag:1"}}
	for _, c := range []struct {
		name          string
		cfg           client.Config
		variables     map[string]string
		routers, node string // an address, or a part of the error
	}{
		{name: "nothing", routers: "give --router", node: "region.sock"},
		{name: "dev runs", variables: map[string]string{devfile.EnvDir: devDir}, routers: "dev:1", node: "give --node or --socket"},
		{name: "--dev", cfg: client.Config{Dev: devDir}, variables: map[string]string{"FIREBREAK_ROUTER": "variable:1"},
			routers: "dev:1", node: "give --node or --socket"},
		{name: "variable", variables: map[string]string{"FIREBREAK_ROUTER": "variable:1", devfile.EnvDir: devDir},
			routers: "variable:1", node: "region.sock"},
		{name: "--context", cfg: client.Config{Context: "prod"}, variables: map[string]string{"FIREBREAK_ROUTER": "variable:1"},
			routers: "prod:1", node: "give --node or --socket"},
		{name: "--router", cfg: client.Config{Settings: router}, variables: map[string]string{"FIREBREAK_NODE": "variable:1"},
			routers: "flag:1", node: "give --node or --socket"},
		{name: "name in dev", cfg: client.Config{Dev: devDir, Settings: client.Settings{Node: "ams/w1"}},
			routers: "give --router", node: "ams:1"},
		{name: "ambiguous name", cfg: client.Config{Dev: devDir, Settings: client.Settings{Node: "w1"}},
			routers: "give --router", node: "give region/name"},
		{name: "two flags", cfg: client.Config{Settings: client.Settings{Router: router.Router, Node: "flag:2"}},
			routers: "cannot be used together", node: "cannot be used together"},
	} {
		t.Run(c.name, func(t *testing.T) {
			for name, value := range c.variables {
				t.Setenv(name, value)
			}
			c.cfg.SocketDir = socketDir
			asker, err := client.New(c.cfg)
			if err != nil {
				t.Fatal(err)
			}
			if got := fmt.Sprint(asker.Routers()); !strings.Contains(got, c.routers) {
				t.Errorf("routers: %s, want %s", got, c.routers)
			}
			if got := fmt.Sprint(asker.Node(client.Region)); !strings.Contains(got, c.node) {
				t.Errorf("node: %s, want %s", got, c.node)
			}
		})
	}
}
