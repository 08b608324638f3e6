//go:build integration

package join_test

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/join"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/serve/join/token"
	"github.com/firebreak-dev/firebreak/internal/testkit/certtest"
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

func TestLeaveFinishesAfterAFailure(t *testing.T) {
	first, h := newFleet(t), newHost(t, "h2")
	_, err := first.leave(join.LeaveConfig{})
	wantError(t, err, "is the last", "--force")
	h.join(newToken(t, "--region", "iad"))
	first.systemctl("stop", config.RoleGlobal)
	_, err = h.leave(join.LeaveConfig{})
	wantError(t, err, "no global node answers", "--force")
	first.systemctl("start", config.RoleGlobal)
	first.join(token.Token{Role: config.RoleGlobal})

	before := h.state()
	first.systemctl("stop", config.RoleRegion)
	hole, err := net.Listen("tcp", first.ip+":7401") // it never answers
	must(t, err)
	_, err = h.leave(join.LeaveConfig{})
	wantError(t, err, "cannot be evicted", "TCP port 7401 from this host to the peer")
	hole.Close()
	first.systemctl("start", config.RoleRegion)

	// A host that refuses the global node, or lacks a file, is not revoked.
	ca := h.layout.Files(config.RoleRegion).CA
	must(t, os.Rename(ca, ca+".away"))
	_, err = h.leave(join.LeaveConfig{})
	wantError(t, err, "cannot use its certificate", "--force")
	must(t, os.Rename(ca+".away", ca))
	first.systemctl("stop", config.RoleGlobal)
	stop := serveAsStranger(t, first.ip+":7501")
	_, err = h.leave(join.LeaveConfig{})
	wantError(t, err, "no global node accepts this host", "--force")
	stop()
	first.join(token.Token{Role: config.RoleGlobal})
	if diff := cmp.Diff(before, h.state()); diff != "" {
		t.Fatalf("a refused leave has changed the host:\n%s", diff)
	}

	blocker := h.path("tls/region.joining.key") // a directory with a file cannot be removed
	must(t, os.MkdirAll(blocker+"/x", 0o700))
	_, err = h.leave(join.LeaveConfig{})
	wantError(t, err, "run this command again")
	must(t, os.RemoveAll(blocker))
	if left, err := h.leave(join.LeaveConfig{}); err != nil || len(left) != 1 || len(left[0].Warnings) > 0 {
		t.Errorf("%+v, %v", left, err)
	}
	if left, err := h.leave(join.LeaveConfig{}); err != nil || len(left) != 0 {
		t.Errorf("once more: %+v, %v", left, err)
	}
}

// serveAsStranger answers handshakes at an address with a certificate of another authority.
func serveAsStranger(t *testing.T, address string) (stop func()) {
	source, err := identity.Load(certtest.New(t, "acme").Files(identity.ID{Role: identity.Global, Name: "h1"}))
	must(t, err)
	l, err := tls.Listen("tcp", address, source.Public())
	must(t, err)
	server := &http.Server{ErrorLog: log.New(io.Discard, "", 0)}
	go server.Serve(l)
	return func() { server.Close() }
}
