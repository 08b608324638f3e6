package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	globalpb "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
	routerpb "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// healthWithin limits the wait for a router's counts. The router itself waits some seconds for a region that hangs.
const healthWithin = 6 * time.Second

// appCounts has the machines of every app by region. It is nil if no router has counted them.
type appCounts []*routerpb.ListAppHealthResponse

func countHealthy(ctx context.Context, c *client.Client) (all appCounts) {
	c = c.Around().WithTimeout(min(c.Timeout(), healthWithin))
	err := c.AskRouter(ctx, func(ctx context.Context, conn *client.Conn) error {
		all = appCounts{}
		for app, err := range client.Messages(conn.Router().ListAppHealth(ctx, &routerpb.ListAppHealthRequest{})) {
			if err != nil {
				return err
			}
			all = append(all, app)
		}
		return nil
	})
	if err != nil {
		return nil
	}
	return all
}

// answers reports whether a region has answered the router. Without counts, it goes by the
// region's recent reports to the global node.
func (all appCounts) answers(r *globalpb.RegionInfo) bool {
	if all == nil {
		return len(r.GetReporters()) > 0
	}
	return slices.ContainsFunc(all, func(app *routerpb.ListAppHealthResponse) bool { return app.GetRegions()[r.GetRegion()] != nil })
}

// stranded returns the apps of a region that no machine of the other regions can serve.
func (all appCounts) stranded(region string, others []string) []string {
	if all == nil {
		return nil
	}
	apps := []string{}
	for _, app := range all {
		serves := func(other string) bool {
			count := app.GetRegions()[other]
			return count.GetHealthy() > 0 || count.GetAsleep() > 0
		}
		runsThere := app.GetRegions()[region] != nil || slices.Contains(app.GetUnknown(), region)
		if runsThere && !slices.ContainsFunc(others, serves) {
			apps = append(apps, app.GetApp())
		}
	}
	slices.Sort(apps)
	return apps
}

// drainSummary says which regions can take the traffic of a drained one.
type drainSummary struct {
	drained  []string // other regions that are drained
	left     []string // regions that answer, are not drained, have apps, and accept foreign traffic
	silent   []string // regions that would be left if they answered
	stranded []string // apps of the region without a healthy machine in left; nil if unknown
}

func summarizeDrains(regions []*globalpb.RegionInfo, changed string, counts appCounts) drainSummary {
	s := drainSummary{drained: []string{}, left: []string{}, silent: []string{}}
	for _, r := range regions {
		drained := r.GetDrainedUntilUnixMs() > 0
		switch {
		case drained && r.GetRegion() != changed:
			s.drained = append(s.drained, r.GetRegion())
		case drained || r.GetApps() == 0 || r.GetHomeOnly():
		case counts.answers(r):
			s.left = append(s.left, r.GetRegion())
		default:
			s.silent = append(s.silent, r.GetRegion())
		}
	}
	s.stranded = counts.stranded(changed, s.left)
	return s
}

// notes says which traffic stays in a drained region.
func (s drainSummary) notes(region string) (notes []string) {
	switch {
	case len(s.left) == 0:
		return []string{"warning: no region is left to take the traffic, so proxies keep using drained regions: do not shut " + region + " down"}
	case s.stranded == nil:
		notes = append(notes, "warning: no router could check that the apps have healthy machines elsewhere: "+
			"see 'firebreak status' before you shut "+region+" down")
	case len(s.stranded) > 0:
		notes = append(notes, fmt.Sprintf("warning: these apps have no healthy machine in the regions that are left, so they go down if you shut %s down: %s",
			region, alarm.Abbreviate(s.stranded)))
	}
	return append(notes, "an edge keeps sending to "+region+" if it has no other region for an app: see 'firebreak explain APP --edge NAME'")
}

// text returns the clauses that follow the command's sentence.
func (s drainSummary) text() (text string) {
	if len(s.drained) > 0 {
		text += "; other drained regions: " + strings.Join(s.drained, ", ")
	}
	if len(s.silent) > 0 {
		text += "; not answering: " + strings.Join(s.silent, ", ")
	}
	if len(s.left) > 0 {
		text += "; left to take traffic: " + strings.Join(s.left, ", ")
	}
	return text
}
