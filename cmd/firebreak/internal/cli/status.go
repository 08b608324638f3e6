package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/jsonhelp"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/app/requestcount"
	"github.com/firebreak-dev/firebreak/internal/fleet/release"
	"github.com/firebreak-dev/firebreak/internal/host/terminal/printable"
	"github.com/firebreak-dev/firebreak/internal/ops/inspect/risk"
	"github.com/firebreak-dev/firebreak/internal/ops/inspect/statussurvey"
	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

func statusCommand(e *env) *cobra.Command {
	var risks, strict, verbose bool
	c := e.withTargetFlags(&cobra.Command{
		Use:   "status",
		Short: "Say what needs attention, and how to fix it",
		Long: `Say in one sentence what needs attention. Then list each alarm and warning with
its fix, the processes, and the apps with the most errors or requests. -v adds
the other apps, and addresses, counters, hashes and checkpoints.

An alarm needs a person: it is critical, major or minor. A warning is a
problem that should stop no script, such as an app with few healthy machines. A
notice is only advice. docs/reference/alarms.md lists them.

With --router or the dev fleet, the command covers the whole fleet. With --node
or --socket, it covers one node and what that node knows of its peers, and says
whether a global node answers it. It then shows no edge, and no drain of the
region. In a container that runs 'firebreak run --join', it needs no flags.

Every process that was ever part of the fleet is expected to run until you
remove it with 'firebreak leave'. The REGION of an edge is its home. During an
upgrade, the output shows which processes run which version.

--risks shows instead what one loss would cost today, such as that of the only
global node, and each remedy. Risks do not change the exit code.

Exits with 0 if there is no alarm, with 4 if there is one, and with 5 if no
process answered. With --strict, a warning also exits with 4.`,
		Annotations: jsonhelp.Section(statusJSON, processJSON, alarmJSON, requestsJSON, risksJSON),
		Example:     "  firebreak status\n  firebreak status -v\n  firebreak status --strict\n  firebreak status --risks",
		Args:        cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			s, err := statussurvey.Take(c.Context(), e.client)
			if err != nil {
				return err
			}
			verdict := s.Err
			if strict {
				verdict = s.StrictErr
			}
			if risks {
				report := risk.Assess(risk.Observe(c.Context(), e.client, s))
				return cmp.Or(printRisks(&e.printer, report), verdict())
			}
			if !e.forPeople() {
				statussurvey.AddSwitches(c.Context(), e.client, s.Processes)
			}
			if err := printStatus(&e.printer, s, verbose); err != nil {
				return err
			}
			if e.forPeople() && e.client.Dev() == nil {
				ctx, cancel := context.WithTimeout(c.Context(), countRisksWithin)
				defer cancel()
				pointToRisks(&e.printer, risk.Assess(risk.Observe(ctx, e.client, s)).Risks)
			}
			return verdict()
		},
	}, aRouter|aNode)
	c.Flags().BoolVar(&risks, "risks", false, "show what one loss would cost today, and how to prevent that")
	c.Flags().BoolVar(&strict, "strict", false, "exit with 4 for a warning too")
	c.Flags().BoolVarP(&verbose, "verbose", "v", false, "list every process, with its address, counters and hash, and the checkpoints")
	return c
}

func printStatus(p *printer, s statussurvey.Survey, verbose bool) error {
	versions := release.Versions(s.Programs())
	asked := slices.DeleteFunc(slices.Clone(s.Processes), func(one statussurvey.Process) bool { return one.Unasked })
	document := struct {
		Headline  string                 `json:"headline"`
		Nodes     []statussurvey.Process `json:"nodes"`
		Attention []alarm.Alarm          `json:"attention"`
		Versions  []release.Version      `json:"versions"`
		Runway    *overview.Runway       `json:"runway,omitempty"`
		Warnings  []statussurvey.Warning `json:"warnings"`
		Notices   []statussurvey.Notice  `json:"notices"`
		Requests  []requestcount.App     `json:"requests,omitempty"`
	}{s.Headline(), asked, append([]alarm.Alarm{}, s.Alarms...), versions, s.Runway, s.WarningsAndAdvice(), s.Notices(), s.Requests}
	return p.printList(document, linesOf(asked), func() error {
		err := errors.Join(printAnswer(p, s, verbose), printFleet(p, s.Processes, verbose), printVersions(p, versions))
		err = errors.Join(err, printAppRequests(p, s.Requests, verbose))
		printNotices(p, s)
		return err
	})
}

// printAnswer prints the headline, the alarms and the warnings, each with an empty line after it.
func printAnswer(p *printer, s statussurvey.Survey, verbose bool) error {
	fmt.Fprintf(p.out, "%s\n\n", printable.Line(s.Headline()))
	if problems := alarm.Problems(s.Alarms, s.Warnings); len(problems) > 0 {
		if err := printProblems(p, problems); err != nil {
			return err
		}
		fmt.Fprintln(p.out)
	}
	if s.Runway != nil && (s.Runway.GlobalDown || verbose) {
		fmt.Fprintf(p.out, "%s\n\n", printable.Line(s.Runway.Text(time.Now())))
	}
	return nil
}

func printFleet(p *printer, all []statussurvey.Process, verbose bool) error {
	if !verbose {
		return printProcessGroups(p, all)
	}
	return errors.Join(printProcesses(p, all), printCheckpoints(p, all))
}

func printNotices(p *printer, s statussurvey.Survey) {
	for _, region := range s.DrainedRegions() {
		fmt.Fprintf(p.out, "\nnotice: region %s is drained, so proxies prefer other regions. To end that: %s\n",
			printable.Line(region), printable.Line(fleet.Command("undrain", "region/"+region)))
	}
	for _, advice := range s.Advice() {
		who := "edge"
		if len(advice.Nodes) > 0 {
			who = "node"
		}
		names := slices.Concat(advice.Edges, advice.Nodes)
		if len(names) > 1 {
			who += "s"
		}
		fmt.Fprintf(p.out, "\nnotice: %s.\n", printable.Line(who+" "+alarm.Abbreviate(names)+": "+advice.Text))
	}
	for _, n := range s.Notices() {
		fmt.Fprintf(p.out, "\nnotice: %s.\n", printable.Line("at "+alarm.Abbreviate(n.Edges)+", "+n.Text))
	}
}
