package router

import (
	"context"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/monitor/history"
)

// watchSpills records when edges send traffic out of their home, until ctx ends.
func (l *monitor) watchSpills(ctx context.Context) error {
	var spills history.Spills
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil
		}
		regions := l.service.directory.names()
		reports := slices.DeleteFunc(l.allReports(), func(r *routerv1.EdgeReport) bool {
			return !slices.Contains(regions, fleet.Region(r.GetPlace().GetHome()))
		})
		for _, change := range spills.Observe(reports, l.runs) {
			l.changes.Add(change)
		}
	}
}

// runs reports whether the directory has machines of an app in a region.
func (l *monitor) runs(region, app string) bool {
	status, _ := l.service.directory.appStatus(fleet.Region(region), fleet.App(app))
	return status.Class > 0
}

// allReports returns the reports of this router's edges, and those of other routers' edges as of the
// last snapshot.
func (l *monitor) allReports() []*routerv1.EdgeReport {
	reports := l.service.reports.list()
	l.mu.Lock()
	snapshot := l.snapshot
	l.mu.Unlock()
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
