package applookup

import (
	"context"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/app/apphistory"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/monitor/history"
)

// historyTimeout limits the wait for a gateway's answer, which comes from memory.
const historyTimeout = 2 * time.Second

// AppHistory returns what has happened to an app. It asks every region, because the directory does
// not know where an app once ran.
func (f *Finder) AppHistory(ctx context.Context, app fleet.App, asked apphistory.Interval) (history.AppHistory, error) {
	if err := f.cfg.CheckDenied(app); err != nil {
		return history.AppHistory{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, historyTimeout)
	defer cancel()
	req := &regionv1.GetAppHistoryRequest{App: string(app), FromUnixMs: asked.FromMS}
	regions := f.cfg.Directory.Counted()
	parts := make([]coverage.Part, len(regions))
	records := make([][]apphistory.Record, len(regions))
	var all sync.WaitGroup
	for i, name := range regions {
		all.Go(func() { records[i], parts[i] = f.cfg.Regions.Client(name).AppRecords(ctx, req) })
	}
	all.Wait()
	byRegion := map[string][]apphistory.Record{}
	for i, name := range regions {
		byRegion[string(name)] = records[i]
		parts[i].Region = name
	}
	out := f.cfg.Changes.AppHistory(string(app), asked, byRegion, func(region string) bool { return f.cfg.Directory.Runs(region, string(app)) })
	_, ever := f.cfg.Directory.Age()
	out.Coverage = parts
	out.Complete = coverage.Complete(parts, ever)
	return out, nil
}
