package session

import (
	"context"
	"io"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/load/trace"
	"github.com/firebreak-dev/firebreak/internal/dev/realproxy"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/region"
)

// Config of a session. Spec, Data, Out and Progress are required.
type Config struct {
	// The fleet.
	Spec        devfleet.Spec
	Data        string // its directory
	Resume      bool   // go on with what Data holds, instead of emptying it
	Processes   bool   // each node is a process of its own
	Guest       bool   // add a worker without a daemon
	Routes      bool   // run fault.DeployApp from the start, and let the edges serve its route
	Enforce     bool   // the brakes hold mass withdrawals; otherwise they only observe
	NoCanary    bool   // routers send each new row to all regions at once
	Schema      string // absolute path of the schema files of every region node; empty for none
	Checkpoints string // absolute path of a directory for checkpoints; empty makes none

	// Its traffic. Rates are per second, and zero means none.
	Seed     uint64
	Rate     float64        // of invented changes
	Requests float64        // through the edges
	Moves    float64        // of machines to other workers
	Replay   *Replay        // nil for none
	Edges    int            // up to MaxEdges; zero means one in each of the first three regions
	Proxy    realproxy.Kind // run the role edge with this proxy; empty for none

	// Its faults.
	Script   string        // file of faults; empty for none
	Latency  string        // "wan" or a file; empty or "none" for perfect links
	Upgrades time.Duration // restart a region node this often; zero for never

	// Its end.
	ExitAfter time.Duration // zero runs until the context or the replay ends
	Report    string        // file for the JSON report; empty for none

	// Given has the names of the flags that the user gave. Resume refuses a directory whose
	// plan contradicts one of them.
	Given map[string]bool

	Out      io.Writer // gets the results of the check, and the view if it is a terminal
	Progress io.Writer // gets messages for a person

	// The nodes need these facts about the running program.
	Version         string
	CheckpointChild []string // arguments that run the child process of a checkpoint
	Restore         func(ctx context.Context, from region.Copy, as record.Node, to string) (region.Copy, error)
}

// Replay says which trace to replay, and how.
type Replay struct {
	File    string
	Columns trace.Columns
	Speed   float64    // trace seconds per second
	Until   trace.Time // trace.Never means to the end
}
