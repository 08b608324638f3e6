package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/jsonhelp"
	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/ops/steer/canaryadmin"
)

func canaryCommand(e *env) *cobra.Command {
	c := &cobra.Command{
		Use: "canary", Short: "Show, release or deny changes that have not passed a canary",
		Long: `The proxies of a region load its changes at once. A new or changed machine goes to
the proxies of other regions after a proxy with a check, a canary, has survived
it for a second. If none does, the change is held. A proxy that has crashed or
hung twice with a change withholds it, which is listed as a hold too.

Meanwhile, those proxies miss the app's new machines. Ends, state and health are never
held. To end a hold, fix or withdraw the bad machine, and restart the proxies
that are down. Or approve the change with 'canary release', or reject it with
'canary deny'. A router keeps its holds and denials when it restarts.

Each router has its own holds, so these commands query the routers that you
name, and all other routers that they know of. docs/reference/canary.md has the
rules.`,
	}
	deny := &cobra.Command{
		Use: "deny REGION/WORKER", Short: "Keep a held machine change in its region",
		Long: `Reject a held machine change. Every router that holds it keeps this version of
the machine's row from the proxies of other regions, even if a proxy survives it
later, and the alarm clears. A later version is not blocked.

The proxies of the machine's own region are not affected. To take the machine
from them, withdraw it.`,
		Annotations: jsonhelp.Section(canaryRoutersJSON, canaryDoneJSON, holdJSON),
		Example:     `  firebreak canary deny iad/iad-1`,
	}
	release := &cobra.Command{
		Use: "release REGION/WORKER", Short: "Send a held machine change to all proxies",
		Long: `Approve a held machine change. Every router that holds it sends it to all proxies
immediately, and the proxies that withhold it try it again. A bad change can
crash or hang all of them, in every region.

To release a change that 'canary deny' has blocked, name it with --machine.`,
		Annotations: jsonhelp.Section(canaryRoutersJSON, canaryDoneJSON, holdJSON),
		Example: `  firebreak canary release iad/iad-1
  firebreak canary release iad/iad-1 --machine m-7`,
	}
	c.AddCommand(canaryListCommand(e), asDecision(e, deny, canaryadmin.Deny), asDecision(e, release, canaryadmin.Release))
	return c
}

func canaryListCommand(e *env) *cobra.Command {
	return e.withTargetFlags(&cobra.Command{
		Use: "list", Short: "List the held changes, and the proxies that can be canaries", Args: cobra.NoArgs,
		Long: `List the machine changes that have waited at a router for 2 s, or that a proxy
withholds (holds), and each router's proxies. A proxy is "ready", "late" (its
check hangs) or "failed" (its check fails). A proxy without a check is never a
canary. A proxy with a home reports to every router, so each one lists it.

Exits with 4 if some routers did not answer.`,
		Annotations: jsonhelp.Section(canaryRoutersJSON, canaryProxiesJSON, holdJSON),
		Example:     `  firebreak canary list`,
		RunE: func(c *cobra.Command, _ []string) error {
			a, err := canaryadmin.List(c.Context(), e.client)
			if err != nil {
				return err
			}
			err = e.printList(a, linesOf(a.Routers), func() error { return printCanaries(&e.printer, a) })
			if err != nil {
				return err
			}
			for _, r := range a.Routers {
				if text := r.Warning(); text != "" {
					e.note("router %v %s", r, text)
				}
			}
			return a.Err()
		},
	}, aRouter)
}

func printCanaries(p *printer, a canaryadmin.Answer) error {
	var holds, proxies [][]string
	for _, r := range a.Routers {
		for _, h := range r.Holds {
			state := "held"
			if h.Denied {
				state = "denied"
			}
			holds = append(holds, []string{
				r.String(), h.Path(), h.Machine, h.App, state, h.Scope, strconv.FormatUint(h.Rows, 10),
				coverage.AgeText(time.Now().UnixMilli() - h.Since), strings.Join(h.Proxies, ", "),
			})
		}
		for _, c := range r.Canaries {
			usual := ""
			if c.State == "ready" {
				usual = (time.Duration(c.AnswerTimeUS) * time.Microsecond).String()
			}
			limit := (time.Duration(c.AnswerWithinMS) * time.Millisecond).String()
			checks := "no"
			if c.Checks {
				checks = "yes"
			}
			proxies = append(proxies, []string{
				r.String(), c.Name, c.State, strconv.Itoa(int(c.Connections)), usual, limit, checks, c.Home, c.Failure,
			})
		}
	}
	who := "No router"
	if !a.Complete {
		who = "No router that answered"
	}
	heading := []string{"ROUTER", "WORKER", "MACHINE", "APP", "STATE", "SCOPE", "ROWS", "FOR", "TRIED BY"}
	if len(holds) == 0 {
		fmt.Fprintln(p.out, who, "holds anything.")
	} else if err := p.table(heading, holds); err != nil {
		return err
	}
	fmt.Fprintln(p.out)
	if len(proxies) == 0 {
		return p.line("%s has a proxy that can be a canary.", who)()
	}
	heading = []string{"ROUTER", "PROXY", "STATE", "CONNECTIONS", "ANSWERS IN", "LIMIT", "CHECKS", "HOME", "FAILURE"}
	return p.table(heading, proxies)
}

// asDecision completes the command deny or release.
func asDecision(e *env, c *cobra.Command, d canaryadmin.Decision) *cobra.Command {
	c.Long += `

Exits with 3 if no router holds back such a change. Exits with 4 if some routers
did not answer and may still hold it back: run the command again.`
	id := c.Flags().String("machine", "",
		"apply only to this machine (default: all of the worker's held-back changes that are not already denied)")
	c.Args = cobra.ExactArgs(1)
	c.RunE = func(c *cobra.Command, args []string) error {
		row, err := canaryadmin.ParseRow(args[0], *id)
		if err != nil {
			return exit.With(exit.Usage, err)
		}
		a, err := canaryadmin.Decide(c.Context(), e.client, d, row)
		if err != nil {
			return err
		}
		err = e.printList(a, linesOf(a.Routers), func() error { return printDecisions(&e.printer, a) })
		return cmp.Or(err, a.DecisionErr(row))
	}
	return e.withTargetFlags(c, aRouter)
}

// printDecisions prints what happened at each router.
func printDecisions(p *printer, a canaryadmin.Answer) error {
	var rows [][]string
	for _, r := range a.Routers {
		switch {
		case r.Error != "":
			rows = append(rows, []string{r.String(), "unknown: the request failed"})
		case r.Done == "":
			rows = append(rows, []string{r.String(), "nothing: it holds back no such change"})
		default:
			for _, h := range r.Holds {
				rows = append(rows, []string{r.String(), string(r.Done) + " " + h.RowText()})
			}
		}
	}
	return p.table([]string{"ROUTER", "DONE"}, rows)
}

// heldNames returns a completion that offers one name of each hold.
func heldNames(name func(canaryadmin.Hold) string) lookUp {
	return func(ctx context.Context, c *client.Client) (out []string) {
		a, _ := canaryadmin.List(ctx, c)
		for _, r := range a.Routers {
			for _, h := range r.Holds {
				out = append(out, name(h))
			}
		}
		slices.Sort(out)
		return slices.Compact(out)
	}
}

const canaryRoutersJSON = `
complete | true if the list of routers is known, and all of them answered
routers | one object for each router:
  name, address |
  error | why the request failed
  off | true if the router's configuration key 'no_canary' disables canaries
  holds | a list of holds, described below
`

const canaryProxiesJSON = `
Each router also has:
canaries | one object for each proxy:
  name | the name in its certificate
  home | its home region, if it has one
  state | ready, late or failed
  connections | number of processes that use its certificate
  answer_time_us | how long its check took when its state last changed
  answer_within_ms | how long its check should take
  checks | true if the proxy has a check that can try changes now
  failure | why that check fails
`

const canaryDoneJSON = `
A router that had the hold also has:
done | "denied" or "released". The key 'holds' then lists only the holds that the command changed, in their earlier state
`

const holdJSON = `
A hold:
region, worker, machine, app | identify the machine whose row is held back
scope | what is held back: "app" (the app's changes in this region), or "machine" if the row is denied
proxies | the proxies that withhold the row; if none does, those that should try it
rows | number of rows that are held back
since_unix_ms | when the hold began
denied | true if an operator has blocked the row with 'canary deny', or its app with 'deny_app'
`
