package clone

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

const (
	// yieldAfter is how long an edge runs beside an earlier one before it gives way. If the earlier one
	// is the copy, it gives way sooner, because an edge reports every 10 s. So one of the two always stays.
	yieldAfter = 20 * time.Second

	// askRounds is how many answers a new edge collects. They cover yieldAfter and several reports.
	askRounds = 20
)

// Edge is a running edge. No host dials it, so it asks the routers whether it is a copy.
type Edge struct {
	Role
	Started time.Time // as in its reports

	// Namesakes returns what the routers list under the edge's name and host key, and whether any has answered.
	Namesakes func(context.Context) (all []*routerv1.Namesake, answered bool)
}

// sighting is what an edge has heard of a namesake.
type sighting struct {
	reported int64     // the clock in its latest report
	at       time.Time // when it was first listed
}

// Watch returns an *Error once the edge turns out to be a copy. It returns nil when ctx ends, or there is
// nothing to watch.
func (e Edge) Watch(ctx context.Context) error {
	if e.read().HostKey == "" {
		return nil
	}
	heard := map[int64]sighting{} // by time of start
	for rounds := 0; rounds < askRounds || e.read().watchedEdge() != ""; {
		if backoff.Wait(ctx, askEvery) != nil {
			break
		}
		all, answered := e.Namesakes(ctx)
		if answered {
			rounds++
		}
		if at := e.findOriginal(all, heard); at != "" {
			return e.MarkCopy("the original runs at " + at)
		}
	}
	return nil
}

// findOriginal returns the address of the namesake to which the edge must give way, or "". A router lists a
// dead process for some seconds, so only a namesake that has reported again counts. It updates heard.
func (e Edge) findOriginal(all []*routerv1.Namesake, heard map[int64]sighting) string {
	own := e.Started.UnixMilli()
	// A process may have several connections, and its latest report counts.
	slices.SortFunc(all, func(a, b *routerv1.Namesake) int { return cmp.Compare(b.GetReportedUnixMs(), a.GetReportedUnixMs()) })
	handled := map[int64]bool{}
	for _, n := range all {
		started := n.GetInstance().GetStartedUnixMs()
		address := n.GetInstance().GetAddress()
		if handled[started] {
			continue
		}
		handled[started] = true
		seen, known := heard[started]
		switch {
		case started == own:
			e.recordSeenAt(address)
		case !known:
			heard[started] = sighting{n.GetReportedUnixMs(), time.Now()}
		case n.GetReportedUnixMs() <= seen.reported:
		case started > own && address == e.read().watchedEdge(): // the original has returned
			return address
		case started < own && time.Since(seen.at) >= yieldAfter:
			return address
		default:
			heard[started] = sighting{n.GetReportedUnixMs(), seen.at}
		}
	}
	return ""
}

// recordSeenAt records the address from which a router sees the edge, and the one that it has left.
func (e Edge) recordSeenAt(address string) {
	o := e.read()
	if o.SeenAt != "" && o.SeenAt != address {
		o.FormerlySeenAt = o.SeenAt
		o.MovedAt = time.Now()
	}
	o.SeenAt = address
	_ = e.write(o) // RecordStart has warned of a record that cannot be written
}

// AskRouters asks all routers at once. It is the usual Edge.Namesakes.
func AskRouters(ctx context.Context, source *identity.Source, routers []string) (all []*routerv1.Namesake, answered bool) {
	ctx, cancel := context.WithTimeout(ctx, askEvery)
	defer cancel()
	replies, errs := client.All(routers, func(address string) (*routerv1.ListNamesakesResponse, error) {
		return askRouter(ctx, source, address)
	})
	for i, reply := range replies {
		all = append(all, reply.GetNamesakes()...)
		code := status.Code(errs[i])
		if code != codes.Unavailable && code != codes.DeadlineExceeded {
			answered = true
		}
	}
	return all, answered
}

func askRouter(ctx context.Context, source *identity.Source, address string) (*routerv1.ListNamesakesResponse, error) {
	conn, err := rpc.Dial(address, source, identity.HasRole(source.ID().Fleet, identity.Router))
	if err != nil {
		return nil, fmt.Errorf("router %s: %w", address, err)
	}
	defer conn.Close()
	return routerv1.NewRouterServiceClient(conn).ListNamesakes(ctx, &routerv1.ListNamesakesRequest{})
}
