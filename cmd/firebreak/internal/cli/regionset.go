package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/jsonhelp"
	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	globalpb "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
)

func regionSetCommand(e *env) *cobra.Command {
	homeOnly := false
	c := withRegionChange(e, &cobra.Command{
		Use: "set REGION --home-only", Short: "Keep a region from the edges of other regions",
		Long: `With --home-only, only edges whose home is this region use its machines. Use it
for a staging region. --home-only=false undoes it.

The region must be in 'firebreak region list', but needs no node yet: run this
command after 'region add' or 'token create', and before the first host joins.`,
		Annotations: jsonhelp.Section(regionSetJSON),
		Example:     "  firebreak region set staging --home-only\n  firebreak region set staging --home-only=false",
		PreRunE: func(c *cobra.Command, _ []string) error {
			if !c.Flags().Changed("home-only") {
				return exit.Usagef("give a setting: --home-only or --home-only=false")
			}
			return nil
		},
	}, func(ctx context.Context, conn *client.Conn, region string) (string, map[string]any, error) {
		_, err := conn.Operator().SetRegion(ctx, &globalpb.SetRegionRequest{Region: region, HomeOnly: &homeOnly})
		said := "region %s is open to the edges of all regions"
		if homeOnly {
			said = "region %s is home-only: only its own edges use its machines"
		}
		return fmt.Sprintf(said, region), map[string]any{"home_only": homeOnly}, err
	})
	c.Flags().BoolVar(&homeOnly, "home-only", false, "let only edges whose home is this region use its machines")
	return c
}

const regionSetJSON = `
region |
home_only | true if only edges whose home is this region use its machines
`
