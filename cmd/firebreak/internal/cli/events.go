package cli

import (
	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/cmdflag"
	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/jsonhelp"
	"github.com/firebreak-dev/firebreak/internal/host/terminal/printable"
	"github.com/firebreak-dev/firebreak/internal/ops/inspect/timeline"
	"github.com/firebreak-dev/firebreak/router/monitor/history"
)

func eventsCommand(e *env) *cobra.Command {
	var q timeline.Query
	c := e.withTargetFlags(&cobra.Command{
		Use:   "events",
		Short: "Show recent events in the fleet, or follow new ones",
		Long: `Show recent events, the newest last: alarms that were raised or cleared, actions
of operators, apps that appeared in a region or left it, traffic that spilled to
other regions, and state changes of regions and nodes. "!" marks problems.

Each router keeps its own history for a week, also across restarts. Without
--since, the last 1,000 events are shown. A note on standard error says if the
history begins later than --since, or is missing events because it was full. If
an alarm already reports the state change of a node or region, the table shows
only the alarm; --json prints both events.

--app shows the history of one app: its healthy machines in each region and why
checks failed, deploys, spills, canary waits, alarms, and outages of its regions.
A deploy is an image name that the app's other machines in the region did not
have. The gateways of each region record health and deploys once a second, and
keep up to 512 changes of an app for a week. Of busier times they keep the first
failure, the worst state and the last deploy. A note names each region that does
not answer, and the times that no gateway recorded; the exit code stays 0.

--follow prints new events until you interrupt it. If the router fails, it
continues with another one.`,
		Annotations: jsonhelp.Section(eventJSON),
		Example: `  firebreak events --since 10m
  firebreak events --app web --since 24h
  firebreak events --follow --region iad`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			q.Brief, q.Note = e.forPeople(), e.note
			q.Emit = func(change history.Change) error { return printChange(&e.printer, change) }
			return timeline.Read(c.Context(), e.client, q)
		},
	}, aRouter)
	f := c.Flags()
	f.StringVar(&q.App, "app", "", "show the history of this app")
	f.StringVar(&q.Region, "region", "", "only events of this region and its nodes")
	cmdflag.Positive(f, &q.Since, "since", 0,
		"only events within this time, such as 10m, 24h or 7d (default: the last 1,000 events)")
	f.BoolVarP(&q.Follow, "follow", "f", false, "keep printing new events")
	return c
}

func printChange(p *printer, c history.Change) error {
	mark := " "
	if !c.Good {
		mark = "!"
	}
	return p.print(c, p.line("%s %s %s", timeline.Time(c.AtMS), mark, printable.Text(c.String())))
}

const eventJSON = `
One event per line:
number | the event's sequence number at this router; it increases, also across restarts, and may have gaps. It is 0 for the types "health" and "deploy"
at_unix_ms, region, name, text |
good | false for a problem
what | the type of event:
 | alarm: an alarm is raised, changes its cause or severity, or spreads to another place; if 'good' is true, it has cleared
 | warning: a warning begins or changes its title; if 'good' is true, it has cleared
 | action: an operator has done something; 'name' is the process that carried it out
 | router: the router has started; if 'good' is false, it could not read its history file
 | region: a region's data has dropped out of the router's answers, or is included again
 | node: the state of a node has changed
 | app: an app has appeared in a region or left it
 | apps: ten or more apps appeared or left within a second
 | spill: the edges of a region send an app's traffic to other regions; if 'good' is true, that has ended
 | canary (with --app): the app's changes wait for a canary that does not answer; if 'good' is true, that has ended
 | health (with --app): the app's healthy machines in a region have changed
 | deploy (with --app): the app has a new image in a region
app | with --app, for the types "alarm", "warning", "canary", "health" and "deploy": the app
image | for a deploy: the new image
health | for the type "health": an object with the next four keys
healthy, all | the healthy machines, and those that should be; stopping and drained ones do not count
failed | the machines whose checks fail, or whose host is down
cause | why machines are not healthy
apps | for the types "app" and "apps": the names of the apps, up to 1 MiB
since_unix_ms | for an alarm, a warning or a canary wait: when it began. For a router: when it was last known to run, which it records every 30 s

An alarm or a warning adds:
id, kind, severity, title | as in 'firebreak status'
where | the regions or processes that have the alarm, at most 64

An action adds:
who | the name in the caller's certificate; "local" on a node's unix socket, "http" on its JSON API
verb | the action. Each value is listed with the commands that cause it:
 | evict: worker evict, leave
 | drain, undrain: worker or region drain and undrain
 | add, remove: region add, region remove
 | set: region set
 | route: route accept or remove
 | release: region, canary or withheld release
 | deny: canary deny
 | discard: withheld discard
 | reseed: region reseed
 | schema: any change of a region's schema through the API
 | destroy: machine destroy, if run with an operator's certificate. On a socket or over HTTP, it counts as a daemon's write, not as an action
 | forget: edge, router or global forget, leave
 | token: token create; the key 'text' has the token's id, never its secret
 | revoke: revoke, leave, token revoke, token create --replace
 | authority: authority add, use or remove
`
