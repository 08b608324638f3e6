package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/jsonhelp"
	"github.com/firebreak-dev/firebreak/internal/client"
	globalpb "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
)

func regionDrainCommand(e *env, undo bool) *cobra.Command {
	c := &cobra.Command{
		Use: "drain REGION", Short: "Mark a region as draining, so that lookups list it last",
		Long: `Mark a region as draining until 'firebreak region undrain'. Lookups list it
last, and the guard against mass removals of apps (the brake) is off for it.
Proxies prefer the machines of other regions at once. The region's machines
continue to run.

The command names the other drained regions, and those that are left to take the
traffic. It warns of apps that have no healthy machine there, or says that no
router could check that.`,
		Annotations: jsonhelp.Section(regionDrainJSON),
		Example:     "  firebreak region drain fra",
	}
	if undo {
		c = &cobra.Command{
			Use: "undrain REGION", Short: "Undo 'region drain'",
			Annotations: jsonhelp.Section(regionDrainJSON),
			Example:     "  firebreak region undrain fra",
		}
	}
	return withRegionChange(e, c, e.regionDrain(undo))
}

// regionDrain returns the change that drains a region, or ends its drain.
func (e *env) regionDrain(undo bool) regionChange {
	return func(ctx context.Context, conn *client.Conn, region string) (string, map[string]any, error) {
		state := "is being drained"
		if undo {
			state = undrainedState(ctx, conn, region)
		}
		r, err := conn.Operator().DrainRegion(ctx, &globalpb.DrainRegionRequest{Region: region, Undo: undo})
		if err != nil {
			return "", nil, err
		}
		text := fmt.Sprintf("region %s %s; it has %s", region, state, appsText(r.GetApps()))
		fields := map[string]any{"apps": r.GetApps(), "draining": !undo}
		list, err := conn.Directory().ListRegions(ctx, &globalpb.ListRegionsRequest{})
		if err != nil { // the change has been made, so the command must not fail
			e.note("cannot tell which regions are left: see 'firebreak region list'")
			return text, fields, nil
		}
		summary := summarizeDrains(list.GetRegions(), region, countHealthy(ctx, e.client))
		fields["also_drained"] = summary.drained
		fields["left"] = summary.left
		fields["silent"] = summary.silent
		if !undo {
			fields["stranded_apps"] = summary.stranded
			for _, note := range summary.notes(region) {
				e.note("%s", note)
			}
		}
		return text + summary.text(), fields, nil
	}
}

// appsText returns "1 app" or "2 apps".
func appsText(n uint64) string {
	if n == 1 {
		return "1 app"
	}
	return fmt.Sprintf("%d apps", n)
}

// undrainedState returns the words for a region whose drain is about to end.
func undrainedState(ctx context.Context, conn *client.Conn, region string) string {
	list, _ := conn.Directory().ListRegions(ctx, &globalpb.ListRegionsRequest{}) // the change reports the error
	for _, r := range list.GetRegions() {
		if r.GetRegion() == region && r.GetDrainedUntilUnixMs() == 0 {
			return "was not drained"
		}
	}
	return "is no longer being drained"
}

const regionDrainJSON = `
region, draining |
apps | number of apps in the region
also_drained | the other regions that are drained
left | the regions that answer, have apps, and are neither drained nor home-only
silent | the regions that would be left, but do not answer
stranded_apps | after a drain: the region's apps without a healthy machine in a region that is left; null if no router could check that
`
