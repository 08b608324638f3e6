//go:build alone

package session

import (
	"context"
	"flag"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/session/ctlsocket"
)

var migrations = flag.Int("migrations", 100, "machines that move in TestMachinesMoveWhileTheyServe, up to 10 a second")

// movingFaults come one after the other, again for every hundred machines.
var movingFaults = []string{"loss region iad 5%", "kill node iad/iad-2", "heal", "partition node ams/ams-3", "heal"}

// Machines move all the time, inside and across regions, while requests reach them
// through the edges, and nodes, links and a host fail: no request fails, none reaches a
// copy that has stopped, and at rest every machine has one place.
func TestMachinesMoveWhileTheyServe(t *testing.T) {
	s := two(t, "")
	s.Spec.Workers = 3
	s.Requests, s.Moves, s.ExitAfter, s.warm = 100, 10, 0, true
	s.foundWithin = 10 * time.Second // as is promised: every app has a machine that moved just now
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	done := begin(ctx, t, s, s.ready)
	call := func(command string) error {
		return ctlsocket.Call(t.Context(), s.Data, strings.Fields(command), func(line string) { t.Log(line) })
	}
	await(t, done, func() bool { return call("migrate web ams") == nil }) // at first the fleet has no machine of it
	// Only machines that have served for a while, and since before a fault, are asked for.
	await(t, done, func() bool { return s.tally.Report().Counts.Requests > 0 })
	for _, fault := range append(slices.Repeat(movingFaults, max(*migrations/100, 1)), "lose-host ams/ams-1") {
		if err := call(fault); err != nil {
			t.Errorf("%s: %v", fault, err)
		}
		more := s.world.Platform.Moved() + 16
		await(t, done, func() bool { return s.world.Platform.Moved() >= more })
	}
	stop() // the host comes back, and dev checks itself
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	r := s.tally.Report()
	c := r.Counts
	t.Logf("%d machines have moved; %+v", s.world.Platform.Moved(), c)
	if c.Requests == 0 || c.Errors+c.StoppedMachine+c.WrongMachine > 0 {
		t.Errorf("%+v, %s, %v", c, r.Failure, r.Mistakes)
	}
}
