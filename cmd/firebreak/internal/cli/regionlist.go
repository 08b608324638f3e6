package cli

import (
	"context"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/jsonhelp"
	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport/wire"
	globalpb "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
)

// listedRegion is one region in the answer of region list.
type listedRegion struct {
	Region         string   `json:"region"`
	Generation     string   `json:"generation"`
	Locality       string   `json:"locality"`
	Apps           uint64   `json:"apps"`
	Gateways       []string `json:"gateways"`
	ConfirmedAgeMS int64    `json:"confirmed_age_ms"` // since the last report or confirmation; negative: never
	Braked         []string `json:"held"`             // apps whose withdrawal the brake holds back
	DrainedUntil   int64    `json:"drained_until_unix_ms"`
	ReleasedUntil  int64    `json:"released_until_unix_ms"`
	HomeOnly       bool     `json:"home_only"`
}

func regionListCommand(e *env) *cobra.Command {
	return e.withTargetFlags(&cobra.Command{
		Use: "list", Short: "List the regions, as a global node knows them", Args: cobra.NoArgs,
		Long: `List the regions as a global node knows them: the number of apps, when the
region last confirmed them, and how many app removals are delayed by the guard
against mass removals (the brake). The list also shows whether a region is
draining or home-only, and whether 'region release' has turned that guard off.`,
		Annotations: jsonhelp.Section(regionListJSON),
		Example:     "  firebreak region list",
		RunE: func(c *cobra.Command, _ []string) error {
			return e.client.AskGlobal(c.Context(), func(ctx context.Context, conn *client.Conn) error {
				r, err := conn.Directory().ListRegions(ctx, &globalpb.ListRegionsRequest{})
				if err != nil {
					return err
				}
				return printRegions(&e.printer, r.GetRegions())
			})
		},
	}, aRouter|aNode)
}

func printRegions(p *printer, regions []*globalpb.RegionInfo) error {
	all, rows := []listedRegion{}, [][]string(nil)
	for _, r := range regions {
		l := listedRegion{
			Region: r.GetRegion(), Generation: wire.GenerationText(r.GetGeneration()),
			Locality: r.GetRecord().GetLocality(), Apps: r.GetApps(), Gateways: []string{},
			ConfirmedAgeMS: r.GetConfirmedAgeMs(), Braked: append([]string{}, r.GetHeld()...),
			DrainedUntil: r.GetDrainedUntilUnixMs(), ReleasedUntil: r.GetReleasedUntilUnixMs(), HomeOnly: r.GetHomeOnly(),
		}
		for _, g := range r.GetRecord().GetGateways() {
			l.Gateways = append(l.Gateways, g.GetAddress())
		}
		all = append(all, l)
		rows = append(rows, []string{l.Region, l.Generation, fmt.Sprint(l.Apps), l.confirmed(), l.note()})
	}
	return p.printList(all, linesOf(all), func() error {
		return p.table([]string{"REGION", "GENERATION", "APPS", "CONFIRMED", "NOTE"}, rows)
	})
}

func (l listedRegion) confirmed() string {
	if l.ConfirmedAgeMS < 0 {
		return "never"
	}
	return (time.Duration(l.ConfirmedAgeMS) * time.Millisecond).Round(time.Second).String() + " ago"
}

func (l listedRegion) note() string {
	var notes []string
	if n := len(l.Braked); n > 0 {
		notes = append(notes, fmt.Sprintf("withdrawals held: %d", n))
	}
	if l.HomeOnly {
		notes = append(notes, "home-only")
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
	return "until " + utc(unixMS)
}

const regionListJSON = `
A list with one object for each region:
region, generation, locality |
apps | number of its apps
gateways | addresses of its gateways
confirmed_age_ms | time since it last reported or confirmed its list of apps
held | the apps whose removal from the global directory is delayed by the guard against mass removals
drained_until_unix_ms | when its drain ends
released_until_unix_ms | when the guard against mass removals applies again
home_only | true if only edges whose home is this region use its machines
`
