package edgequery

import (
	"context"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/terminal/printable"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

const (
	routerTimeout = 3 * time.Second
	recentFor     = 30 * time.Second // long enough for the waits of one deploy
)

var errNoRouter = status.Error(codes.Unavailable, "no router answers")

// Roster finds the edges that a region should have. Set all exported fields before the first call.
// Safe for concurrent use.
type Roster struct {
	Region  fleet.Region
	Routers func() []string // their current addresses
	Dial    func(address string) (*grpc.ClientConn, error)

	mu     sync.Mutex
	last   *regionv1.ListEdgesResponse // nil if no router has answered
	lastAt time.Time
}

// Recent repeats a recent outcome of List, so that a short wait need not last until a router answers.
func (r *Roster) Recent() (*regionv1.ListEdgesResponse, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case time.Since(r.lastAt) > recentFor:
		return nil, status.Error(codes.NotFound, "no router was asked recently")
	case r.last == nil:
		return nil, errNoRouter
	}
	return r.last, nil
}

// remember stores an outcome of List. A failure replaces no recent list, because the caller may just have left early.
func (r *Roster) remember(list *regionv1.ListEdgesResponse) {
	r.mu.Lock()
	defer r.mu.Unlock()
	hasRecentList := r.last != nil && time.Since(r.lastAt) <= recentFor
	if list != nil || !hasRecentList {
		r.last = list
		r.lastAt = time.Now()
	}
}

// List returns the region's edges according to the first router that answers.
func (r *Roster) List(ctx context.Context) (*regionv1.ListEdgesResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, routerTimeout)
	defer cancel()
	first := make(chan *routerv1.FleetResponse, 1)
	var asked sync.WaitGroup
	for _, address := range r.Routers() {
		asked.Go(func() {
			if reply, err := r.ask(ctx, address); err == nil {
				select {
				case first <- reply:
					cancel()
				default:
				}
			}
		})
	}
	asked.Wait()
	if len(first) == 0 {
		r.remember(nil)
		return nil, errNoRouter
	}
	out := &regionv1.ListEdgesResponse{}
	for _, p := range (<-first).GetProcesses() {
		report := p.GetEdgeReport()
		if p.GetRole() == alarm.RoleEdge && report.GetPlace().GetHome() == string(r.Region) && len(out.Edges) < maxEdges {
			out.Edges = append(out.Edges, &regionv1.ListedEdge{
				Name: printable.Clip(p.GetName(), maxText), State: printable.Clip(p.GetState(), maxText), Version: printable.Clip(report.GetVersion(), maxText),
			})
		}
	}
	r.remember(out)
	return out, nil
}

func (r *Roster) ask(ctx context.Context, address string) (*routerv1.FleetResponse, error) {
	conn, err := r.Dial(address)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	return routerv1.NewRouterServiceClient(conn).Fleet(ctx, &routerv1.FleetRequest{Edges: true, EdgesOf: string(r.Region)})
}
