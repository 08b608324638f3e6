//go:build integration

package cli_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/ops/steer/machineadmin"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	daemon "github.com/firebreak-dev/firebreak/region/worker"
)

// joinReplica starts a node whose daemon has a shared source with one pod.
func (f *joinedFleet) joinReplica(t *testing.T, line, name string) (socket string) {
	socket = f.joinWorker(line, name)
	pods := daemon.Source{Name: "pods", Local: true, Verify: true, Shared: true, Forgets: daemon.ForgetsNothing}
	pods.List = func(context.Context) ([]daemon.Machine, error) {
		return []daemon.Machine{{ID: "pod", App: "web"}}, nil
	}
	d, err := daemon.New(daemon.Config{Socket: filepath.Join(f.hosts[name].dir, "s"), Sources: []daemon.Source{pods}})
	f.check(err)
	var running sync.WaitGroup
	running.Go(func() { _ = d.Run(t.Context()) })
	t.Cleanup(running.Wait)
	return socket
}

// undrainCounts waits until a node knows that n machines depend on its worker. Then worker undrain must
// print that number.
func (f *joinedFleet) undrainCounts(name string, n int) {
	f.t.Helper()
	socket := filepath.Join(f.hosts[name].dir, "s")
	node := client.Exactly(client.Settings{Socket: socket}, client.DefaultTimeout)
	harness.Await(f.t, fmt.Sprintf("%d machines depend on %s", n, name), func() error {
		return node.AskNode(f.t.Context(), client.Region, func(ctx context.Context, conn *client.Conn) error {
			all, err := machineadmin.DependingOn(ctx, conn.Region(), name)
			if err == nil && len(all) != n {
				return fmt.Errorf("%d do", len(all))
			}
			return err
		})
	})
	f.ends(0, "worker undrain --socket "+socket+" "+longTimeout, fmt.Sprintf("%d machines are on it", n))
}

func TestTheCopiesOfAReplicaCountOnlyIfNoOtherStays(t *testing.T) {
	f := newLastingFleet(t)
	line, _ := f.newToken("--region iad")
	w1 := f.joinReplica(t, line, "w1")
	f.undrainCounts("w1", 1)
	w2 := f.joinReplica(t, line, "w2")
	f.sees(says("pod.w2"), "machine list --worker w2"+w1)
	f.sees(says("pod.w1"), "machine list --worker w1"+w2)
	f.undrainCounts("w1", 0)
	f.undrainCounts("w2", 0)
	f.sees(hasLine(`w1 .* ready\nw2 .* ready`), "host list")
	f.ends(exit.Failed, "leave w1 w2 --force", "1 machines", "--allow-shrink")

	f.hosts["w2"].stop()
	f.undrainCounts("w1", 1)
	f.awaitSilence("iad/w2")
	f.sees(says(f.hosts["w1"].grpc), "region list -o json") // or else w2 would be the last gateway
	if got := f.does("leave w2 " + longTimeout); says("were removed")(got) {
		t.Errorf("the pod stays, but: %v", got)
	}
}

func TestLeaveCountsTheRowsOfOwnedTables(t *testing.T) {
	f := newLastingFleet(t)
	line, _ := f.newToken("--region iad")
	w1, w2 := f.joinWorker(line, "w1"), f.joinWorker(line, "w2")
	f.sees(hasLine(`w1 .* ready\nw2 .* ready`), "host list")
	file := filepath.Join(t.TempDir(), "a.sql")
	f.check(os.WriteFile(file, []byte("-- firebreak: owned by worker\nCREATE TABLE volumes (worker TEXT NOT NULL, id TEXT NOT NULL, PRIMARY KEY (worker, id));"), 0o600))
	f.does("schema apply " + file + w2)
	f.does("exec INSERT/**/INTO/**/volumes/**/VALUES('w2','first'),('w2','last')" + w2)
	f.sees(says("last"), "query SELECT*FROM/**/volumes"+w1)
	f.ends(exit.Failed, "leave w2 --force", "(2 in volumes)", "--allow-shrink")

	f.hosts["w2"].stop()
	f.awaitSilence("iad/w2")
	f.sees(says(f.hosts["w1"].grpc), "region list -o json") // or else w2 would be the last gateway
	for _, command := range []string{"leave w2", "leave w2 --no-revoke", "worker evict w2"} {
		f.ends(exit.Failed, command+" "+longTimeout, "(2 in volumes)", "--allow-shrink")
	}
	if got := f.does("host list"); says("revoked")(got) {
		t.Errorf("a refused command has revoked the host: %v", got)
	}
	f.ends(0, "leave w2 --allow-shrink "+longTimeout, "iad/w2 has left")
	// The node may be stale for a moment, but none of its answers may have the rows.
	if got := f.sees(func(o outcome) bool { return ok(o) || says("last")(o) }, "query SELECT*FROM/**/volumes"+w1); says("last")(got) {
		t.Errorf("the rows stay: %v", got)
	}
}
