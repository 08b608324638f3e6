package region

import (
	"fmt"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/fleet/trouble"
	"github.com/firebreak-dev/firebreak/internal/serve/alarm"
)

// alarms lists the troubles that need a person.
func (n *Node) alarms(stats sqlite.Stats) trouble.Alarms {
	return slices.Concat(
		n.storeAlarms(stats), n.clock.Alarms(), alarm.OfMesh(n.mesh), n.control.Alarms(), n.schemaFiles.alarms(),
		n.reseeds.alarms(), n.regionAlarms(), n.machineAlarms(),
	)
}

// storeAlarms returns the alarms about the database and its checkpoints.
func (n *Node) storeAlarms(stats sqlite.Stats) (out trouble.Alarms) {
	if len(stats.Pinned) > 0 {
		out.Raise(trouble.LogPinned, trouble.Args{"size": fmt.Sprintf("%.1f MB", float64(stats.WALBytes)/1e6), "readers": strings.Join(stats.Pinned, "; ")})
	}
	if stats.Paused {
		out.Raise(trouble.LogTooLong, nil)
	}
	if held := n.fitness.withheldCount(); held == 1 {
		out.Raise(trouble.RecordsWithheld, trouble.Args{"records": "1 record"})
	} else if held > 1 {
		out.Raise(trouble.RecordsWithheld, trouble.Args{"records": fmt.Sprintf("%d records", held)})
	}
	for _, node := range stats.OverWithheld {
		out.Raise(trouble.WithheldFull, trouble.Args{"region": string(n.cfg.Region), "worker": string(node)})
	}
	if n.checkpoints != nil {
		out = append(out, alarm.OfCheckpoints(n.checkpoints.Status())...)
	}
	return out
}

// regionAlarms returns the alarms about the node's peers and the region's reports.
func (n *Node) regionAlarms() (out trouble.Alarms) {
	if n.lacksGateway() {
		out.Raise(trouble.NoGateway, trouble.Args{"region": string(n.cfg.Region)})
	}
	if n.runner.Waits() {
		out.Raise(trouble.EmptyDiskAlone, nil)
	}
	if n.reseeds.missedGeneration().Number > 0 {
		return out // the region has gone on without this node, which explains the rest
	}
	if gone := n.fitness.missingNode(); gone != "" {
		out.Raise(trouble.RowsMissed, trouble.Args{"region": string(n.cfg.Region), "worker": gone})
	}
	if n.reporter != nil {
		out = append(out, n.reporter.Alarms()...)
	}
	return out
}

// machineAlarms returns the alarms about the machines of the worker and of the region.
func (n *Node) machineAlarms() trouble.Alarms {
	out := slices.Concat(n.unconfirmed.alarms(), n.outages.alarms(), n.massEnds.alarms(), n.handovers.alarms())
	for _, id := range n.ledger.StopRequired() {
		out.Raise(trouble.DestroyedButListed, n.workerArgs(trouble.Args{"machine": string(id)}))
	}
	return out
}

// workerArgs adds the node's region and worker to the arguments of an alarm.
func (n *Node) workerArgs(args trouble.Args) trouble.Args {
	args["region"], args["worker"] = string(n.cfg.Region), string(n.cfg.Node)
	return args
}
