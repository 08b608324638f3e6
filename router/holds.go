package router

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/canary"
)

const (
	maxListedCanaries = 1000 // and as many holds
	maxHoldAlarms     = 32
)

// ListCanaries lists the proxies that answer, and the holds.
func (s *service) ListCanaries(context.Context, *routerv1.ListCanariesRequest) (*routerv1.ListCanariesResponse, error) {
	resp := &routerv1.ListCanariesResponse{Router: string(s.cfg.Node)}
	var proxies []canary.Proxy
	var holds []canary.Hold
	s.canaries.do(func(core *canary.Core) { resp.Off, proxies, holds = core.Off(), core.Proxies(), core.Holds() })
	for _, p := range proxies[:min(len(proxies), maxListedCanaries)] {
		resp.Canaries = append(resp.Canaries, &routerv1.Canary{
			Name: p.Name, State: p.State, Connections: uint32(p.Connections),
			AnswerTimeUs: p.Pace.Microseconds(), AnswerWithinMs: p.Patience.Milliseconds(), Checks: p.Checks, Failure: p.Failure,
		})
	}
	resp.Holds = s.holdProtos(holds)
	return resp, nil
}

func (s *service) holdProtos(holds []canary.Hold) (out []*routerv1.Hold) {
	for _, h := range holds[:min(len(holds), maxListedCanaries)] {
		out = append(out, &routerv1.Hold{
			Region: string(h.Region), Worker: string(h.Worker), Machine: string(h.ID), App: string(h.App), Scope: string(h.Scope),
			Proxies: h.Proxies[:], Rows: uint64(h.Rows), SinceUnixMs: s.canaries.start.Add(h.Since).UnixMilli(), Denied: h.Denied,
		})
	}
	return out
}

// ReleaseHold sends a held row to all proxies.
func (s *service) ReleaseHold(ctx context.Context, req *routerv1.ReleaseHoldRequest) (*routerv1.ReleaseHoldResponse, error) {
	holds, err := s.resolveHold(ctx, "released", req, (*canary.Core).Release)
	return &routerv1.ReleaseHoldResponse{Holds: holds}, err
}

// DenyHold keeps a held row from all proxies.
func (s *service) DenyHold(ctx context.Context, req *routerv1.DenyHoldRequest) (*routerv1.DenyHoldResponse, error) {
	holds, err := s.resolveHold(ctx, "denied", req, (*canary.Core).Deny)
	return &routerv1.DenyHoldResponse{Holds: holds}, err
}

type holdRequest interface {
	GetRegion() string
	GetWorker() string
	GetMachine() string
}

type resolution func(*canary.Core, fleet.Region, fleet.Worker, fleet.MachineID) []canary.Hold

func (s *service) resolveHold(ctx context.Context, decision string, req holdRequest, resolve resolution) ([]*routerv1.Hold, error) {
	region, worker := fleet.Region(req.GetRegion()), fleet.Worker(req.GetWorker())
	for _, err := range []error{region.Check(), worker.Check()} {
		if err != nil {
			return nil, status.Error(codes.InvalidArgument, err.Error())
		}
	}
	var holds []canary.Hold
	s.canaries.do(func(core *canary.Core) { holds = resolve(core, region, worker, fleet.MachineID(req.GetMachine())) })
	if len(holds) == 0 {
		return nil, status.Errorf(codes.NotFound, "router %s has no such hold of %s/%s: firebreak canary list shows its holds", s.cfg.Node, region, worker)
	}
	operator, _ := rpc.PeerID(ctx)
	for _, h := range holds {
		s.cfg.Logger.Warn("an operator has decided about a held row", "decision", decision, "region", region, "node", worker, "machine", h.ID, "client", operator.Name)
	}
	return s.holdProtos(holds), nil
}

// holdAlarms returns an alarm for each hold that an operator has not decided about.
func (s *service) holdAlarms() (alarms []string) {
	var holds []canary.Hold
	s.canaries.do(func(core *canary.Core) { holds = core.Holds() })
	for _, h := range holds {
		if !h.Denied && len(alarms) < maxHoldAlarms {
			alarms = append(alarms, holdAlarm(s.cfg.Node, h, s.canaries.start.Add(h.Since)))
		}
	}
	return alarms
}

func holdAlarm(router fleet.Worker, h canary.Hold, since time.Time) string {
	worker := string(h.Region) + "/" + string(h.Worker)
	held := map[canary.Scope]string{
		canary.OfWorker: "worker " + worker, canary.OfApp: "app " + string(h.App) + " in region " + string(h.Region),
		canary.Everywhere: "app " + string(h.App) + " in all regions",
		canary.OfRegion:   "region " + string(h.Region), canary.OfMachine: "one machine",
	}[h.Scope]
	return fmt.Sprintf("Changes of %s are held since %s. "+
		"Proxies %s and %s of router %s fell with machine %s of app %s from worker %s in hand, so its other proxies keep the rows that they have. "+
		"Mend or withdraw the machine, and restart the two. To keep only this machine back: firebreak canary deny %s. "+
		"To send it to all proxies, which may fall too: firebreak canary release %s.",
		held, since.UTC().Format("January 2, 15:04 UTC"), h.Proxies[0], h.Proxies[1], router, quoteID(h.ID), h.App, worker, worker, worker)
}

// quoteID quotes a machine id without any space. Troubles offer the commands that they find in
// a text, and a worker chooses the id.
func quoteID(id fleet.MachineID) string {
	return strings.ReplaceAll(strconv.Quote(string(id)), " ", `\x20`)
}
