package sim

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/lab/sim/kernel"
)

// theRegion is the region whose events are left out in the second run.
const theRegion = "r0"

// contained plays the script of a run again, without the events of one region and its shards.
// Everything that the other replicas send, and when, must be the same in both.
func contained(r Result) error {
	o := r.Options
	rest := kernel.Script{}
	for _, a := range r.Script {
		inShard := !strings.HasPrefix(a.Who, "r") && slices.Contains(shardActions, a.Kind) && int(a.At/time.Millisecond)%o.Regions == 0
		if a.Kind == "weather" || !strings.HasPrefix(a.Who, theRegion+"-") && !inShard {
			rest = append(rest, a)
		}
	}
	without, err := tracesOf(o, rest)
	if err != nil {
		return err
	}
	for id, t := range r.played {
		if without[id] != t && !strings.HasPrefix(id, theRegion+"-") && !strings.HasSuffix(id, "/"+theRegion) {
			return &Violation{ID: "S11", Says: "what happens in a region or shard leaves no trace in another", Err: fmt.Errorf("%s takes another course if nothing happens in region %s", id, theRegion)}
		}
	}
	return nil
}

// shardActions are about one shard of a process, and not about all of it.
var shardActions = strings.Fields("write push-again ask part compare forget evict damage")

// tracesOf runs a script and returns the trace of each replica. It leaves out the healing: how
// long that takes depends on all regions.
func tracesOf(o Options, script kernel.Script) (map[string]kernel.Trace, error) {
	f, err := newSimulation(o)
	if err != nil {
		return nil, err
	}
	defer f.close()
	f.script = script
	err = f.play()
	return f.played, err
}
