package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/trouble"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/printable"
	routerpb "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// heldRow names holds by their row. An empty machine means any that is not denied.
type heldRow struct{ region, worker, machine string }

func parseHeldRow(path, machine string) (heldRow, error) {
	region, worker, ok := strings.Cut(path, "/")
	if !ok {
		return heldRow{}, fmt.Errorf("%q: want REGION/WORKER, as %s shows it", path, fleet.Command("canary", "list"))
	}
	err := errors.Join(fleet.Region(region).Check(), fleet.Worker(worker).Check())
	if machine != "" {
		err = errors.Join(err, fleet.MachineID(machine).Check())
	}
	return heldRow{region, worker, machine}, err
}

// decision is what an operator does with a hold.
type decision struct {
	done string // denied or released
	send func(context.Context, routerpb.RouterServiceClient, heldRow) ([]*routerpb.Hold, error)
}

const decisionExitCodes = `

Exit code 3: no router has such a hold. Exit code 4: some routers did not answer, and
may still hold the row; run the command again.`

func (e *env) denyCommand() *cobra.Command {
	return e.decisionCommand(&cobra.Command{
		Use: "deny REGION/WORKER", Short: "Keep a held row from all proxies, and let the other rows go on",
		Long: `Keep a held row from all proxies until it changes or is gone, at every router that
holds it. The other rows of its app go on, and the alarm ends.` + decisionExitCodes,
	}, decision{"denied", func(ctx context.Context, client routerpb.RouterServiceClient, row heldRow) ([]*routerpb.Hold, error) {
		reply, err := client.DenyHold(ctx, &routerpb.DenyHoldRequest{Region: row.region, Worker: row.worker, Machine: row.machine})
		return reply.GetHolds(), err
	}})
}

func (e *env) releaseHoldCommand() *cobra.Command {
	return e.decisionCommand(&cobra.Command{
		Use: "release REGION/WORKER", Short: "Send a held row to all proxies",
		Long: `Send a held row to all proxies at once, at every router that holds it. If the row is
bad, it hurts all of them. A wait after a wrong guess ends by itself.

A denied row is released only if --machine names it.` + decisionExitCodes,
	}, decision{"released", func(ctx context.Context, client routerpb.RouterServiceClient, row heldRow) ([]*routerpb.Hold, error) {
		reply, err := client.ReleaseHold(ctx, &routerpb.ReleaseHoldRequest{Region: row.region, Worker: row.worker, Machine: row.machine})
		return reply.GetHolds(), err
	}})
}

func (e *env) decisionCommand(c *cobra.Command, d decision) *cobra.Command {
	machine := c.Flags().String("machine", "", "only the hold of this machine's row (default all of the worker that are not denied)")
	c.Args = cobra.ExactArgs(1)
	c.RunE = func(c *cobra.Command, args []string) error {
		row, err := parseHeldRow(args[0], *machine)
		if err != nil {
			return exit.With(exit.Usage, err)
		}
		return e.decide(c.Context(), d, row)
	}
	return e.withTargetFlags(c, aRouter)
}

func (e *env) decide(ctx context.Context, d decision, row heldRow) error {
	a, err := e.askAllRouters(ctx, func(ctx context.Context, client routerpb.RouterServiceClient, r *canaryRouter) error {
		holds, err := d.send(ctx, client, row)
		if status.Code(err) == codes.NotFound {
			err = readCanaries(ctx, client, r) // for the holds that it has instead
			r.Canaries = nil
		} else if err == nil {
			r.Done, r.Holds = d.done, fromHolds(holds)
		}
		return err
	})
	if err != nil {
		return err
	}
	if err := e.printCanaryAnswer(a, e.decisionLines); err != nil {
		return err
	}
	if slices.ContainsFunc(a.Routers, func(r *canaryRouter) bool { return r.Done != "" }) {
		return a.partialError()
	}
	if !a.Complete {
		return exit.With(exit.Partial, errors.Join(a.noHoldError("no router that answered", row), a.partialError()))
	}
	return exit.With(exit.NotFound, a.noHoldError("no router", row))
}

// decisionLines prints what happened at each router.
func (e *env) decisionLines(a canaryAnswer) error {
	var rows [][]string
	for _, r := range a.Routers {
		switch {
		case r.err != nil:
			rows = append(rows, []string{r.String(), "unknown: the request failed"})
		case r.Older:
			rows = append(rows, []string{r.String(), "nothing: it " + olderRouter})
		case r.Done == "":
			rows = append(rows, []string{r.String(), "nothing: it has no such hold"})
		default:
			for _, h := range r.Holds {
				rows = append(rows, []string{r.String(), r.Done + " " + h.rowText()})
			}
		}
	}
	return e.table([]string{"ROUTER", "DONE"}, rows)
}

func (h hold) rowText() string {
	return fmt.Sprintf("machine %q of app %s on %s", h.Machine, h.App, h.path())
}

// releaseCommand returns the command that releases the hold, also if it is denied.
func (h hold) releaseCommand() string {
	return fleet.Command("canary", "release", h.path(), "--machine", h.Machine)
}

// maxHoldsInError limits the holds that an error lists.
const maxHoldsInError = 10

// noHoldError says that row matches no hold, and lists the holds that there are.
func (a canaryAnswer) noHoldError(who string, row heldRow) error {
	var lines []string
	for _, r := range a.Routers {
		for _, h := range r.Holds {
			line := h.rowText()
			if h.Denied {
				line += " is denied; to send it to all proxies: " + h.releaseCommand()
			}
			if line = printable.Text(line); !slices.Contains(lines, line) {
				lines = append(lines, line)
			}
		}
	}
	wanted := "an open hold of " + trouble.NodePath(row.region, row.worker)
	if row.machine != "" {
		wanted = fmt.Sprintf("a hold of machine %q on %s", row.machine, trouble.NodePath(row.region, row.worker))
	}
	if len(lines) == 0 {
		return fmt.Errorf("%s has %s, or any other hold", who, wanted)
	}
	if len(lines) > maxHoldsInError {
		lines = append(lines[:maxHoldsInError], fmt.Sprintf("%d more: %s", len(lines)-maxHoldsInError, fleet.Command("canary", "list")))
	}
	return fmt.Errorf("%s has %s. The holds are:\n  %s", who, wanted, strings.Join(lines, "\n  "))
}
