package cli

import (
	"fmt"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/terminal/printable"
	"github.com/firebreak-dev/firebreak/internal/ops/inspect/risk"
)

func printRisks(p *printer, report risk.Report) error {
	return p.print(report, func() error {
		var rows [][]string
		for _, r := range report.Risks {
			rows = append(rows, []string{string(r.Kind), alarm.Abbreviate(r.Where), r.Cost}, []string{"", "", r.Remedy})
			for _, command := range r.Commands {
				rows = append(rows, []string{"", "", "  " + command})
			}
		}
		if len(rows) == 0 {
			fmt.Fprintln(p.out, "No risk was found.")
		} else if err := p.table([]string{"RISK", "WHERE", "COST AND REMEDY"}, rows); err != nil {
			return err
		}
		for _, what := range report.Unchecked {
			fmt.Fprintf(p.out, "\nnot checked: %s.\n", printable.Line(what))
		}
		pointToManual(p.out, slices.Concat(rows...)...)
		return nil
	})
}

// countRisksWithin limits how long a silent region delays the last line of status, which then may count
// too few risks.
const countRisksWithin = time.Second

// pointToRisks prints one line if there are risks. It spells out only the CA's expiry, which is certain.
func pointToRisks(p *printer, all []risk.Risk) {
	if len(all) == 0 {
		return
	}
	expiry := ""
	if all[0].Kind == risk.AuthorityExpires {
		expiry = all[0].Cost + " "
	}
	fmt.Fprintf(p.out, "\nRisks: %d. %sTo see what one loss would cost, run 'firebreak status --risks'.\n", len(all), expiry)
}

const risksJSON = `
With --risks, only:
risks | one object for each risk:
  kind | ca-expires, ca-key-on-host, single-operator, single-global, single-router, no-checkpoints, local-checkpoints, edge-without-home or closed-path
  where, cost, remedy |
  commands | the remedy's shell commands, if any; words in capitals are placeholders
unchecked | what the command cannot see, and why
`
