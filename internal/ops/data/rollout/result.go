package rollout

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
)

// Result is the state of each region at the end of a rollout.
type Result struct {
	Complete bool      `json:"complete"`
	Regions  []*Region `json:"regions"`

	stopped error // nil exactly if Complete
}

// Err returns why the rollout has stopped, with the exit code for a partial result, or nil.
func (r Result) Err() error { return r.stopped }

// The values of Region.State.
const (
	Waits     = "waits"
	Unchanged = "unchanged"
	InEffect  = "in effect"
	Stopped   = "stopped"
)

// Region is a region of a rollout with its progress. At most one region is Stopped, and only that
// one has Why. Next is empty if the rollout is complete.
type Region struct {
	Region string   `json:"region"`
	State  string   `json:"state"`
	Nodes  []string `json:"nodes"`            // nodes that have the schema in effect
	Silent []string `json:"silent,omitempty"` // nodes that their peers see alive, but that this host cannot reach
	Steps  []Step   `json:"steps"`
	Why    string   `json:"why,omitempty"`
	Next   []string `json:"next,omitempty"` // commands: first to continue, if Stopped; last to revert, if loaded

	hash   string          // of the plan
	node   client.Endpoint // node that made the plan; a plan depends on what its node has loaded before
	loaded bool            // the files were sent to node
}

// stop records that the rollout stops at this region, and returns the error with the region's name.
func (r *Region) stop(err error) error {
	if errors.Is(err, context.Canceled) {
		err = errors.New("interrupted")
	}
	r.State, r.Why = Stopped, strings.TrimPrefix(err.Error(), "region "+r.Region+": ")
	return exit.With(exit.Code(err), fmt.Errorf("region %s: %s", r.Region, r.Why))
}

// Advice tells an operator why the rollout has stopped here, what Next is for, and which nodes were
// not checked.
func (r *Region) Advice() string {
	text := r.Why
	if r.State == Stopped {
		text += "; to continue: " + r.Next[0]
	}
	if r.loaded && len(r.Next) > 0 {
		text += "; to roll back, put the previous schema files in a directory, and run this command with that directory in place of FORMER: " + r.Next[len(r.Next)-1]
	}
	if len(r.Silent) > 0 {
		text += "; alive but unreachable: " + alarm.Abbreviate(r.Silent)
	}
	return strings.TrimPrefix(text, "; ")
}

// addNextCommands adds the commands that continue or revert a rollout that has stopped.
func (r *rollout) addNextCommands() {
	again := fmt.Sprintf("firebreak schema apply %s --regions %s --soak %s",
		r.Dir, strings.Join(r.Regions, ","), shortDuration(r.Soak))
	for _, table := range r.Drop {
		again += " --drop " + fleet.ShellWord(table)
	}
	for _, g := range r.regions {
		if g.State == Stopped {
			g.Next = append(g.Next, again)
		}
		if g.loaded {
			g.Next = append(g.Next, "firebreak schema apply FORMER --node "+g.node.Flag())
		}
	}
}

// shortDuration formats a duration without "0s" and "0m" at the end.
func shortDuration(d time.Duration) string {
	return strings.Replace(strings.Replace(d.String(), "m0s", "m", 1), "h0m", "h", 1)
}
