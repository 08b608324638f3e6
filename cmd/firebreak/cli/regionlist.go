package cli

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/cmdflag"
	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	globalpb "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
)

// onGlobal calls ask with the first global node that answers.
func (e *env) onGlobal(ctx context.Context, ask func(context.Context, *client.Conn) error) error {
	ctx, cancel := context.WithTimeout(ctx, e.client.Timeout())
	defer cancel()
	endpoints, err := e.client.Globals(ctx)
	if err != nil {
		return err
	}
	return e.client.AskFirst(ctx, client.Global, endpoints, func(ctx context.Context, conn *client.Conn) error { return ask(ctx, conn) })
}

// listedRegion is one region in the answer of region list.
type listedRegion struct {
	Region         string   `json:"region"`
	Generation     string   `json:"generation"`
	Locality       string   `json:"locality"`
	Apps           uint64   `json:"apps"`
	Gateways       []string `json:"gateways"`
	ConfirmedAgeMS int64    `json:"confirmed_age_ms"` // since the last report or confirmation; negative if there was none
	Held           []string `json:"held"`             // apps whose withdrawal the brake holds back
	DrainedUntil   int64    `json:"drained_until_unix_ms"`
	ReleasedUntil  int64    `json:"released_until_unix_ms"`
}

func (e *env) regionListCommand() *cobra.Command {
	return e.withTargetFlags(&cobra.Command{
		Use: "list", Short: "List the regions, as a global node knows them", Args: cobra.NoArgs,
		Long: `List the regions as a global node knows them: the number of apps, when the region
last confirmed them, how many withdrawals the brake holds back, and whether the
region is draining or released.`,
		Example: "  firebreak region list",
		RunE: func(c *cobra.Command, _ []string) error {
			return e.onGlobal(c.Context(), func(ctx context.Context, conn *client.Conn) error {
				r, err := conn.Directory().ListRegions(ctx, &globalpb.ListRegionsRequest{})
				if err != nil {
					return err
				}
				return e.printRegions(r.GetRegions())
			})
		},
	}, aRouter|aNode)
}

func (e *env) printRegions(regions []*globalpb.RegionInfo) error {
	all, rows := []listedRegion{}, [][]string(nil)
	for _, r := range regions {
		l := listedRegion{
			Region: r.GetRegion(), Generation: generationText(r.GetGeneration()), Locality: r.GetRecord().GetLocality(),
			Apps: r.GetApps(), Gateways: []string{}, ConfirmedAgeMS: r.GetConfirmedAgeMs(), Held: append([]string{}, r.GetHeld()...),
			DrainedUntil: r.GetDrainedUntilUnixMs(), ReleasedUntil: r.GetReleasedUntilUnixMs(),
		}
		for _, g := range r.GetRecord().GetGateways() {
			l.Gateways = append(l.Gateways, g.GetAddress())
		}
		all = append(all, l)
		rows = append(rows, []string{l.Region, l.Generation, strconv.FormatUint(l.Apps, 10), l.confirmed(), l.note()})
	}
	switch e.format {
	case formatTable:
		return e.table([]string{"REGION", "GENERATION", "APPS", "CONFIRMED", "NOTE"}, rows)
	case formatNDJSON:
		for _, l := range all {
			if err := e.json(l); err != nil {
				return err
			}
		}
		return nil
	}
	return e.json(all)
}

func (l listedRegion) confirmed() string {
	if l.ConfirmedAgeMS < 0 {
		return "never"
	}
	return (time.Duration(l.ConfirmedAgeMS) * time.Millisecond).Round(time.Second).String() + " ago"
}

func (l listedRegion) note() string {
	var notes []string
	if n := len(l.Held); n > 0 {
		notes = append(notes, fmt.Sprintf("withdrawals held: %d", n))
	}
	if l.DrainedUntil > 0 {
		notes = append(notes, "draining "+untilText(l.DrainedUntil))
	}
	if l.ReleasedUntil > 0 {
		notes = append(notes, "released "+untilText(l.ReleasedUntil))
	}
	return strings.Join(notes, ", ")
}

// untilText formats the end of a drain or release.
func untilText(unixMS int64) string {
	if unixMS == math.MaxInt64 {
		return "until it is undone"
	}
	return "until " + time.UnixMilli(unixMS).UTC().Format(time.RFC3339)
}

// regionChange completes a command that changes one region at a global node.
// change returns a sentence for people, and fields for JSON.
func (e *env) regionChange(c *cobra.Command, change func(context.Context, globalpb.OperatorServiceClient, string) (said string, fields map[string]any, err error)) *cobra.Command {
	c.Args, c.ValidArgsFunction = cobra.ExactArgs(1), cobra.NoFileCompletions
	c.RunE = func(c *cobra.Command, args []string) error {
		region := args[0]
		if err := fleet.Region(region).Check(); err != nil {
			return exit.With(exit.Usage, err)
		}
		return e.onGlobal(c.Context(), func(ctx context.Context, conn *client.Conn) error {
			said, fields, err := change(ctx, conn.Operator(), region)
			if err != nil {
				return notFound(err)
			}
			if e.format == formatTable {
				_, err := fmt.Fprintln(e.out, said)
				return err
			}
			fields["region"] = region
			return e.json(fields)
		})
	}
	return e.withTargetFlags(c, aRouter|aNode)
}

func (e *env) regionRemoveCommand() *cobra.Command {
	force := false
	c := e.regionChange(&cobra.Command{
		Use: "remove REGION", Short: "Remove a closed region",
		Long: `Remove a region from the list. Answers then neither mention it nor wait for it. Stop
the region's nodes first: the command is refused while its gateways are connected. A
region that was connected within the last day may only be down, so its removal
requires --force.

'firebreak region add' adds the region again, with its previous generation.

Exit code 1: the region runs, or may only be down. 3: it is not in the list.`,
		Example: "  firebreak region remove fra --force",
	}, func(ctx context.Context, op globalpb.OperatorServiceClient, region string) (string, map[string]any, error) {
		r, err := op.RemoveRegion(ctx, &globalpb.RemoveRegionRequest{Region: region, Force: force})
		return fmt.Sprintf("region %s is removed; the directory had %d apps there", region, r.GetApps()), map[string]any{"apps": r.GetApps()}, err
	})
	c.Flags().BoolVar(&force, "force", false, "remove the region even if it was connected within the last day")
	return c
}

func (e *env) regionReleaseCommand() *cobra.Command {
	var last time.Duration
	c := e.regionChange(&cobra.Command{
		Use: "release REGION", Short: "Apply the withdrawals that the brake holds back",
		Long: `Apply the withdrawals that the brake holds back, because the region's apps are
really gone. The region sends them again within 15 seconds. New withdrawals are also
applied at once, for an hour or for the time that --for sets.`,
		Example: "  firebreak region release fra\n  firebreak region release fra --for 10m",
	}, func(ctx context.Context, op globalpb.OperatorServiceClient, region string) (string, map[string]any, error) {
		r, err := op.ReleaseRegion(ctx, &globalpb.ReleaseRegionRequest{Region: region, ForMs: last.Milliseconds()})
		return fmt.Sprintf("region %s is released %s; %d held withdrawals go through within 15 seconds", region, untilText(r.GetUntilUnixMs()), r.GetHeld()),
			map[string]any{"held": r.GetHeld(), "released_until_unix_ms": r.GetUntilUnixMs()}, err
	})
	cmdflag.Positive(c.Flags(), &last, "for", time.Hour, "how long the brake holds nothing back")
	return c
}

func (e *env) regionDrainCommand(undo bool) *cobra.Command {
	c := &cobra.Command{
		Use: "drain REGION", Short: "Mark a region as draining, so that lookups list it last",
		Long: `Mark a region as draining until 'firebreak region undrain'. The brake does not hold
back its withdrawals, and lookups list it last. Within 30 s, proxies prefer the
machines of other regions. Its machines continue to run.`,
		Example: "  firebreak region drain fra",
	}
	said := "region %s is being drained; %d apps are there"
	if undo {
		c = &cobra.Command{
			Use: "undrain REGION", Short: "Undo 'region drain'",
			Example: "  firebreak region undrain fra",
		}
		said = "region %s is not being drained any more; %d apps are there"
	}
	return e.regionChange(c, func(ctx context.Context, op globalpb.OperatorServiceClient, region string) (string, map[string]any, error) {
		r, err := op.DrainRegion(ctx, &globalpb.DrainRegionRequest{Region: region, Undo: undo})
		return fmt.Sprintf(said, region, r.GetApps()), map[string]any{"apps": r.GetApps(), "draining": !undo}, err
	})
}

// notFound adds the exit code for "not found" to an error with that gRPC
// status.
func notFound(err error) error {
	if s := status.Convert(err); s.Code() == codes.NotFound {
		return exit.With(exit.NotFound, errors.New(s.Message()))
	}
	return err
}
