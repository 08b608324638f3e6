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
		Use: "canary", Short: "Show, release or deny changes that routers hold back from proxies",
		Long: `A router sends an app's changes to one proxy first, the canary, and to the other
proxies once the canary has passed its check. If two proxies do not answer, the
router holds back that app's changes in that region, and retries automatically.
The rows that those two proxies received are listed as "holds".

A region's new machines go to the proxies of other homes only after a second
check in their own. If that check does not pass, all proxies whose home is the
region already have the held rows, and the others do not.

Meanwhile, proxies keep the machines that they have: they miss new ones, and
still try those that have stopped. To end a hold, fix or withdraw the bad
machine and restart the proxies that crashed or hung. To end the hold sooner,
approve the change with 'canary release', or reject it with 'canary deny'. A
router keeps its holds and denials when it restarts.

Each router has its own holds, so these commands query the routers that you
name, and all other routers that they know of. docs/reference/canary.md has the
rules.`,
	}
	deny := &cobra.Command{
		Use: "deny REGION/WORKER", Short: "Block a held machine change, and send the other changes to the proxies",
		Long: `Reject a machine change that routers hold back because proxies failed after
receiving it. Every router that holds the change blocks this version of the
machine's row; a later version is not blocked. The app's other changes are sent
to the proxies, and the alarm clears.`,
		Annotations: jsonhelp.Section(canaryRoutersJSON, canaryDoneJSON, holdJSON),
		Example:     `  firebreak canary deny iad/iad-1`,
	}
	release := &cobra.Command{
		Use: "release REGION/WORKER", Short: "Send a held machine change to all proxies",
		Long: `Approve a machine change that routers hold back because proxies failed after
receiving it. Every router that holds the change sends it to all proxies
immediately. A bad change can crash or hang all of them. If the proxies failed
for another reason, you can also just wait: the hold clears automatically.

If an edge's template check refuses the machine's address, that edge keeps its
old file for all apps until you fix or withdraw the machine.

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
		Use: "list", Short: "List held-back changes, and the proxies that try changes first", Args: cobra.NoArgs,
		Long: `List the machine changes that each router holds back (holds), and the router's
proxies. The proxies are listed in the order in which the router picks them as
the canary, the proxy that tries a change first. A proxy is "ready", "late" (it
did not answer in time) or "failed" (its own check fails). A proxy without a
check is never a canary. A region's changes go first to proxies with that home.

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
  connections | number of processes that use its certificate; the two connections of a proxy with a home count as one
  answer_time_us | its usual response time
  answer_within_ms | its time limit for a response
  checks | true if the proxy runs a check on each change before it answers the router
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
proxies | the proxies that tried the row, and did not pass their check
rows | number of rows that are held back
since_unix_ms | when the hold began
denied | true if an operator has blocked the row with 'canary deny'
`
