//go:build integration

package upgrade

import (
	"context"
	"net"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// oldestNode answers Status as a node of protocol 2 does, and implements nothing else.
type oldestNode struct {
	regionv1.UnimplementedRegionServiceServer
}

func (oldestNode) Status(context.Context, *regionv1.StatusRequest) (*regionv1.StatusResponse, error) {
	return &regionv1.StatusResponse{Region: "iad", Node: "iad-1", Version: "0.2.0"}, nil
}

// Such a node would read the request to confirm as a list without machines.
func TestCommandsSayWhatANodeOfTheOldestProtocolLacks(t *testing.T) {
	program := harness.Build(t, "cmd/firebreak")
	socket := filepath.Join(t.TempDir(), "s")
	lis, err := net.Listen("unix", socket)
	harness.Check(t, err)
	server := grpc.NewServer()
	regionv1.RegisterRegionServiceServer(server, oldestNode{})
	go server.Serve(lis)
	defer server.Stop()
	for command, want := range map[string]string{"machine confirm": "firebreak machine reconcile", "status": "the 'follow' and 'machine confirm' commands"} {
		out, _ := exec.CommandContext(t.Context(), program, append(strings.Fields(command), "--socket", socket)...).CombinedOutput()
		if !strings.Contains(string(out), want) {
			t.Errorf("%s printed no %q:\n%s", command, want, out)
		}
	}
}
