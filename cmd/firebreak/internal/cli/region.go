package cli

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/cmdflag"
	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/jsonhelp"
	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport/wire"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	globalpb "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
)

func regionCommand(e *env) *cobra.Command {
	c := &cobra.Command{Use: "region", Short: "Add, remove, drain and restore regions"}
	c.AddCommand(regionListCommand(e), regionAddCommand(e), regionRemoveCommand(e), regionReleaseCommand(e),
		regionDrainCommand(e, false), regionDrainCommand(e, true), regionSetCommand(e),
		regionRestoreCommand(e), regionReseedCommand(e), regionStartOverCommand(e))
	return c
}

func regionAddCommand(e *env) *cobra.Command {
	var generation string
	c := e.withTargetFlags(&cobra.Command{
		Use:   "add REGION",
		Short: "Add a region, and print the generation id that its nodes need",
		Long: `Add a region to the list on the global nodes, and print its generation as a line
for the configuration files of its nodes. The generation is an id that changes
when the region is restored from a backup. For an existing region, the command
prints the current one.

Add a region just before you start its nodes: until they report, every answer is
partial. 'firebreak leave' removes the region again.`,
		Annotations: jsonhelp.Section(regionAddJSON),
		Example:     "  firebreak region add fra",
		Args:        cobra.ExactArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, args []string) error {
			req := &globalpb.AddRegionRequest{Region: args[0]}
			if err := fleet.Region(args[0]).Check(); err != nil {
				return exit.With(exit.Usage, err)
			}
			if generation != "" {
				g, err := config.ParseGeneration(generation)
				if err != nil {
					return exit.Usagef("generation: %w", err)
				}
				req.Generation = wire.EncodeGeneration(g)
			}
			return e.client.AskGlobal(c.Context(), func(ctx context.Context, conn *client.Conn) error {
				r, err := conn.Operator().AddRegion(ctx, req)
				if err != nil {
					return err
				}
				added := addedRegion{args[0], wire.GenerationText(r.GetGeneration()), r.GetExisted()}
				return printAddedRegion(&e.printer, added, generation)
			})
		},
	}, aRouter|aNode)
	c.Flags().StringVar(&generation, "generation", "",
		"generation id for the configuration of the region's nodes, such as 1-0123456789abcdef (default: a new one)")
	cmdflag.AllowEmpty(c, "generation")
	return c
}

// addedRegion is the answer of region add.
type addedRegion struct {
	Region     string `json:"region"`
	Generation string `json:"generation"`
	Existed    bool   `json:"existed"`
}

// printAddedRegion prints a region. It fails if the user has wanted another generation.
func printAddedRegion(p *printer, r addedRegion, wanted string) error {
	err := p.print(r, func() error {
		if r.Existed {
			p.note("region %s already exists", r.Region)
		}
		return p.line("generation = %q", r.Generation)()
	})
	if err != nil || wanted == "" || wanted == r.Generation {
		return err
	}
	return exit.With(exit.Failed,
		fmt.Errorf("region %s already exists with generation %s, so --generation %s was ignored", r.Region, r.Generation, wanted))
}

// regionChange changes one region at a global node. It returns a sentence for people, and fields
// for JSON.
type regionChange func(ctx context.Context, conn *client.Conn, region string) (string, map[string]any, error)

// withRegionChange completes a command that changes one region.
func withRegionChange(e *env, c *cobra.Command, change regionChange) *cobra.Command {
	c.Args, c.ValidArgsFunction = cobra.ExactArgs(1), cobra.NoFileCompletions
	c.RunE = func(c *cobra.Command, args []string) error { return e.changeRegion(c.Context(), args[0], change) }
	return e.withTargetFlags(c, aRouter|aNode)
}

func (e *env) changeRegion(ctx context.Context, region string, change regionChange) error {
	if err := fleet.Region(region).Check(); err != nil {
		return exit.With(exit.Usage, err)
	}
	return e.client.AskGlobal(ctx, func(ctx context.Context, conn *client.Conn) error {
		said, fields, err := change(ctx, conn, region)
		if err != nil {
			return client.NotFound(err)
		}
		fields["region"] = region
		return e.print(fields, e.line("%s", said))
	})
}

func regionRemoveCommand(e *env) *cobra.Command {
	force := false
	c := withRegionChange(e, &cobra.Command{
		Use: "remove REGION", Short: "Remove a region that was shut down",
		Long: `Remove a region from the list. Answers then neither mention it nor wait for it.
Stop the region's nodes first: the command refuses while its gateways are
connected. A region that was connected within the last day may be down only
temporarily, so removing it requires --force.

'firebreak region add' adds the region again, with its previous generation. It
returns empty: none of its machines gets traffic until its nodes report it.

Exits with 1 if the region is running or may be down only temporarily, and with
3 if it is not in the list.`,
		Annotations: jsonhelp.Section(regionRemoveJSON),
		Example:     "  firebreak region remove fra --force",
	}, regionRemoval(&force))
	c.Flags().BoolVar(&force, "force", false, "remove the region even if it was connected within the last day")
	return c
}

// regionRemoval returns the change that removes a region. It reads force when it runs.
func regionRemoval(force *bool) regionChange {
	return func(ctx context.Context, conn *client.Conn, region string) (string, map[string]any, error) {
		r, err := conn.Operator().RemoveRegion(ctx, &globalpb.RemoveRegionRequest{Region: region, Force: *force})
		return fmt.Sprintf("region %s is removed; the directory had %s there", region, appsText(r.GetApps())),
			map[string]any{"apps": r.GetApps()}, err
	}
}

func regionReleaseCommand(e *env) *cobra.Command {
	var last time.Duration
	c := withRegionChange(e, &cobra.Command{
		Use: "release REGION", Short: "Approve a mass removal of apps that the global nodes are delaying",
		Long: `If a region removes most of its long-lived apps at once, a guard on the global
nodes (the brake) keeps those apps in the global directory. Run this command
only if you are sure that the apps are gone: it lifts the guard. The region
sends the removals again within 15 seconds, and they are applied. New removals
are also applied immediately, for the duration of --for.`,
		Annotations: jsonhelp.Section(regionReleaseJSON),
		Example:     "  firebreak region release fra\n  firebreak region release fra --for 10m",
	}, func(ctx context.Context, conn *client.Conn, region string) (string, map[string]any, error) {
		request := &globalpb.ReleaseRegionRequest{Region: region, ForMs: last.Milliseconds()}
		r, err := conn.Operator().ReleaseRegion(ctx, request)
		said := fmt.Sprintf("region %s is released from the brake (the guard against mass removals of apps) %s; %d delayed app removals will be applied within 15 seconds",
			region, untilText(r.GetUntilUnixMs()), r.GetHeld())
		return said, map[string]any{"held": r.GetHeld(), "released_until_unix_ms": r.GetUntilUnixMs()}, err
	})
	cmdflag.Positive(c.Flags(), &last, "for", time.Hour, "how long the guard against mass removals of apps (the brake) stays off for this region")
	return c
}

const regionAddJSON = `
region, generation |
existed | true if the region already existed
`

const regionRemoveJSON = `
region |
apps | number of apps that the directory had in the region
`

const regionReleaseJSON = `
region |
held | number of app removals that the guard against mass removals (the brake) had delayed
released_until_unix_ms | when that guard applies to this region again
`
