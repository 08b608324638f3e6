package fakeworker

import (
	"context"
	"time"

	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/dev/verify/propagation"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// tap is the node as package region/worker calls it. It counts and times the writes.
type tap struct {
	regionv1.RegionServiceClient
	d *Daemon
}

// Instructions leaves the worker open to people's own daemons and lists.
func (t tap) Instructions(ctx context.Context, r *regionv1.InstructionsRequest, o ...grpc.CallOption) (regionv1.RegionService_InstructionsClient, error) {
	return t.RegionServiceClient.Instructions(ctx, &regionv1.InstructionsRequest{Client: r.Client}, o...)
}

// ReportProblems does nothing, since the node takes them from an exclusive daemon only.
func (tap) ReportProblems(context.Context, *regionv1.ReportProblemsRequest, ...grpc.CallOption) (*regionv1.ReportProblemsResponse, error) {
	return &regionv1.ReportProblemsResponse{}, nil
}

func (t tap) Publish(ctx context.Context, r *regionv1.PublishRequest, o ...grpc.CallOption) (*regionv1.PublishResponse, error) {
	d, now := t.d, time.Now()
	var timed []propagation.Write
	d.mu.Lock()
	for _, m := range r.Machines {
		if m.State == regionv1.MachineState_MACHINE_STATE_STOPPING {
			d.cfg.Hosts.SetFailing(d.cfg.Place, fleet.MachineID(m.Id), true)
		} else if w, ok := d.timed[m.Id]; ok && w.Number == propagation.Number(m.Metadata) {
			delete(d.timed, m.Id)
			timed = append(timed, w)
			d.cfg.Tracker.Begin(w, now)
		}
	}
	d.mu.Unlock()
	d.told.Add(int64(len(r.Machines)))
	answer, err := t.RegionServiceClient.Publish(ctx, r, o...)
	if len(timed) > 0 {
		d.recordRefusal(err)
	}
	for i, now := 0, time.Now(); err == nil && i < len(timed); i++ {
		d.cfg.Tracker.Acked(timed[i], now)
	}
	return answer, err
}

func (t tap) Withdraw(ctx context.Context, r *regionv1.WithdrawRequest, o ...grpc.CallOption) (*regionv1.WithdrawResponse, error) {
	t.d.told.Add(int64(len(r.Ids)))
	answer, err := t.RegionServiceClient.Withdraw(ctx, r, o...)
	t.d.recordRefusal(err)
	return answer, err
}
