package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	clusterpb "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	globalpb "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
)

func (e *env) regionCommand() *cobra.Command {
	c := &cobra.Command{Use: "region", Short: "Add, remove, drain and restore regions", Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() }}
	c.AddCommand(e.regionListCommand(), e.regionAddCommand(), e.regionRemoveCommand(),
		e.regionReleaseCommand(), e.regionDrainCommand(false), e.regionDrainCommand(true), e.regionReseedCommand())
	return c
}

func (e *env) regionAddCommand() *cobra.Command {
	var generation string
	c := e.withTargetFlags(&cobra.Command{
		Use:   "add REGION",
		Short: "Add a region, and print its generation",
		Long: `Add a region to the list at the global nodes, and print the line for the
configuration files of its nodes. An existing region keeps its generation, which is
printed.

Add a region just before you start its nodes: until they report, every answer is
partial. 'firebreak region remove' removes the region again.`,
		Args: cobra.ExactArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, args []string) error {
			req := &globalpb.AddRegionRequest{Region: args[0]}
			if err := fleet.Region(args[0]).Check(); err != nil {
				return exit.With(exit.Usage, err)
			}
			if generation != "" {
				g, err := config.ParseGeneration(generation)
				if err != nil {
					return exit.With(exit.Usage, fmt.Errorf("generation: %w", err))
				}
				req.Generation = &clusterpb.Generation{Number: g.Number, Bits: g.Bits}
			}
			return e.onGlobal(c.Context(), func(ctx context.Context, conn *client.Conn) error {
				r, err := conn.Operator().AddRegion(ctx, req)
				if err != nil {
					return err
				}
				if err := e.printRegion(args[0], r); err != nil {
					return err
				}
				if had := generationText(r.GetGeneration()); generation != "" && had != generation {
					return exit.With(exit.Failed, fmt.Errorf("region %s has generation %s and keeps it: %s was not taken", args[0], had, generation))
				}
				return nil
			})
		},
	}, aRouter|aNode)
	c.Flags().StringVar(&generation, "generation", "", "generation of the region, such as 1-0123456789abcdef; empty creates a new one")
	return c
}

func (e *env) printRegion(region string, r *globalpb.AddRegionResponse) error {
	if e.format != formatTable {
		return e.json(struct {
			Region     string `json:"region"`
			Generation string `json:"generation"`
			Existed    bool   `json:"existed"`
		}{region, generationText(r.GetGeneration()), r.GetExisted()})
	}
	if r.GetExisted() {
		e.note("region %s was known already", region)
	}
	_, err := fmt.Fprintf(e.out, "generation = %q\n", generationText(r.GetGeneration()))
	return err
}
