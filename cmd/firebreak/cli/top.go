package cli

import (
	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/internal/ops/top"
)

func topCommand(e *env) *cobra.Command {
	once := false
	c := e.withTargetFlags(&cobra.Command{
		Use:   "top",
		Short: "Show the whole fleet, live",
		Long: `Show the whole fleet, live: what needs attention with the command that fixes it,
figures for each region, and recent changes. Press q or Ctrl-C to quit.

The state is printed once with --once, if the output is not a terminal, or if TERM
is unset or "dumb". NO_COLOR disables colours.`,
		Args: cobra.NoArgs,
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
