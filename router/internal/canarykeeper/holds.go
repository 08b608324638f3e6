package canarykeeper

import (
	"context"
	"slices"
	"strconv"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/follow"
	"github.com/firebreak-dev/firebreak/router/watch/gate"
	"github.com/firebreak-dev/firebreak/router/watch/hub"
)

const (
	maxListedCanaries = 1000 // and as many holds
	maxHoldAlarms     = 32
)

// ListCanaries lists the proxies that answer, and the holds.
func (k *Keeper) ListCanaries(context.Context, *routerv1.ListCanariesRequest) (*routerv1.ListCanariesResponse, error) {
	resp := &routerv1.ListCanariesResponse{Router: string(k.cfg.Node), Off: k.cfg.Off(), Holds: k.holdProtos(k.cfg.Hub.Holds())}
	var others []*routerv1.Canary
	for _, p := range k.cfg.Hub.Proxies() {
		if c := canaryProto(p); c.GetChecks() && !p.IsBroken() {
			resp.Canaries = append(resp.Canaries, c)
		} else {
			others = append(others, c)
		}
	}
	resp.Canaries = append(resp.Canaries, others...)
	resp.Canaries = resp.Canaries[:min(len(resp.Canaries), maxListedCanaries)]
	return resp, nil
}

func canaryProto(p hub.Proxy) *routerv1.Canary {
	c := &routerv1.Canary{
		Name: p.Name, Home: string(p.Home), State: "ready", Connections: uint32(p.Connections),
		AnswerTimeUs: p.State.GetCheckUs(), AnswerWithinMs: p.State.GetWithinMs(), Checks: p.State.GetChecks(), Failure: p.State.GetFailure(),
	}
	switch {
	case p.State.GetLate():
		c.State = "late"
	case c.Failure != "":
		c.State = "failed"
	}
	return c
}

func (k *Keeper) holdProtos(holds []gate.Hold) (out []*routerv1.Hold) {
	rows := map[appRegion]uint64{}
	for _, h := range holds {
		rows[appRegion{h.App, h.Region}]++
	}
	for _, h := range holds[:min(len(holds), maxListedCanaries)] {
		scope := "app"
		if h.Denied {
			scope = "machine"
		}
		out = append(out, &routerv1.Hold{
			Region: string(h.Region), Worker: string(h.Worker), Machine: string(h.ID), App: string(h.App), Scope: scope,
			Proxies: h.Proxies, Rows: rows[appRegion{h.App, h.Region}], SinceUnixMs: k.cfg.Start.Add(h.Since).UnixMilli(), Denied: h.Denied,
		})
	}
	return out
}

// ReleaseHold sends a held row to all proxies.
func (k *Keeper) ReleaseHold(ctx context.Context, req *routerv1.ReleaseHoldRequest) (*routerv1.ReleaseHoldResponse, error) {
	holds, err := k.resolveHold(ctx, "released", req, k.cfg.Hub.Release)
	return &routerv1.ReleaseHoldResponse{Holds: holds}, err
}

// DenyHold keeps a held row in its region.
func (k *Keeper) DenyHold(ctx context.Context, req *routerv1.DenyHoldRequest) (*routerv1.DenyHoldResponse, error) {
	holds, err := k.resolveHold(ctx, "denied", req, k.cfg.Hub.Deny)
	return &routerv1.DenyHoldResponse{Holds: holds}, err
}

type holdRequest interface {
	GetRegion() string
	GetWorker() string
	GetMachine() string
}

type resolution func(fleet.Region, follow.Key) []gate.Hold

func (k *Keeper) resolveHold(ctx context.Context, decision string, req holdRequest, resolve resolution) ([]*routerv1.Hold, error) {
	region, worker := fleet.Region(req.GetRegion()), fleet.Worker(req.GetWorker())
	for _, err := range []error{region.Check(), worker.Check()} {
		if err != nil {
			return nil, status.Error(codes.InvalidArgument, err.Error())
		}
	}
	holds := resolve(region, follow.Key{Worker: worker, ID: fleet.MachineID(req.GetMachine())})
	if len(holds) == 0 {
		return nil, status.Errorf(codes.NotFound, "router %s has no matching hold (blocked change) for %s/%s: run 'firebreak canary list' to see its holds", k.cfg.Node, region, worker)
	}
	operator, _ := rpc.PeerID(ctx)
	for _, h := range holds {
		k.cfg.Logger.Warn("an operator released or denied a change that was held back", "decision", decision, "region", region, "node", worker, "machine", h.ID, "client", operator.Name)
	}
	return k.holdProtos(holds), nil
}

// appsWithAlarms returns the holds that have become alarms, by app and region.
func (k *Keeper) appsWithAlarms(holds []gate.Hold) (apps [][]gate.Hold) {
	var last appRegion
	for _, h := range holds {
		if h.Denied || time.Since(k.cfg.Start)-h.Since < patience.Alarm {
			continue
		}
		if at := (appRegion{h.App, h.Region}); at != last {
			last = at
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
	apps := k.appsWithAlarms(k.cfg.Hub.Holds())
	for _, holds := range apps[:min(len(apps), maxHoldAlarms)] {
		alarms = append(alarms, holdAlarm(holds, k.cfg.Start.Add(holds[0].Since)))
	}
	return alarms
}

// holdAlarm describes the wait of one app. It offers to deny a machine only if there is no other
// that the proxies got.
func holdAlarm(holds []gate.Hold, since time.Time) alarm.Finding {
	h := holds[0]
	args := alarm.Args{"app": string(h.App), "region": string(h.Region), "date": since.UTC().Format("January 2, 15:04 UTC"), "proxies": alarm.JoinNames(h.Proxies)}
	if h.AtHome {
		args["home"] = string(h.Region)
	}
	if slices.ContainsFunc(holds, func(h gate.Hold) bool { return h.Waits }) {
		args["border"] = string(h.Region)
	}
	if len(holds) > 1 {
		args["count"] = strconv.Itoa(len(holds))
		return alarm.NewFinding(alarm.MachinesHeld, args)
	}
	args["machine"], args["worker"] = string(h.ID), string(h.Worker)
	return alarm.NewFinding(alarm.MachineHeld, args)
}
