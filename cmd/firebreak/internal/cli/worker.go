package cli

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/cmdflag"
	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/jsonhelp"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/ops/steer/workeradmin"
)

func workerCommand(e *env) *cobra.Command {
	c := &cobra.Command{Use: "worker", Short: "Drain workers, or remove them"}
	c.AddCommand(evictCommand(e), workerDrainCommand(e), workerUndrainCommand(e))
	return c
}

func evictCommand(e *env) *cobra.Command {
	var shrink bool
	c := e.withTargetFlags(&cobra.Command{
		Use: "evict WORKER", Short: "Remove a worker that will not come back",
		Long: `Remove a worker that will not come back. Send the command to any other node of
its region (--node), or to a router, which finds the region in which the worker
is down. If several regions have a worker of that name, write REGION/WORKER.
Every node then deletes the rows that the worker owned, and the region's answers
are complete again. Rows that it wrote to shared tables stay. To evict a global
node, send the command to another global node.

The command does not revoke the worker's certificate. For a host that joined
with a token, 'firebreak leave' evicts the worker and revokes its certificate.
Take over the worker's machines before you evict it.

The command refuses while the worker's node runs. A node that reaches no peer
still counts as running if it answers at its gRPC address. Stop such a node, or
open its UDP port so that it can rejoin. If your nodes use different gRPC ports,
evict through a router, which knows every address. If the error says to try
again, repeat the command after a few seconds.

If an evicted worker comes back later, its rows return as unconfirmed, and its
daemon is asked which machines run.

Exits with 1 if the worker's node runs, or if it has machines or rows in your
tables, and --allow-shrink is missing. Exits with 3 if the worker is unknown.`,
		Annotations: jsonhelp.Section(evictJSON),
		Example:     `  firebreak worker evict iad/iad-3 --allow-shrink`,
		Args:        cobra.ExactArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, args []string) error {
			return e.printEvicted(workeradmin.Evict(c.Context(), e.client, args[0], shrink))
		},
	}, aRouter|aNode)
	c.Flags().BoolVar(&shrink, "allow-shrink", false,
		"remove the worker even if it has machines or rows in your tables; they go with it")
	return c
}

// printEvicted prints the result of an eviction, or returns its error.
func (p *printer) printEvicted(w workeradmin.Evicted, err error) error {
	if err != nil {
		return err
	}
	return p.print(w, p.line("%s is evicted; %d machines were removed with it", w.Worker, w.Machines))
}

func workerDrainCommand(e *env) *cobra.Command {
	cfg := workeradmin.DrainConfig{Report: remainingPrinter(&e.printer)}
	c := e.withNodeFlags(&cobra.Command{
		Use: "drain", Short: "Send new traffic to other workers first", Args: cobra.NoArgs,
		Long: `Drain the node's worker: every answer then lists its machines last, so that new
traffic goes to other workers. If an app has no other machine, its machine on
this worker continues to serve. The command warns of apps that have no healthy
machine on the region's other workers.

Then hand each machine over: run 'firebreak machine takeover' on another worker,
or publish a new machine there and withdraw this one. --wait prints how many
machines are left until there are none. 'firebreak worker undrain' reverses the
command.

Exits with 1 if machines are left after --wait.`,
		Annotations: jsonhelp.Section(drainJSON),
		Example:     `  firebreak worker drain --node iad/iad-3`,
		RunE:        func(c *cobra.Command, _ []string) error { return workeradmin.Drain(c.Context(), e.client, cfg) },
	})
	cmdflag.Positive(c.Flags(), &cfg.Wait, "wait", 0,
		"wait up to this long until the worker has no machines, and print how many remain")
	return c
}

func workerUndrainCommand(e *env) *cobra.Command {
	cfg := workeradmin.DrainConfig{Undo: true, Report: remainingPrinter(&e.printer)}
	return e.withNodeFlags(&cobra.Command{
		Use: "undrain", Short: "Undo 'worker drain'", Args: cobra.NoArgs,
		Annotations: jsonhelp.Section(drainJSON),
		RunE:        func(c *cobra.Command, _ []string) error { return workeradmin.Drain(c.Context(), e.client, cfg) },
	})
}

func remainingPrinter(p *printer) func(workeradmin.Remaining) error {
	var warned []string
	return func(r workeradmin.Remaining) error {
		if len(r.Stranded) > 0 && !slices.Equal(r.Stranded, warned) {
			warned = r.Stranded
			p.note("%s", workeradmin.StrandedWarning(r.Worker, r.Stranded))
		}
		state := "gets traffic normally"
		if r.Draining {
			state = "is draining"
		}
		line := fmt.Sprintf("worker %s %s; %d machines are on it", r.Worker, state, r.Machines)
		largestFirst := func(a, b string) int { return cmp.Or(r.Apps[b]-r.Apps[a], cmp.Compare(a, b)) }
		var apps []string
		for _, app := range slices.SortedFunc(maps.Keys(r.Apps), largestFirst) {
			apps = append(apps, fmt.Sprintf("%s %d", app, r.Apps[app]))
		}
		if len(apps) > 0 {
			line += ": " + alarm.Abbreviate(apps)
		}
		return p.print(r, func() error {
			err := p.line("%s", line)()
			if r.Unsaved {
				fmt.Fprintln(p.out, unsavedWarning)
			}
			return err
		})
	}
}

const evictJSON = `
worker, boot | the evicted worker, and the start counter of its node
machines | number of machines that were removed with the worker
`

const drainJSON = `
worker, draining |
machines | number of machines that are still on the worker
apps | number of remaining machines for each app
stranded_apps | after a drain: its apps without a healthy machine on another worker of the region, if any
unsaved | true if the change is in effect, but is lost if the node restarts before it can write again
`
