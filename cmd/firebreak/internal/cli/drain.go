package cli

import (
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/cmdflag"
	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/jsonhelp"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/ops/steer/target"
	"github.com/firebreak-dev/firebreak/internal/ops/steer/workeradmin"
)

func drainCommand(e *env) *cobra.Command {
	var wait time.Duration
	c := e.withTargetFlags(&cobra.Command{
		Use: "drain NAME...", Short: "Move traffic away from a machine, a worker, a region or an edge",
		Long: `Move new traffic away from machines, a worker, a region or an edge, until
'firebreak undrain'. The machines keep running.

    - A machine gets no new traffic, even if its app has no other machine. The
      drain ends if the machine is replaced, or stays stopped for a day. On its
      worker, NAME is short for the id NAME.WORKER.REGION.
    - A worker's machines get traffic only if their app has no other machine.
      The worker's node must answer. The command warns of apps that have no
      healthy machine on the region's other workers. --wait waits until the
      machines are gone.
    - A region's machines get traffic only if no other region can take it. The
      region need not answer, but a global node must. The command warns of apps
      that have no healthy machine elsewhere.
    - An edge's health URL answers 503, while its routes serve on. This needs a
      global node. The command waits until the edge's proxy has the change.

If NAME fits two of these, write machine/ID, REGION/WORKER, region/NAME or
edge/NAME. Only machines can be drained several at a time. On a worker, the
command needs no certificate for that worker and its machines.

` + drainExitCodes,
		Annotations: drainSection(),
		Example: `  firebreak drain web-1.iad-3.iad
  firebreak drain iad-3 --wait 10m
  firebreak drain region/fra`,
		Args: cobra.MinimumNArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, names []string) error {
			return e.drain(c, names, workeradmin.DrainConfig{Wait: wait})
		},
	}, aRouter|aNode)
	cmdflag.Positive(c.Flags(), &wait, "wait", 0,
		"for a worker: wait up to this long until it has no machines, and print how many remain")
	return c
}

func undrainCommand(e *env) *cobra.Command {
	return e.withTargetFlags(&cobra.Command{
		Use: "undrain NAME...", Short: "Give a machine, a worker, a region or an edge its traffic back",
		Long:        "End the drain of machines, a worker, a region or an edge. NAME is as for\n'firebreak drain'.\n\n" + drainExitCodes,
		Annotations: drainSection(),
		Example:     "  firebreak undrain fra",
		Args:        cobra.MinimumNArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, names []string) error {
			return e.drain(c, names, workeradmin.DrainConfig{Undo: true})
		},
	}, aRouter|aNode)
}

const drainExitCodes = `Exit codes:

    1  several workers have the machine, or machines are left after --wait
    2  NAME is ambiguous; nothing was changed
    3  NAME is unknown
    4  NAME was not found, but some region did not answer; or an edge has not
       confirmed the order`

func drainSection() map[string]string {
	return jsonhelp.Section("For machines:"+machineDrainJSON, pointsJSON, "For a worker:"+drainJSON, "For a region:"+regionDrainJSON, "For an edge:"+edgeDrainJSON)
}

// drain does what 'machine drain', 'worker drain' or 'region drain' does, or their undrain.
func (e *env) drain(c *cobra.Command, names []string, cfg workeradmin.DrainConfig) error {
	all, err := target.ToDrain(c.Context(), e.client, names, cfg.Undo)
	if err != nil {
		return err
	}
	t := all[max(0, slices.IndexFunc(all, func(t target.Target) bool { return t.Kind != target.Machine }))]
	switch {
	case t.Kind != target.Machine && len(all) > 1:
		return exit.Usagef("%v needs a command of its own: only machines can be named together", t)
	case t.Kind != target.Worker && cfg.Wait > 0:
		return exit.Usagef("--wait applies only to a worker, and %s is none: omit the flag, or check the name", names[0])
	case t.Kind == target.Region:
		return e.changeRegion(c.Context(), t.Name, e.regionDrain(cfg.Undo))
	case t.Kind == target.Edge:
		return e.drainEdge(c.Context(), t.Name, !cfg.Undo)
	case t.Kind == target.Worker:
		cfg.Report = remainingPrinter(&e.printer)
		return workeradmin.DrainAt(c.Context(), e.client, t.Endpoint(), cfg)
	}
	var ids []string
	for _, m := range all {
		ids = append(ids, m.Name)
	}
	err = e.setDrained(c, ids, !cfg.Undo)
	if exit.Code(err) == exit.NotFound && slices.Equal(ids, names) {
		return unknownToDrain(all, err)
	}
	return err
}

// unknownToDrain completes the error about a machine that was not found. Its name fits no worker or region either.
func unknownToDrain(all []target.Target, err error) error {
	const lists = "'firebreak status' lists the workers and regions. An app cannot be drained: 'firebreak explain APP' lists its machines"
	if len(all) > 1 {
		return fmt.Errorf("%w\nno worker or region of that name is known either\n%s", err, lists)
	}
	first := fmt.Sprintf("found no machine, worker or region with the name %q", all[0].Name)
	if all[0].Hint != "" {
		first += ": " + all[0].Hint
	}
	return fmt.Errorf("%s\n%s\n%w", first, lists, err)
}
