package fleetstatus

import (
	"context"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/monitor/history"
)

// WatchSpills records when edges send traffic out of their home, until ctx ends.
func (m *Monitor) WatchSpills(ctx context.Context) error {
	var spills history.Spills
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil
		}
		regions := m.cfg.Directory.Names()
		reports := slices.DeleteFunc(m.allReports(), func(r *routerv1.EdgeReport) bool {
			return !slices.Contains(regions, fleet.Region(r.GetPlace().GetHome()))
		})
		for _, change := range spills.Observe(reports, m.cfg.Directory.Runs) {
			m.cfg.Changes.Add(change)
		}
	}
}

// allReports returns the reports of this router's edges, and those of other routers' edges as of the
// last snapshot.
func (m *Monitor) allReports() []*routerv1.EdgeReport {
	reports := m.cfg.EdgeReports()
	snapshot := m.Last()
	if snapshot == nil {
		return reports
	}
	for _, e := range snapshot.Fleet.Edges {
		if e.State == "alive" && e.Router != snapshot.Fleet.Router.Name {
			reports = append(reports, e.Report)
		}
	}
	return reports
}
