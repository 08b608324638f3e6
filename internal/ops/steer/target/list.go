package target

import (
	"context"
	"slices"

	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	globalpb "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerpb "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// maxRosterBytes has room for more processes than a roster may have.
const maxRosterBytes = 256 << 20

// list has the regions and processes that one router or node knows.
type list struct {
	role    string // of the process that was asked
	targets []Target

	self      Target            // from a region node: its own worker
	answering []client.Gateways // from a router: the regions that answer it
	silent    []string          // from a router: the other regions
}

// fetch asks the client's node, or else a router.
func fetch(ctx context.Context, c *client.Client) (l list, err error) {
	read := func(ctx context.Context, conn *client.Conn) (err error) {
		switch conn.At.Role {
		case client.Region:
			l, err = ofRegionNode(ctx, conn)
		case client.Global:
			l, err = ofGlobalNode(ctx, conn)
		default:
			l, err = ofRouter(ctx, conn)
		}
		l.role = conn.At.Role
		return err
	}
	if c.HasNode() {
		err = c.AskNode(ctx, client.AnyRole, read)
	} else {
		err = c.AskRouter(ctx, read)
	}
	return l, err
}

// ofRegionNode lists the node's region and workers. It does not know which peers have joined with a
// token, so it assumes that they did as it did.
func ofRegionNode(ctx context.Context, conn *client.Conn) (list, error) {
	s, err := conn.Region().Status(ctx, &regionpb.StatusRequest{})
	if err != nil {
		return list{}, err
	}
	joined := s.GetFacts().GetCertificate().GetIssuingKey() != ""
	l := list{self: Target{Kind: Worker, Region: s.GetRegion(), Name: s.GetNode(), joined: joined}}
	l.targets = []Target{{Kind: Region, Name: s.GetRegion()}, l.self}
	for _, m := range s.GetMembers() {
		l.targets = append(l.targets, Target{Kind: Worker, Region: s.GetRegion(), Name: m.GetNode(), joined: joined})
	}
	return l, nil
}

// ofGlobalNode lists the regions, and the node's peers.
func ofGlobalNode(ctx context.Context, conn *client.Conn) (l list, _ error) {
	s, err := conn.Directory().Status(ctx, &globalpb.StatusRequest{})
	if err != nil {
		return l, err
	}
	for _, m := range s.GetMembers() {
		l.targets = append(l.targets, Target{Kind: Global, Name: m.GetNode()})
	}
	regions, err := conn.Directory().ListRegions(ctx, &globalpb.ListRegionsRequest{})
	for _, r := range regions.GetRegions() {
		l.targets = append(l.targets, Target{Kind: Region, Name: r.GetRegion()})
	}
	return l, err
}

// ofRouter lists the roster and the regions. The roster with certificates has the edges, and no statuses.
func ofRouter(ctx context.Context, conn *client.Conn) (l list, _ error) {
	roster, err := conn.Router().Fleet(ctx, &routerpb.FleetRequest{Certificates: true}, grpc.MaxCallRecvMsgSize(maxRosterBytes))
	if err != nil {
		return l, err
	}
	answers := map[string]bool{} // by region: one of its nodes does
	for _, p := range roster.GetProcesses() {
		t := Target{Kind: Kind(p.GetRole()), Name: p.GetName(), joined: p.GetJoined()}
		if p.GetRole() == alarm.RoleRegion {
			t.Kind = Worker
			t.Region = p.GetRegion()
			t.Address = p.GetAddress()
			answers[t.Region] = answers[t.Region] || p.GetState() == alarm.Alive || p.GetState() == alarm.Suspected
		}
		l.targets = append(l.targets, t)
	}
	regions, err := conn.Router().ListRegions(ctx, &routerpb.ListRegionsRequest{})
	for _, r := range regions.GetRegions() {
		l.targets = append(l.targets, Target{Kind: Region, Name: r.GetRegion()})
		if answers[r.GetRegion()] {
			l.answering = append(l.answering, client.GatewaysOf(r))
		} else {
			l.silent = append(l.silent, r.GetRegion())
		}
	}
	return l, err
}

// called returns the targets that a name means.
func (l list) called(name string) []Target {
	return slices.DeleteFunc(slices.Clone(l.targets), func(t Target) bool { return !t.isCalled(name) })
}

func (l list) hasRegion(name string) bool {
	return slices.Contains(l.targets, Target{Kind: Region, Name: name})
}
