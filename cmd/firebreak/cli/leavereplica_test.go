//go:build integration

package cli_test

import (
	"context"
	"path/filepath"
	"sync"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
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

func TestTheCopiesOfAReplicaCountOnlyIfNoOtherStays(t *testing.T) {
	f := newLastingFleet(t)
	line, _ := f.newToken("--region iad")
	w1 := f.joinReplica(t, line, "w1")
	f.sees(says("1 machines are on it"), "worker undrain"+w1)
	w2 := f.joinReplica(t, line, "w2")
	f.sees(says("pod.w2"), "machine list --worker w2"+w1)
	f.sees(says("pod.w1"), "machine list --worker w1"+w2)
	f.sees(says("0 machines are on it"), "worker undrain"+w1)
	f.sees(says("0 machines are on it"), "worker undrain"+w2)
	f.sees(hasLine(`w1 .* ready\nw2 .* ready`), "host list")
	f.ends(exit.Failed, "leave w1 w2 --force", "1 machines", "--allow-shrink")

	f.hosts["w2"].stop()
	f.sees(says("1 machines are on it"), "worker undrain"+w1)
	if got := f.sees(ok, "leave w2"); says("were removed")(got) {
		t.Errorf("the pod stays, but: %v", got)
	}
}
