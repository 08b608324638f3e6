package cli

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/jsonhelp"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/terminal/printable"
	"github.com/firebreak-dev/firebreak/internal/ops/steer/machineadmin"
)

func machineShareCommand(e *env) *cobra.Command {
	return e.withTargetFlags(&cobra.Command{
		Use: "share PERCENT ID...", Short: "Limit machines to a percentage of their region's traffic",
		Long: `Give each machine at most PERCENT of its app's traffic in its region, and never
more than its weight gives it. The region's other machines take the rest. If none
can, the share limits nothing. 100% removes the limit.

A share lasts as a drain does: it survives restarts, and ends if the machine is
replaced. The command finds the machine's node as 'firebreak machine drain' does.
On the worker, NAME is short for the id NAME.WORKER.REGION.

Exit codes:

    1  several workers have the machine, or its node cannot write
    3  a machine is unknown
    4  some node did not answer: repeat the command later`,
		Annotations: jsonhelp.Section(machineShareJSON, pointsJSON),
		Example: `  firebreak machine share 5% web-2
  firebreak machine share 100% web-2`,
		Args: cobra.MinimumNArgs(2), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, args []string) error {
			percent, err := parsePercent(args[0])
			if err != nil {
				return exit.With(exit.Usage, err)
			}
			if err := checkMachineIDs(args[1:]); err != nil {
				return err
			}
			s, err := machineadmin.Share(c.Context(), e.client, args[1:], percent)
			if len(s.IDs) == 0 {
				return err
			}
			return cmp.Or(printShared(&e.printer, s), err)
		},
	}, aRouter|aNode)
}

// parsePercent requires the percent sign, because 0.5 could mean half.
func parsePercent(text string) (float64, error) {
	number, hasSign := strings.CutSuffix(text, "%")
	percent, err := strconv.ParseFloat(number, 64)
	if err != nil || !hasSign {
		return 0, fmt.Errorf("share %.40q: want a percentage before the machines, such as 5%% or 0.5%%", text)
	}
	return percent, trait.CheckShare(percent)
}

func printShared(p *printer, s machineadmin.Shared) error {
	return p.print(s, func() error {
		state := "gets at most " + percentText(s.Share) + " of its region's traffic"
		if s.Share == trait.FullShare {
			state = "has no limit on its share"
		}
		for _, id := range s.IDs {
			fmt.Fprintln(p.out, printable.Line(id), state)
		}
		if s.Share < trait.FullShare {
			fmt.Fprintln(p.out, "To undo this:", printable.Line(machineadmin.FullShareCommand(s.IDs...)))
		}
		return nil
	})
}

func percentText(percent float64) string { return fmt.Sprintf("%.4g%%", percent) }

const machineShareJSON = `
ids | the full ids of the machines
share | the percentage that each gets at most; 100 if there is no limit
changed, unchanged | how many machines were changed, and how many already had this share
`
