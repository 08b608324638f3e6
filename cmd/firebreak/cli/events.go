package cli

import (
	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/cmdflag"
	"github.com/firebreak-dev/firebreak/internal/host/printable"
	"github.com/firebreak-dev/firebreak/internal/ops/timeline"
	"github.com/firebreak-dev/firebreak/router/history"
)

func eventsCommand(e *env) *cobra.Command {
	var q timeline.Query
	c := e.withTargetFlags(&cobra.Command{
		Use:   "events",
		Short: "Show recent changes of the fleet, or follow new ones",
		Long: `Show recent changes, the newest last: troubles and their ends, what operators did,
apps that appeared in a region or left it, regions, and nodes. "!" marks problems.

A router keeps a week of changes, also over its restarts. Without --since you get the
last 1,000. If ten or more apps move at the same time, they count as one change.

--follow continues with new changes until you interrupt it. If the router fails, it
continues with another one.`,
		Example: `  firebreak events --since 10m
  firebreak events --follow --region iad`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			q.Brief, q.Note = e.forPeople(), e.note
			q.Emit = func(change history.Change) error { return printChange(&e.printer, change) }
			return timeline.Read(c.Context(), e.client, q)
		},
	}, aRouter)
	f := c.Flags()
	f.StringVar(&q.App, "app", "", "only changes of this app")
	f.StringVar(&q.Region, "region", "", "only changes of this region, and of its nodes")
	cmdflag.Positive(f, &q.Since, "since", 0,
		"only changes of the last 10m, 24h, 7d, … (default the last 1,000 changes)")
	f.BoolVarP(&q.Follow, "follow", "f", false, "continue with new changes")
	return c
}

func printChange(p *printer, c history.Change) error {
	mark := " "
	if !c.Good {
		mark = "!"
	}
	return p.print(c, p.line("%s %s %s", timeline.Time(c.AtMS), mark, printable.Text(c.String())))
}
