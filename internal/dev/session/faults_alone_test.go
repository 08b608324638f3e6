//go:build alone

package session

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/dev/fault"
)

// everyFault is what a region and the tiers above it go through.
const everyFault = `
0s     storm region iad
1s     heal
2s     kill region iad
3500ms heal
3500ms upgrade region iad at-once
4s     delay globals 20ms
4s     loss region iad 5%
4500ms heal
4500ms partition region iad
5500ms heal
5500ms stop node iad/iad-2
6s     mass-delete node iad/iad-1
6500ms kill globals
` // the end heals the last ones

// A node is not its host: edges that know a region's machines go on reaching
// them while every node of it is dead, and while all are upgraded at once.
func TestFaultsTouchTheirRegionAloneFailNoRequestAndHeal(t *testing.T) {
	for name, processes := range map[string]bool{"in one process": false, "processes": true} {
		t.Run(name, func(t *testing.T) {
			s := two(t, everyFault)
			s.warm = true
			if s.Processes = processes; processes {
				s.binary = nodeBinary(t)
			}
			s.Requests, s.ExitAfter, s.Latency = 60, 0, writeFile(t, "* * 1ms\n")
			ctx, stop := context.WithCancel(t.Context())
			defer stop()
			done := launch(ctx, t, s)
			await(t, done, func() bool {
				return s.faults.Count() == strings.Count(everyFault, "\n")-1-strings.Count(everyFault, "heal")
			})
			stop() // it heals, and checks
			if err := <-done; err != nil {
				t.Fatal(err)
			}
			r := readReport(t, s.Report)
			if e := r.Edges; e.Errors != 0 || e.Regions["iad"].Requests < 20 || e.WrongMachine != 0 {
				t.Errorf("counted %+v", e)
			}
			checkVerdicts(t, r.Faults)
		})
	}
}

// checkVerdicts checks those of everyFault.
func checkVerdicts(t *testing.T, faults []fault.Verdict) {
	t.Helper()
	byName := map[string]fault.Verdict{}
	for _, v := range faults {
		byName[v.Fault] = v
		if !v.OK || slices.Contains(v.Touched, "ams") || v.Healed <= v.Began {
			t.Errorf("%s: %+v", v.Fault, v)
		}
	}
	if len(faults) != 9 {
		t.Errorf("%d faults in the report", len(faults))
	}
	for name, restarts := range map[string]int64{"kill region iad": 2, "upgrade region iad at-once": 2, "partition region iad": 0, "stop node iad/iad-2": 1} {
		if got := byName[name].Regions["iad"].Restarts; got != restarts {
			t.Errorf("%s: %d nodes ended, want %d", name, got, restarts)
		}
	}
	if v := byName["partition region iad"]; v.Healed-v.Began < 1 {
		t.Errorf("the partition lasted %.3f s, want 1 s", v.Healed-v.Began)
	}
	if storm := byName["storm region iad"]; storm.Written < 50 || storm.Nodes != 2 {
		t.Errorf("the storm wrote %d rows at %d nodes", storm.Written, storm.Nodes)
	}
}
