package cli

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/jsonhelp"
	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/ops/inspect/explain"
)

const unknownAppAdvice = "check the app's name, and see 'firebreak status' for invalid containers, files and Services. " +
	"In Kubernetes, the Service (not the Deployment) needs the label (not annotation) firebreak.app, " +
	"a namespace that kubernetes.namespaces lists, and a selector that matches pods"

func explainCommand(e *env) *cobra.Command {
	var q explain.Query
	x := explainer{printer: &e.printer}
	c := e.withTargetFlags(&cobra.Command{
		Use:   "explain APP|URL",
		Short: "Explain which machines get the traffic of an app or URL, and why",
		Long: `Explain which machines of an app get traffic, and why. The first line is the
answer. A table then says whether each machine is routable, or why not, and
another has the requests and errors of each release. Last come the caveats that
apply, with the next command for each: regions that did not answer, changes that
have not passed a canary, proxies whose check hangs or keeps failing, and
warnings about the app. -v adds every region's answer and its age, and the
results of checks that pass.

--edge shows the pool of one edge: the share of each region and machine, and the
reasons. Without it, machines are listed in the order in which an edge without a
home tries them, near that router. Both forms show what edges that probe have
found: machines to which they cannot connect, and closed paths to the app's
regions.

The service is http, or that of --service. APP+TAG explains the traffic for the
machines with a tag. Weights, tags and sources are shown if machines have them,
and so is the service's port if they have several.

For a URL, the command asks the edges for its route, or why it has none, and
then explains the route's app and service at one of them. If edges send the URL
to different apps or regions, it shows that for one edge of each home. It adds
the alarms of those edges and about labels. It does not check certificates.
For APP.firebreak.internal, it explains the app.

The exit codes are the same as for 'firebreak where'.`,
		Annotations: jsonhelp.Section(explainJSON, coverageJSON, explainURLJSON, routeJSON, machineJSON, alarmJSON, requestsJSON),
		Example: `  firebreak explain web
  firebreak explain web --edge edge-iad-1
  firebreak explain https://shop.example.com/api`,
		Args: cobra.ExactArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, args []string) error {
			if isURL(args[0]) {
				return explainURL(c.Context(), e, x, args[0], q)
			}
			q.App, q.Tag = endpoint.SplitTag(args[0])
			if err := checkAppArgument(q.App); err != nil {
				return err
			}
			a, err := explain.App(c.Context(), e.client, q)
			if err != nil {
				return err
			}
			err = e.printList(a, linesOf(a.Machines), func() error { return x.printApp(a) })
			if err != nil {
				return err
			}
			if len(a.Near) > 0 {
				e.note("apps with similar names: %s", strings.Join(a.Near, ", "))
			}
			if len(a.Machines) == 0 && len(a.WhyEmpty) == 0 && a.Complete && e.forPeople() {
				e.note("%s", unknownAppAdvice)
			}
			if a.EdgeWithHome != "" && a.DependsOnEdge() && e.forPeople() {
				e.note("each edge prefers its home region: add --edge %s to see the pool of that edge", a.EdgeWithHome)
			}
			return client.AnswerError(len(a.Machines) > 0, a.Complete)
		},
	}, aRouter)
	c.Flags().StringVar(&q.Service, "service", "",
		"the service whose traffic to explain, as `NAME` or NAME/udp (default http)")
	c.Flags().StringVar(&q.Edge, "edge", "", "show the pool of the edge or Go proxy with this `NAME`")
	c.Flags().BoolVarP(&x.verbose, "verbose", "v", false, "also show every region's answer, and the results of checks that pass")
	return c
}

const explainJSON = `
app, tag, service | the app, tag and service whose traffic is explained
router | the router that answered
directory_age_ms | time since a global node confirmed that router's list of apps and regions
regions | one object for each region:
  region |
  machines, routable | number of machines, and of routable ones
  at_least | the region had at least this many machines when it last reported
  because, age_ms | the region's state in words, and the age of its data
machines | machines as described below, which also have:
  traffic | true if proxies list the machine for this service
  held | true if it is routable, but a canary or an operator's denial keeps it from the proxies of other regions, or from the edge that you name
  because, age_ms | why the machine does or does not get traffic, and for how long
pool | with --edge:
  edge, home, service |
  regions, machines | those that have the service, each with its name and these keys:
  share, because | its part of the traffic, from 0 to 1, and the reason
  healthy, started | of a region: numbers of machines
  listed | of a machine: it is in the pool; with a share of 0 it is a backup
  finding | of a machine that failed the edge's probes: unreachable, refused or vanished
  warnings | as below
warnings | closed paths to the app's regions, and edges whose findings are cut off; absent if there are none
attention | alarms, as described below
app_warnings | the warnings of 'firebreak status' that name the app, in the form of alarms; absent if there are none
requests | request counts of the whole app at all edges, as described below; absent if the last minute had no request
changes | for an app without machines: its recent events, as in 'firebreak events'
near | for an app without machines: apps with similar names
why_empty | for an app without machines: what its sources say, such as that its Service has no pods
`
