package cli

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/cmdflag"
	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/jsonhelp"
	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/terminal/printable"
	"github.com/firebreak-dev/firebreak/internal/ops/inspect/appwatch"
)

func watchCommand(e *env) *cobra.Command {
	var once bool
	var limit time.Duration
	var values []string
	c := e.withOutputFlag(&cobra.Command{
		Use:   "watch APP | watch SELECT",
		Short: "Follow an app's machines, or a SELECT on one node",
		Long: `Follow the machines of an app across regions, until you interrupt it. If the
router fails, the watch continues with another one, which lists all machines anew.

An argument that contains white space is a SELECT: one region node (--node or
--socket) sends the current rows, and then their changes. If the connection is
lost, the watch resumes after the last change. If the node no longer has those
changes, the watch prints "resync" and all rows again.

--once exits after printing the current state. For an app, the exit codes are
then the same as for 'firebreak where'.`,
		Annotations: jsonhelp.Section(watchAppJSON, watchSelectJSON, machineJSON),
		Example: `  firebreak watch web
  firebreak watch "SELECT id, state FROM fleet_machines WHERE app = ?" --arg web --node iad/iad-1`,
		Args: cobra.ExactArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, args []string) error {
			ctx := c.Context()
			if limit > 0 {
				var cancel context.CancelFunc
				ctx, cancel = context.WithCancel(ctx) // a server would end the stream with an error just before a deadline
				defer cancel()
				defer time.AfterFunc(limit, cancel).Stop()
			}
			if isSelect(args[0]) {
				return watchSelect(ctx, e, args[0], values, once)
			}
			if err := fleet.App(args[0]).Check(); err != nil {
				return exit.With(exit.Usage, err)
			}
			if len(values) > 0 {
				return exit.Usagef("--arg applies only to a SELECT, not to an app")
			}
			return watchApp(ctx, e, args[0], once)
		},
	})
	e.addTargetFlags(c, aRouter|aNode)
	c.Flags().StringArrayVar(&values, "arg", nil,
		`value of the next "?" of the SELECT: a number, null, {"blob":"hex"}, "quoted text" or text`)
	c.Flags().BoolVar(&once, "once", false, "exit after the current state was printed")
	cmdflag.Positive(c.Flags(), &limit, "for", 0, "exit after this time (default never)")
	return c
}

func watchApp(ctx context.Context, e *env, app string, once bool) error {
	uncovered := map[string]bool{} // regions that were printed as not covered
	return appwatch.App(ctx, e.client, appwatch.Config{
		App: app, Once: once,
		Lost: func(err error) { e.note("lost the connection to the router, trying again: %v", err) },
		Handle: func(ev appwatch.Event) error {
			err := e.print(ev, func() error { return printAppEvent(&e.printer, ev, uncovered) })
			if err != nil || !once || ev.Event != "app_synced" {
				return err
			}
			e.warnUncovered(ev.Coverage)
			if len(ev.Coverage) == 0 && ev.Machines() == 0 {
				return client.ErrNoRegions
			}
			return client.AnswerError(ev.Machines() > 0, *ev.Complete)
		},
	})
}

// printAppEvent prints an event for people. It prints that a region is covered only if it has printed
// the opposite before.
func printAppEvent(p *printer, ev appwatch.Event, uncovered map[string]bool) error {
	var text string
	switch ev.Event {
	case "machine":
		m := ev.Machine
		text = fmt.Sprintf("+ %s/%s %s %s %s %s", ev.Region, m.Worker, m.ID, m.StateText(), m.Serves(), m.Marks())
		text = strings.TrimRight(text, " ")
	case "gone":
		text = fmt.Sprintf("- %s/%s %s", ev.Region, ev.Worker, ev.ID)
	case "reset":
		return nil // the following events show the new state
	case "synced":
		text = fmt.Sprintf("= machines in %s: %d", ev.Region, ev.Machines())
	case "status":
		c := ev.Coverage[ev.Region]
		if c.Covered() && !uncovered[ev.Region] {
			return nil
		}
		uncovered[ev.Region] = !c.Covered()
		text = strings.TrimRight(fmt.Sprintf("= %s is %s %s", ev.Region, c.State, c.Detail), " ")
	case "list":
		text = "= the list of regions is outdated"
		if *ev.Complete {
			text = "= the list of regions is current"
		}
	case "app_synced":
		text = "= partial: current data from some region is missing"
		if *ev.Complete {
			text = "= complete: no region's data is missing"
		}
	}
	return p.line("%s", printable.Text(text))()
}

const watchAppJSON = `
One event per line. For an app:
event | the type of event. Each type is listed with the keys that it has:
 | machine (region, machine): a machine exists, or has changed
 | gone (region, worker, id, ended): a machine no longer belongs to the app
 | reset (region): all machines of the region are sent again, followed by "synced"
 | synced (region): all machines of the region were sent
 | status (region, coverage): the region's coverage (whether and how it answers) has changed
 | list (complete): whether the list of regions is current
 | app_synced (complete, coverage): each region has either sent all its machines or been marked as not covered
app, region, worker, id, complete |
machine | a machine, as described below
ended | true if the machine's worker has removed it
coverage | see docs/reference/coverage.md
`
