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
	silent := isSilent(err, worker)
	err = explainSilent(err, worker, "drains")
	if !silent || !drained {
		return err
	}
	return fmt.Errorf("%w\nwhile the node is down, proxies use its machines only after the healthy ones of other workers\n"+
		"to stop all traffic, stop the machines; if the host is permanently gone: %s", err, fleet.Command("leave", worker.Name, "--allow-shrink"))
}

// explainSilent adds the remedy to an error if the worker's node, which stores something, did not answer.
func explainSilent(err error, worker client.Endpoint, stored string) error {
	if !isSilent(err, worker) {
		return err
	}
	return fmt.Errorf("%w\nthe node of worker %s stores its %s, so it must answer: start or restart it. If it runs, run this command on its host",
		err, alarm.NodePath(worker.Region, worker.Name), stored)
}

func isSilent(err error, worker client.Endpoint) bool {
	return exit.Code(err) == exit.Unanswered && worker.Name != ""
}
