//go:build integration

package sources

import (
	"fmt"
	"net"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/real"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// restWithThousandMachines checks that the role writes nothing in six rounds of checks, which include
// one full comparison. It returns the percentage of a core that the role took.
func restWithThousandMachines(t *testing.T) float64 {
	const machines, rounds = 1000, 6
	w := newWorld(t)
	var checks atomic.Int64
	server := &http.Server{Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) { checks.Add(1) })}
	defer server.Close()
	source := openFiles(w)
	source.start()
	for n := range machines {
		port := w.port()
		lis, err := net.Listen("tcp", w.address(port))
		w.must(err)
		go func() { _ = server.Serve(lis) }() // until Close
		w.write("services/"+name(n)+".toml", fmt.Sprintf("app = 'web'\nport = %d\ncheck = 'http:/healthz'\n", port))
	}
	w.startFleet()
	first := w.writes()
	w.startRole(source.tables())
	harness.Await(w.t, "all machines have started", func() error {
		started := 0
		for _, m := range w.machines() {
			if m.GetState() == regionv1.MachineState_MACHINE_STATE_STARTED {
				started++
			}
		}
		if started != machines {
			return fmt.Errorf("%d have", started)
		}
		return nil
	})

	writes, begun, goal := w.writes(), time.Now(), checks.Load()+machines*rounds
	before, _ := real.Usage(w.rolePID)
	harness.Await(w.t, "the rounds are over", func() error {
		if left := goal - checks.Load(); left > 0 {
			return fmt.Errorf("%d checks are left", left)
		}
		return nil
	})
	after, memory := real.Usage(w.rolePID)
	share := 100 * (after - before).Seconds() / time.Since(begun).Seconds()
	t.Logf("the start took %d changesets; at rest: %.1f %% of a core, %d MiB", writes-first, share, memory>>20)
	if n := w.writes() - writes; n != 0 {
		t.Errorf("%d writes at rest", n)
	}
	return share
}
