package machineadmin

import (
	"fmt"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
)

// ExplainSilent adds the remedies to the error of a drain, or of its end, if the worker's node did not answer.
func ExplainSilent(err error, worker client.Endpoint, drained bool) error {
	if exit.Code(err) != exit.Unanswered || worker.Name == "" {
		return err
	}
	err = fmt.Errorf("%w\nthe node of worker %s stores its drains, so it must answer: start or restart it. If it runs, run this command on its host",
		err, alarm.NodePath(worker.Region, worker.Name))
	if !drained {
		return err
	}
	return fmt.Errorf("%w\nwhile the node is down, proxies use its machines only after the healthy ones of other workers\n"+
		"to stop all traffic, stop the machines; if the host is permanently gone: %s", err, fleet.Command("leave", worker.Name, "--allow-shrink"))
}
