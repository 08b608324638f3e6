package cli

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/internal/fleet/trouble"
	routerpb "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// hold is a row that proxies got and have not answered for, while its app waits at a router. Its
// first four fields name the row.
type hold struct {
	Region  string   `json:"region"`
	Worker  string   `json:"worker"`
	Machine string   `json:"machine"`
	App     string   `json:"app"`
	Scope   string   `json:"scope"`   // what waits: app, or machine if it is denied; older routers have more scopes
	Proxies []string `json:"proxies"` // that got it
	Rows    uint64   `json:"rows"`    // that wait
	Since   int64    `json:"since_unix_ms"`
	Denied  bool     `json:"denied"`
}

func fromHolds(holds []*routerpb.Hold) []hold {
	out := make([]hold, len(holds))
	for i, h := range holds {
		out[i] = hold{
			Region: h.GetRegion(), Worker: h.GetWorker(), Machine: h.GetMachine(), App: h.GetApp(), Scope: h.GetScope(),
			Proxies: append([]string{}, h.GetProxies()...), Rows: h.GetRows(), Since: h.GetSinceUnixMs(), Denied: h.GetDenied(),
		}
	}
	return out
}

// path returns REGION/WORKER, by which deny and release name the hold.
func (h hold) path() string { return trouble.NodePath(h.Region, h.Worker) }

// subject names what is held, for example "app web".
func (h hold) subject() string {
	if h.Scope == "app-everywhere" {
		return "app " + h.App + " in all regions"
	}
	name := map[string]string{"machine": h.Machine, "worker": h.path(), "app": h.App + " in region " + h.Region, "region": h.Region}[h.Scope]
	return strings.TrimSpace(h.Scope + " " + name)
}

// canary is one proxy that answers its router: all connections of one certificate.
type canary struct {
	Name           string `json:"name"`
	State          string `json:"state"`
	Connections    uint32 `json:"connections"`
	AnswerTimeUS   int64  `json:"answer_time_us"`
	AnswerWithinMS int64  `json:"answer_within_ms"`
	Checks         bool   `json:"checks"`
	Failure        string `json:"failure,omitempty"`
}

func (e *env) canaryCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "canary", Short: "Proxies that get changes first, and apps whose changes wait",
		Long: `A router sends an app's changes to one proxy first, the canary, and to the others
when it has answered. If two proxies do not answer, that app waits in that region,
and the router tries again by itself. The rows that the two got are its "holds".

Each router has its own holds. So these commands ask the routers that you give, and
all routers that those know.`,
	}
	list := e.withTargetFlags(&cobra.Command{
		Use: "list", Short: "List the holds and the canaries of all routers", Args: cobra.NoArgs,
		Long: `List the holds of all routers, and their proxies in the order in which they are
chosen as canaries. A proxy is "ready", "late" (it did not answer in time) or "failed"
(its own check fails). A proxy without a check is never a canary.

Exit code 4: some routers did not answer.`,
		RunE: func(c *cobra.Command, _ []string) error { return e.listCanaries(c.Context()) },
	}, aRouter)
	c.AddCommand(list, e.denyCommand(), e.releaseHoldCommand())
	return c
}

// readCanaries is the canaryCall of list.
func readCanaries(ctx context.Context, client routerpb.RouterServiceClient, r *canaryRouter) error {
	reply, err := client.ListCanaries(ctx, &routerpb.ListCanariesRequest{})
	r.Off, r.Holds = reply.GetOff(), fromHolds(reply.GetHolds())
	for _, c := range reply.GetCanaries() {
		r.Canaries = append(r.Canaries, canary{
			Name: c.GetName(), State: c.GetState(), Connections: c.GetConnections(),
			AnswerTimeUS: c.GetAnswerTimeUs(), AnswerWithinMS: c.GetAnswerWithinMs(), Checks: c.GetChecks(), Failure: c.GetFailure(),
		})
	}
	return err
}

func (e *env) listCanaries(ctx context.Context) error {
	a, err := e.askAllRouters(ctx, readCanaries)
	if err != nil {
		return err
	}
	if err := e.printCanaryAnswer(a, e.canaryTables); err != nil {
		return err
	}
	for _, r := range a.Routers {
		if text := r.warning(); text != "" {
			e.note("router %v %s", r, text)
		}
	}
	return a.partialError()
}

const olderRouter = "is of an older release without canaries: it sends each change to all its proxies"

// warning says why a router does not protect its proxies from a bad row, or returns "".
func (r *canaryRouter) warning() string {
	var shared []string
	for _, c := range r.Canaries {
		if c.Connections > 1 {
			shared = append(shared, fmt.Sprintf("%s (%d connections)", c.Name, c.Connections))
		}
	}
	switch {
	case r.Older:
		return olderRouter
	case r.Off:
		return "has canaries switched off by no_canary: it sends each change to all its proxies"
	case len(shared) > 0:
		return "has connections that share a certificate: " + trouble.Abbreviate(shared) +
			". They count as one proxy, so a bad row can reach all of them. Give each proxy a certificate with its own name."
	}
	return ""
}

func (e *env) canaryTables(a canaryAnswer) error {
	var holds, proxies [][]string
	for _, r := range a.Routers {
		for _, h := range r.Holds {
			state := "held"
			if h.Denied {
				state = "denied"
			}
			holds = append(holds, []string{
				r.String(), h.path(), h.Machine, h.App, state, h.Scope, strconv.FormatUint(h.Rows, 10),
				ageText(time.Now().UnixMilli() - h.Since), strings.Join(h.Proxies, ", "),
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
			proxies = append(proxies, []string{r.String(), c.Name, c.State, strconv.Itoa(int(c.Connections)), usual, limit, checks, c.Failure})
		}
	}
	who := "No router"
	if !a.Complete {
		who = "No router that answered"
	}
	if len(holds) == 0 {
		fmt.Fprintln(e.out, who, "holds anything.")
	} else if err := e.table([]string{"ROUTER", "WORKER", "MACHINE", "APP", "STATE", "SCOPE", "ROWS", "FOR", "PROXIES THAT GOT IT"}, holds); err != nil {
		return err
	}
	fmt.Fprintln(e.out)
	if len(proxies) == 0 {
		_, err := fmt.Fprintln(e.out, who, "has a proxy that can be a canary.")
		return err
	}
	return e.table([]string{"ROUTER", "PROXY", "STATE", "CONNECTIONS", "ANSWERS IN", "LIMIT", "CHECKS", "FAILURE"}, proxies)
}

// heldNames returns a completion that offers one name of each hold.
func (e *env) heldNames(name func(hold) string) func(context.Context) []string {
	return func(ctx context.Context) (out []string) {
		a, _ := e.askAllRouters(ctx, readCanaries)
		for _, r := range a.Routers {
			for _, h := range r.Holds {
				out = append(out, name(h))
			}
		}
		slices.Sort(out)
		return slices.Compact(out)
	}
}
