package canarykeeper

import (
	"context"
	"strconv"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/watch/canary"
)

const (
	maxListedCanaries = 1000 // and as many holds
	maxHoldAlarms     = 32
)

// ListCanaries lists the proxies that answer, and the holds.
func (k *Keeper) ListCanaries(context.Context, *routerv1.ListCanariesRequest) (*routerv1.ListCanariesResponse, error) {
	resp := &routerv1.ListCanariesResponse{Router: string(k.cfg.Node)}
	var proxies []canary.Proxy
	var holds []canary.Hold
	k.cfg.Hub.Canaries(func(core *canary.Core) { resp.Off, proxies, holds = core.Off(), core.Proxies(), core.Holds() })
	for _, p := range proxies[:min(len(proxies), maxListedCanaries)] {
		resp.Canaries = append(resp.Canaries, &routerv1.Canary{
			Name: p.Name, Home: string(p.Home), State: p.State, Connections: uint32(p.Connections),
			AnswerTimeUs: p.Pace.Microseconds(), AnswerWithinMs: p.Patience.Milliseconds(), Checks: p.Checks, Failure: p.Failure,
		})
	}
	resp.Holds = k.holdProtos(holds)
	return resp, nil
}

func (k *Keeper) holdProtos(holds []canary.Hold) (out []*routerv1.Hold) {
	for _, h := range holds[:min(len(holds), maxListedCanaries)] {
		scope := "app"
		if h.Denied {
			scope = "machine"
		}
		out = append(out, &routerv1.Hold{
			Region: string(h.Region), Worker: string(h.Worker), Machine: string(h.ID), App: string(h.App), Scope: scope,
			Proxies: h.Proxies, Rows: uint64(h.Rows), SinceUnixMs: k.cfg.Start.Add(h.Since).UnixMilli(), Denied: h.Denied,
		})
	}
	return out
}

// ReleaseHold sends a held row to all proxies.
func (k *Keeper) ReleaseHold(ctx context.Context, req *routerv1.ReleaseHoldRequest) (*routerv1.ReleaseHoldResponse, error) {
	holds, err := k.resolveHold(ctx, "released", req, (*canary.Core).Release)
	return &routerv1.ReleaseHoldResponse{Holds: holds}, err
}

// DenyHold keeps a held row from all proxies.
func (k *Keeper) DenyHold(ctx context.Context, req *routerv1.DenyHoldRequest) (*routerv1.DenyHoldResponse, error) {
	holds, err := k.resolveHold(ctx, "denied", req, (*canary.Core).Deny)
	return &routerv1.DenyHoldResponse{Holds: holds}, err
}

type holdRequest interface {
	GetRegion() string
	GetWorker() string
	GetMachine() string
}

type resolution func(*canary.Core, fleet.Region, fleet.Worker, fleet.MachineID) []canary.Hold

func (k *Keeper) resolveHold(ctx context.Context, decision string, req holdRequest, resolve resolution) ([]*routerv1.Hold, error) {
	region, worker := fleet.Region(req.GetRegion()), fleet.Worker(req.GetWorker())
	for _, err := range []error{region.Check(), worker.Check()} {
		if err != nil {
			return nil, status.Error(codes.InvalidArgument, err.Error())
		}
	}
	var holds []canary.Hold
	k.cfg.Hub.Canaries(func(core *canary.Core) { holds = resolve(core, region, worker, fleet.MachineID(req.GetMachine())) })
	if len(holds) == 0 {
		return nil, status.Errorf(codes.NotFound, "router %s has no matching hold (blocked change) for %s/%s: run 'firebreak canary list' to see its holds", k.cfg.Node, region, worker)
	}
	operator, _ := rpc.PeerID(ctx)
	for _, h := range holds {
		k.cfg.Logger.Warn("an operator released or denied a change that was held back from proxies", "decision", decision, "region", region, "node", worker, "machine", h.ID, "client", operator.Name)
	}
	return k.holdProtos(holds), nil
}

// appsWithAlarms returns the holds of each wait that has become an alarm.
func (k *Keeper) appsWithAlarms() (apps [][]canary.Hold) {
	var holds []canary.Hold
	k.cfg.Hub.Canaries(func(core *canary.Core) { holds = core.Holds() })
	for _, h := range holds {
		if !h.Trouble {
			continue
		}
		if len(apps) == 0 || apps[len(apps)-1][0].Topic != h.Topic {
			apps = append(apps, nil)
		}
		apps[len(apps)-1] = append(apps[len(apps)-1], h)
	}
	return apps
}

// Warnings returns a warning if the file of the holds was unreadable at the start.
func (k *Keeper) Warnings() alarm.Findings {
	if lost := k.holdsLost.Load(); lost != nil && time.Since(k.cfg.Start) < holdsLostFor {
		return alarm.Findings{*lost}
	}
	return nil
}

// Alarms returns an alarm for each app whose changes have waited too long.
func (k *Keeper) Alarms() (alarms alarm.Findings) {
	apps := k.appsWithAlarms()
	for _, holds := range apps[:min(len(apps), maxHoldAlarms)] {
		alarms = append(alarms, holdAlarm(holds, k.cfg.Start.Add(holds[0].Since)))
	}
	return alarms
}

// holdAlarm describes the wait of one app. It offers to deny a machine only if there is no other
// that the proxies got.
func holdAlarm(holds []canary.Hold, since time.Time) alarm.Finding {
	h := holds[0]
	args := alarm.Args{"app": string(h.App), "region": string(h.Region), "date": since.UTC().Format("January 2, 15:04 UTC"), "proxies": alarm.JoinNames(h.Proxies)}
	if h.AtHome {
		args["home"] = string(h.Region)
	}
	if len(holds) > 1 {
		args["count"] = strconv.Itoa(len(holds))
		return alarm.NewFinding(alarm.MachinesHeld, args)
	}
	args["machine"], args["worker"] = string(h.ID), string(h.Worker)
	return alarm.NewFinding(alarm.MachineHeld, args)
}
