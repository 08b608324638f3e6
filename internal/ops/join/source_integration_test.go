//go:build integration

package join_test

import (
	"context"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/ops/join"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

func TestTheRoleLeavesTheMachinesOfAnotherDaemon(t *testing.T) {
	h := newFleet(t)
	node, err := h.layout.Load(config.RoleRegion)
	must(t, err)
	socket := node.(*config.Region).Socket
	text := fmt.Sprintf("socket = %q\n[files]\ndir = %q\n", socket, h.path("services"))
	must(t, os.WriteFile(h.path("worker.toml"), []byte(text), 0o600))
	var request regionv1.PublishRequest
	for _, source := range []string{"files", "docker", "consul", "nomad", "own"} {
		request.Machines = append(request.Machines, &regionv1.Machine{
			Id: source, App: "web", State: regionv1.MachineState_MACHINE_STATE_STARTED, Addresses: []string{h.ip},
			Metadata: fmt.Sprintf(`{"firebreak": {"source": %q}}`, source),
		})
	}
	must(t, client.Exactly(client.Settings{Socket: socket}, time.Minute).AskNode(h.enter(), client.Region,
		func(ctx context.Context, conn *client.Conn) error {
			_, err := conn.Region().Publish(ctx, &request)
			return err
		}))
	_, err = h.leave(join.LeaveConfig{Role: config.RoleWorker})
	wantError(t, err, "published 4 machines")
}
