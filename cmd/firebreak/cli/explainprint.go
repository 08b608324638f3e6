package cli

import (
	"fmt"
	"strconv"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/trouble"
)

func (e *env) printExplanation(x explanation) error {
	switch e.format {
	case formatJSON:
		return e.json(x)
	case formatNDJSON:
		for _, m := range x.Machines {
			if err := e.json(m); err != nil {
				return err
			}
		}
		return nil
	}
	routable, failing := 0, false
	var regions, machines [][]string
	for _, r := range x.Regions {
		age := ""
		if r.AgeMS >= 0 {
			age = ageText(r.AgeMS) + " ago"
		}
		count, routes := strconv.Itoa(r.Machines), strconv.Itoa(r.Routable)
		if r.onlyReported() {
			count, routes = fmt.Sprintf("%d or more", r.AtLeast), "unknown"
		}
		regions = append(regions, []string{r.Region, count, routes, r.Because, age})
	}
	for _, m := range x.Machines {
		since := ""
		if m.AgeMS > 0 {
			since = ageText(m.AgeMS)
		}
		machines = append(machines, []string{m.ID, trouble.NodePath(m.Region, m.Worker), m.Because, since})
		if m.Traffic && m.Routable {
			routable++
		}
		failing = failing || m.Traffic && !m.Routable
	}
	directory := "no global node has answered it since its start"
	if x.DirectoryAgeMS >= 0 {
		directory = "a global node confirmed its list of apps and regions " + ageText(x.DirectoryAgeMS) + " ago"
	}
	verdict := fmt.Sprintf("%d of %d machines of %s get traffic", routable, len(x.Machines), x.App)
	if routable == 0 && failing {
		verdict += "; as there is no better one, edges try those whose checks fail"
	}
	if len(x.Machines) == 0 {
		verdict = "no machine of " + x.App + " is known"
		if len(x.Changes) > 0 {
			c := x.Changes[0]
			verdict += fmt.Sprintf(": it %s %s %s ago", c.Text, c.Region, ageText(time.Now().UnixMilli()-c.AtMS))
		}
	}
	for i, r := range x.silentRegions() {
		if i == 0 && len(x.Machines) == 0 {
			verdict = "machines of " + x.App + " are known:"
		} else {
			verdict += ","
		}
		verdict += fmt.Sprintf(" %d or more in %s, which is silent%s", r.AtLeast, r.Region, sinceText(r.AgeMS))
	}
	fmt.Fprintf(e.out, "%s, says router %s; %s.\n\n", verdict, x.Router, directory)
	if err := e.table([]string{"REGION", "MACHINES", "ROUTABLE", "BECAUSE", "AS OF"}, regions); err != nil {
		return err
	}
	if len(machines) > 0 {
		fmt.Fprintln(e.out)
		if err := e.table([]string{"MACHINE", "WORKER", "TRAFFIC", "FOR"}, machines); err != nil {
			return err
		}
	}
	return printAttention(&e.printer, x.Attention)
}
