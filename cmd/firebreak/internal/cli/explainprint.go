package cli

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint/poolview"
	"github.com/firebreak-dev/firebreak/internal/host/terminal/printable"
	"github.com/firebreak-dev/firebreak/internal/ops/inspect/explain"
	"github.com/firebreak-dev/firebreak/internal/ops/steer/machineadmin"
)

// explainer prints the answer of explain for people: a sentence, the tables, and then the caveats.
type explainer struct {
	*printer
	verbose bool // also print what is as it should be
}

func (x explainer) printApp(a explain.Answer) error {
	x.printSummary(a)
	return x.printDetails(a)
}

func (x explainer) printSummary(a explain.Answer) {
	fmt.Fprintf(x.out, "%s.\n", printable.Line(a.Summary(time.Now())))
	for _, why := range a.WhyEmpty {
		fmt.Fprintf(x.out, "The app is set up, but %s.\n", printable.Line(why))
	}
}

// printDetails prints all that follows the summary.
func (x explainer) printDetails(a explain.Answer) error {
	if err := cmp.Or(printPool(x.printer, a.Pool), x.printMachines(a), printReleaseRequests(x.printer, a.Requests), x.printRegions(a)); err != nil {
		return err
	}
	x.printMachineCaveats(a)
	for _, text := range a.Warnings {
		fmt.Fprintf(x.out, "\nwarning: %s.\n", printable.Line(text))
	}
	problems := alarm.Problems(a.Attention, a.AppWarnings)
	if len(problems) == 0 {
		return nil
	}
	fmt.Fprintln(x.out, "\nNEEDS ATTENTION")
	return printProblems(x.printer, problems)
}

func (x explainer) printMachines(a explain.Answer) error {
	heading := []string{"MACHINE", "WORKER", "TRAFFIC", "DURATION"}
	requestsFail := slices.ContainsFunc(a.AppWarnings, func(w alarm.Alarm) bool { return w.Cause == alarm.RequestsFail })
	if requestsFail { // the remedy is to stop the machines of one release
		heading = append(heading, "RELEASE")
	}
	var rows [][]string
	var listed []machineadmin.Machine
	for _, m := range a.Machines {
		since := ""
		if m.AgeMS > 0 {
			since = coverage.AgeText(m.AgeMS)
		}
		row := []string{m.ID, alarm.NodePath(m.Region, m.Worker), m.Because, since}
		if requestsFail {
			row = append(row, m.Release)
		}
		rows = append(rows, row)
		listed = append(listed, m.Machine)
	}
	if len(rows) == 0 {
		return nil
	}
	fmt.Fprintln(x.out)
	return x.table(withTraitColumns(heading, rows, listed))
}

// printRegions prints the regions that are not covered, and the source of an incomplete answer.
func (x explainer) printRegions(a explain.Answer) error {
	var rows [][]string
	for _, r := range a.Regions {
		if x.verbose || !a.Coverage[r.Region].Covered() {
			rows = append(rows, regionRow(r))
		}
	}
	if len(rows) > 0 {
		fmt.Fprintln(x.out)
		if err := x.table([]string{"REGION", "MACHINES", "ROUTABLE", "BECAUSE", "AS OF"}, rows); err != nil {
			return err
		}
	}
	if a.Complete && !x.verbose {
		return nil
	}
	directory := "No global node has answered since it started"
	if a.DirectoryAgeMS >= 0 {
		directory = "A global node confirmed its list of apps and regions " + coverage.AgeText(a.DirectoryAgeMS) + " ago"
	}
	return x.line("\nRouter %s gave this answer. %s.", printable.Line(a.Router), directory)()
}

func regionRow(r explain.Region) []string {
	age := ""
	if r.AgeMS >= 0 {
		age = coverage.AgeText(r.AgeMS) + " ago"
	}
	if r.OnlyReported() {
		return []string{r.Region, fmt.Sprintf("%d or more", r.AtLeast), "unknown", r.Because, age}
	}
	return []string{r.Region, strconv.Itoa(r.Machines), strconv.Itoa(r.Routable), r.Because, age}
}

func (x explainer) printMachineCaveats(a explain.Answer) {
	var all []machineadmin.Machine
	for _, m := range a.Machines {
		all = append(all, m.Machine)
	}
	passes := func(m machineadmin.Machine) bool { return m.Health == "passing" && !m.Unwritable && !x.verbose }
	printChecks(x.printer, slices.DeleteFunc(slices.Clone(all), passes))
	printRedirects(x.printer, all)
	if ports := a.Ports(); len(ports) > 0 {
		fmt.Fprintln(x.out)
		for _, line := range ports {
			fmt.Fprintln(x.out, printable.Line(line))
		}
	}
	printPortHint(x.printer, all)
	printUndrain(x.printer, all)
}

// printRedirects points out the checks that pass with a redirect, which says little about an app's health.
func printRedirects(p *printer, machines []machineadmin.Machine) {
	var ids []string
	for _, m := range machines {
		if m.PassesByRedirect() {
			ids = append(ids, m.ID)
		}
	}
	if len(ids) > 0 {
		fmt.Fprintf(p.out, "\nThe check of %s passes with a redirect, so it may pass while the app is broken.\n"+
			"Set the check's 'status' to the codes that mean healthy, such as 200. If the app redirects to HTTPS\n"+
			"or to a login, set the check's 'header' to what it expects, such as 'X-Forwarded-Proto: https'.\n",
			printable.Line(alarm.Abbreviate(ids)))
	}
}

func printPool(p *printer, pool *poolview.Pool) error {
	if pool == nil || len(pool.Regions) == 0 {
		return nil
	}
	var rows [][]string
	for _, r := range pool.Regions {
		rows = append(rows, []string{r.Region, poolview.Percent(r.Share), fmt.Sprintf("%d of %d", r.Healthy, r.Started), r.Because})
	}
	fmt.Fprintf(p.out, "\nThe pool of edge %s (home: %s):\n", pool.Edge, cmp.Or(pool.Home, "none"))
	return p.table([]string{"REGION", "SHARE", "HEALTHY", "BECAUSE"}, rows)
}
