package report

import (
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
)

// A gateway ticks eight times a second, and a region may have tens of thousands of apps.
func TestATickReadsNoAppWhileAllAreReported(t *testing.T) {
	var now instant.Instant
	rank := appreport.Rank{Generation: appreport.Generation{Number: 1}, Timestamp: 1, Reporter: "n1"}
	c := New(Config{Fleet: "test", Region: "iad", Node: "n1", Generation: rank.Generation, Globals: 1})
	c.Step(now, Members{Fit: true, Candidates: []fleet.Worker{"n1"}})
	c.Step(now, Counts{{App: "web", Claims: 1}})
	c.Step(now, Connected{Up: true})
	c.Step(now, GlobalRows{Full: true, Last: true, Presence: []appreport.Record{{Region: "iad", App: "web", Class: 1, Rank: rank}}})
	c.Ready()

	web := c.sortedApps[0]
	c.sortedApps[0] = nil // reading it panics
	c.Tick(now)
	c.sortedApps[0] = web

	c.Step(now, Counts{{App: "web", Claims: 1}, {App: "new", Claims: 1}})
	if sent := c.Ready(); len(sent) != 1 || len(sent[0].Presence) != 1 {
		t.Errorf("a new app gives %+v", sent)
	}
}
