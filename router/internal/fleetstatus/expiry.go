package fleetstatus

import (
	"context"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/monitor/health"
)

// sendReports tells the regions which hosts this router reaches. It does not wait, so that a slow region
// delays no round. Each call ends within AskTimeout.
func (m *Monitor) sendReports(ctx context.Context, calls *sync.WaitGroup) {
	cfg := m.cfg
	dialer := health.Dialer{Network: cfg.Network, Identity: cfg.Identity, Timeout: AskTimeout}
	for _, report := range m.collector.Reports(time.Since(m.starvedAt) < doubtFor) {
		calls.Go(func() {
			if err := dialer.Send(ctx, report); err != nil {
				cfg.Logger.Debug("cannot tell a region which hosts answer", "region", report.To.Region, "peer", report.To.Name, "err", err)
			}
		})
	}
}

// ReportStop records that the calling node has stopped on purpose.
func (m *Monitor) ReportStop(ctx context.Context, _ *routerv1.ReportStopRequest) (*routerv1.ReportStopResponse, error) {
	caller, _ := rpc.PeerID(ctx)
	m.collector.Stopped(caller.Region, caller.Name)
	return &routerv1.ReportStopResponse{}, nil
}
