//go:build integration

package join_test

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/dev/loopback"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/serve/join/renewal"
	"github.com/firebreak-dev/firebreak/internal/serve/join/token"
	"github.com/firebreak-dev/firebreak/internal/testkit/exectest"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	"github.com/firebreak-dev/firebreak/internal/testkit/need"
)

// runPod starts a process as the manifests do. Its settings were saved on Windows.
func (h *testHost) runPod(t token.Token, settings string) *exectest.Process {
	h.t.Setenv("POD_IP", h.ip)
	must(h.t, os.WriteFile(h.path("map"), []byte("\ufeffprobes = '${POD_IP}:7404'\r\n"+settings), 0o600))
	return h.run(t.Text(), "--address", h.ip, "--settings", h.path("map"))
}

func (h *testHost) awaitProbe(path string, code int) {
	h.t.Helper()
	request, err := http.NewRequest(http.MethodGet, "http://"+h.ip+":7404"+path, nil)
	must(h.t, err)
	request.Host = "pod.example.net"
	harness.AwaitCommands(h.t, fmt.Sprint(h.name, path, " gives ", code), func() error {
		answer, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
		if err != nil {
			return err
		}
		defer answer.Body.Close()
		if answer.StatusCode != code {
			return errors.New(answer.Status)
		}
		return nil
	})
}

// inPod runs a command in a mount namespace that has the directory $0 where a pod has its volume.
// It hides /run and /var/lib, so neither $0 nor the program may be there.
const inPod = `mount -t tmpfs none /run && mount -t tmpfs none /var/lib && ln -s "$0" /var/lib/firebreak && exec "$@"`

// awaitOwnStatus waits until 'firebreak status', without any address, lists the pod's process.
func (h *testHost) awaitOwnStatus() {
	need.Root(h.t, "mount the volume of a pod")
	unshare := need.Program(h.t, "unshare")
	h.t.Setenv("XDG_CONFIG_HOME", h.path("none"))
	h.t.Setenv("XDG_STATE_HOME", h.path("none"))
	harness.AwaitCommands(h.t, "status shows "+h.name, func() error {
		r := exectest.Run(h.t, exec.Command(unshare, "--mount", "sh", "-c", inPod, h.layout.Config, os.Getenv("TEST_PROGRAM"), "status", "-v"))
		if r.Code != 0 && r.Code != 4 || !strings.Contains(r.Out, " "+h.name+" ") {
			return errors.New(r.String())
		}
		return nil
	})
}

func TestEveryRoleRunsAsAPod(t *testing.T) {
	first := newFleet(t)
	ams := newToken(t, "--region", "ams")
	tokens := []token.Token{newToken(t, "--role", "router"), newToken(t, "--role", "edge"), newToken(t, "--role", "global")}

	first.systemctl("stop", config.RoleGlobal)
	h := newHost(t, first.name) // names repeat between regions
	service := loopback.Host() + ":30070"
	behindService := fmt.Sprintf("grpc = {listen = %q, advertise = %[1]q}\n", service)
	p := h.runPod(ams, behindService+"durability = 'os'")
	h.awaitProbe("/livez", http.StatusOK)
	h.awaitProbe("/startedz", http.StatusServiceUnavailable)
	first.systemctl("start", config.RoleGlobal)

	pods := []*testHost{h}
	for _, token := range tokens {
		other := newHost(t, string(token.Role)+"-pod")
		other.runPod(token, "")
		pods = append(pods, other)
	}
	for _, pod := range pods {
		for _, path := range []string{"/startedz", "/readyz", "/metrics"} {
			pod.awaitProbe(path, http.StatusOK)
		}
		pod.awaitProbe("/debug/pprof/", http.StatusNotFound)
		pod.awaitOwnStatus()
	}

	// The pod returns with a new address, fewer settings, a peer's token, and the modes of kubelet.
	p.Kill()
	keys, _ := filepath.Glob(h.path("tls/*.key"))
	for _, key := range keys {
		must(t, os.Chmod(key, 0o660))
	}
	h.ip = loopback.Host()
	ams.Name = "peer"
	h.runPod(ams, behindService)
	h.awaitProbe("/startedz", http.StatusOK)
	f, err := h.layout.Load(config.RoleRegion)
	must(t, err)
	if at := renewal.AddressesOf(f); at.GetGrpc() != service || at.GetGossip() != h.ip+":7400" || f.(*config.Region).Durability != "fsync" {
		t.Errorf("it runs with %+v", f)
	}
	for _, key := range []string{f.Shared().TLS.Key, renewal.HostKeyFile(f.Shared().TLS.Files())} {
		info, err := os.Stat(key)
		must(t, err)
		if info.Mode() != 0o600 {
			t.Errorf("%s has the mode %v", key, info.Mode())
		}
	}
}
