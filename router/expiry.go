package router

import (
	"context"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/monitor/health"
)

// sendReports tells the regions which hosts this router reaches. It does not wait, so that a slow region
// delays no round. Each call ends within askTimeout.
func (l *monitor) sendReports(ctx context.Context, calls *sync.WaitGroup) {
	cfg := l.service.cfg
	dialer := health.Dialer{Network: cfg.Network, Identity: cfg.Identity, Timeout: askTimeout}
	for _, report := range l.collector.Reports(time.Since(l.starvedAt) < doubtFor) {
		calls.Go(func() {
			if err := dialer.Send(ctx, report); err != nil {
				cfg.Logger.Debug("cannot tell a region which hosts answer", "region", report.To.Region, "peer", report.To.Name, "err", err)
			}
		})
	}
}

// ReportStop implements the service.
func (s *service) ReportStop(ctx context.Context, _ *routerv1.ReportStopRequest) (*routerv1.ReportStopResponse, error) {
	caller, _ := rpc.PeerID(ctx)
	s.monitor.collector.Stopped(caller.Region, caller.Name)
	return &routerv1.ReportStopResponse{}, nil
}
