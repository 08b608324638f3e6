package reboot_test

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/ops/setup/reboot"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestTheHookAsksTheSocketOfTheWorkersFile(t *testing.T) {
	t.Chdir(t.TempDir()) // the path of a socket must be short
	must(t, os.WriteFile("worker.toml", []byte("socket = 'node.sock'\n[files]\ndir = 'services'\n"), 0o600))
	node, err := reboot.NodeOf("worker.toml")
	must(t, err)
	if _, err := node.EndBoot(t.Context(), &regionpb.EndBootRequest{}); err == nil {
		t.Errorf("without a node: %v", err)
	}

	listener, err := net.Listen("unix", "node.sock")
	must(t, err)
	server := grpc.NewServer()
	defer server.Stop()
	go server.Serve(listener)
	if _, err := node.EndBoot(t.Context(), &regionpb.EndBootRequest{}); !strings.Contains(fmt.Sprint(err), "node.sock lacks the call RegionService/EndBoot") {
		t.Errorf("with a node that lacks the method: %v", err)
	}
}

func TestTheSystemStateIsWhatSystemctlPrints(t *testing.T) {
	for script, want := range map[string]string{
		"echo running":                          "running",
		"echo stopping; exit 1":                 "stopping",
		"echo no bus >&2; exit 1":               "error",
		"echo no bus >&2; echo unknown; exit 1": "error",
	} {
		dir := t.TempDir()
		t.Setenv("PATH", dir)
		must(t, os.WriteFile(filepath.Join(dir, "systemctl"), fmt.Appendln(nil, "#!/bin/sh\n"+script), 0o700))
		got, err := reboot.SystemState(t.Context())
		if err != nil && strings.HasSuffix(err.Error(), "no bus") {
			got = "error"
		}
		if got != want {
			t.Errorf("%s: got %q and the error %v, want %s", script, got, err, want)
		}
	}
}
