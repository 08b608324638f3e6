package cli

import (
	"context"
	"fmt"
	"strings"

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
Proxies prefer the machines of other regions at once, or within 30 s if they or
their router run release 0.4. The region's machines continue to run.

The command names the other drained regions, and those that are left to take the
traffic. It warns if none is left.`,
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
	said := "region %s is being drained; it has %d apps"
	if undo {
		said = "region %s is no longer being drained; it has %d apps"
	}
	return func(ctx context.Context, conn *client.Conn, region string) (string, map[string]any, error) {
		r, err := conn.Operator().DrainRegion(ctx, &globalpb.DrainRegionRequest{Region: region, Undo: undo})
		if err != nil {
			return "", nil, err
		}
		text := fmt.Sprintf(said, region, r.GetApps())
		fields := map[string]any{"apps": r.GetApps(), "draining": !undo}
		list, err := conn.Directory().ListRegions(ctx, &globalpb.ListRegionsRequest{})
		if err != nil { // the change has been made, so the command must not fail
			e.note("cannot tell which regions are left: see 'firebreak region list'")
			return text, fields, nil
		}
		summary := summarizeDrains(list.GetRegions(), region)
		fields["also_drained"] = summary.drained
		fields["left"] = summary.left
		if !undo {
			e.note("%s", summary.note())
		}
		return text + summary.text(), fields, nil
	}
}

// drainSummary says which regions can take the traffic of a drained one.
type drainSummary struct {
	drained []string // other regions that are drained
	left    []string // regions that are not drained, have apps, and accept foreign traffic
}

func summarizeDrains(regions []*globalpb.RegionInfo, changed string) drainSummary {
	s := drainSummary{drained: []string{}, left: []string{}}
	for _, r := range regions {
		drained := r.GetDrainedUntilUnixMs() > 0
		switch {
		case drained && r.GetRegion() != changed:
			s.drained = append(s.drained, r.GetRegion())
		case !drained && r.GetApps() > 0 && !r.GetHomeOnly():
			s.left = append(s.left, r.GetRegion())
		}
	}
	return s
}

// note says which traffic stays in a drained region.
func (s drainSummary) note() string {
	if len(s.left) == 0 {
		return "warning: no region is left to take the traffic, so proxies keep using drained regions"
	}
	return "an app's traffic stays if it runs in no other region that the edge may use: see 'firebreak explain APP --edge NAME'"
}

// text returns the clauses that follow the command's sentence.
func (s drainSummary) text() (text string) {
	if len(s.drained) > 0 {
		text += "; other drained regions: " + strings.Join(s.drained, ", ")
	}
	if len(s.left) > 0 {
		text += "; left to take traffic: " + strings.Join(s.left, ", ")
	}
	return text
}

const regionDrainJSON = `
region, draining |
apps | number of apps in the region
also_drained | the other regions that are drained
left | the regions that have apps, and are neither drained nor home-only
`
