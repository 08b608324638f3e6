package cli

import (
	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/jsonhelp"
	"github.com/firebreak-dev/firebreak/internal/ops/inspect/top"
)

func topCommand(e *env) *cobra.Command {
	once := false
	c := e.withTargetFlags(&cobra.Command{
		Use:   "top",
		Short: "Show a live overview of the whole fleet",
		Long: `Show a live overview of the whole fleet: alarms with the commands that fix them,
figures for each region, and recent events. Press q or Ctrl-C to quit.

The overview is printed once with --once, if the output is not a terminal, or if
TERM is unset or "dumb". NO_COLOR disables colors.`,
		Annotations: jsonhelp.Section(topJSON, coverageJSON),
		Args:        cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			view := top.New(e.client)
			fleet, err := view.Read(c.Context())
			if err != nil {
				return err
			}
			return e.print(fleet, func() error {
				if once || !top.CanRun(e.in, e.out) {
					return view.Print(e.out)
				}
				return view.Run(c.Context(), e.in, e.out)
			})
		},
	}, aRouter)
	c.Flags().BoolVar(&once, "once", false, "print the state once and exit")
	return c
}

const topJSON = `
The same document as a router's GET /api/v1/fleet; docs/reference/openapi-router.json has all its keys:
fleet, at_unix_ms |
router | the router that answered
regions, nodes, edges | their state and figures
alarms, runway | the same as the keys 'attention' and 'runway' of 'firebreak status'
`
