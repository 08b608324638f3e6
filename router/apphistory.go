package router

import (
	"context"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/app/apphistory"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/host/timing/beat"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/monitor/history"
	"github.com/firebreak-dev/firebreak/router/watch/canary"
)

const (
	historyTimeout     = 2 * time.Second // for a gateway's answer, which comes from memory
	maxHistoryGateways = 8               // of one region are asked
)

// AppHistory implements [web.Router]. It asks every region, because the directory does not know where
// an app once ran.
func (v webRouter) AppHistory(ctx context.Context, app fleet.App, asked apphistory.Interval) (history.AppHistory, error) {
	if err := v.checkDenied(app); err != nil {
		return history.AppHistory{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, historyTimeout)
	defer cancel()
	req := &regionv1.GetAppHistoryRequest{App: string(app), FromUnixMs: asked.FromMS}
	regions := v.directory.counted()
	parts := make([]coverage.Part, len(regions))
	records := make([][]apphistory.Record, len(regions))
	var all sync.WaitGroup
	for i, name := range regions {
		all.Go(func() { records[i], parts[i] = v.service.regions.client(name).appRecords(ctx, req) })
	}
	all.Wait()
	byRegion := map[string][]apphistory.Record{}
	for i, name := range regions {
		byRegion[string(name)] = records[i]
		parts[i].Region = name
	}
	out := v.changes.AppHistory(string(app), asked, byRegion, func(region string) bool { return v.runs(region, string(app)) })
	_, ever := v.directory.age()
	out.Coverage = parts
	out.Complete = coverage.Complete(parts, ever)
	return out, nil
}

// appRecords asks all gateways, because each has its own gaps. It returns the coverage of the best
// answer. It bypasses ask, so that it takes no slot from lookups and never trips their circuit breaker;
// the rate limit of HTTP bounds it.
func (c *regionClient) appRecords(ctx context.Context, req *regionv1.GetAppHistoryRequest) (records []apphistory.Record, best coverage.Part) {
	gateways, err := c.gateways()
	if err != nil {
		return nil, failed(coverage.Unreachable, err.Error()).part
	}
	answers := make([]answer, min(len(gateways), maxHistoryGateways))
	var all sync.WaitGroup
	for i := range answers {
		all.Go(func() { answers[i] = c.appRecord(ctx, gateways[i], req) })
	}
	all.Wait()
	for i, a := range answers {
		if record, ok := a.message.(apphistory.Record); ok {
			records = append(records, record)
		}
		if i == 0 || a.part.State < best.State {
			best = a.part
		}
	}
	return records, best
}

func (c *regionClient) appRecord(ctx context.Context, g gateway, req *regionv1.GetAppHistoryRequest) answer {
	asked := c.now().Time()
	resp, err := regionv1.NewRegionServiceClient(g.conn).GetAppHistory(ctx, req, grpc.MaxCallRecvMsgSize(apphistory.MaxMessage))
	if status.Code(err) == codes.Unimplemented {
		return failed(coverage.Refused, "its gateways run a release that records no history of apps: upgrade them")
	}
	if err != nil {
		return c.classify(err)
	}
	record, err := apphistory.FromProto(resp)
	if err != nil {
		return c.classify(err)
	}
	return answer{part: fromRegion(resp.GetCoverage(), asked), message: record}
}

// watchCanaryWaits records when the changes of an app wait for canaries, until ctx ends.
func (l *monitor) watchCanaryWaits(ctx context.Context) error {
	for {
		select {
		case <-beat.Next(time.Second):
		case <-ctx.Done():
			return nil
		}
		var holds []canary.Hold
		l.service.hub.Canaries(func(core *canary.Core) { holds = core.Holds() })
		var waits []history.Wait
		for _, h := range holds {
			if !h.Denied {
				waits = append(waits, history.Wait{Region: string(h.Region), App: string(h.App), Machine: string(h.ID), Proxies: h.Proxies})
			}
		}
		l.changes.ObserveWaits(waits)
	}
}
