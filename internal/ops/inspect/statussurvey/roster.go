package statussurvey

import (
	"context"
	"errors"
	"slices"

	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	clusterpb "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	routerpb "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

// Entry is a process of the roster, with its certificate.
type Entry struct {
	ID      identity.ID // never has the role Gateway; the name is its address if nobody knows it
	Address string
	Answers bool
	Ready   bool // false for an edge
	Joined  bool
	Revoked bool // a router has found a revoked certificate at its address

	// Certificate has the expiry and the fingerprints that it told last. It is nil if it has told none.
	Certificate *clusterpb.Certificate
}

// maxRosterBytes has room for more processes than a roster may have.
const maxRosterBytes = 256 << 20

// Roster returns every process of the fleet that has not expired. It asks the first router that answers. If
// none does, it asks the processes themselves.
func Roster(ctx context.Context, c *client.Client) ([]Entry, error) {
	source, err := c.Operator()
	if err != nil {
		return nil, err
	}
	var reply *routerpb.FleetResponse
	if err := c.AskRouter(ctx, askCertificates(&reply)); err != nil {
		endpoints, err := c.Processes()
		if err != nil {
			return nil, err
		}
		ctx, cancel := context.WithTimeout(ctx, c.Timeout())
		defer cancel()
		reply = overview.Summarize(round(ctx, c, endpoints, false), "").Proto(&routerpb.FleetRequest{Certificates: true})
	}
	completeEdges(ctx, c, reply.GetProcesses())
	all := entriesOf(source.ID().Fleet, reply)
	if !slices.ContainsFunc(all, func(e Entry) bool { return e.Answers }) {
		return nil, exit.With(exit.Unanswered, errors.New("no process of the fleet answers: see 'firebreak status'"))
	}
	return all, nil
}

func askCertificates(reply **routerpb.FleetResponse) client.Call {
	return func(ctx context.Context, conn *client.Conn) (err error) {
		*reply, err = conn.Router().Fleet(ctx, &routerpb.FleetRequest{Certificates: true},
			grpc.MaxCallRecvMsgSize(maxRosterBytes))
		return err
	}
}

// completeEdges asks all routers for the certificates of edges that have none. A router with hundreds
// of edges passes on the facts of only some.
func completeEdges(ctx context.Context, c *client.Client, processes []*routerpb.Process) {
	var routers []client.Endpoint
	lacking := map[string]*routerpb.Process{}
	for _, p := range processes {
		switch {
		case p.GetState() != alarm.Alive:
		case p.GetRole() == alarm.RoleRouter:
			routers = append(routers, client.Endpoint{Address: p.GetAddress()})
		case p.GetRole() == alarm.RoleEdge && p.GetCertificate() == nil:
			lacking[p.GetName()] = p
		}
	}
	if len(lacking) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, c.Timeout())
	defer cancel()
	replies, _ := client.All(routers, func(at client.Endpoint) (reply *routerpb.FleetResponse, err error) {
		err = c.Ask(ctx, client.Router, at, askCertificates(&reply))
		return reply, err
	})
	for _, reply := range replies { // without an answer, the edges stay unknown
		for _, p := range reply.GetProcesses() {
			if edge := lacking[p.GetName()]; edge != nil && p.GetRole() == alarm.RoleEdge && p.GetCertificate() != nil {
				edge.Certificate, edge.Joined = p.GetCertificate(), p.GetJoined()
			}
		}
	}
}

func entriesOf(fleet string, reply *routerpb.FleetResponse) (all []Entry) {
	roles := map[string]identity.Role{
		alarm.RoleRegion: identity.Node, alarm.RoleGlobal: identity.Global,
		alarm.RoleRouter: identity.Router, alarm.RoleEdge: identity.Client,
	}
	for _, p := range reply.GetProcesses() {
		all = append(all, Entry{
			ID:      identity.ID{Fleet: fleet, Role: roles[p.GetRole()], Region: p.GetRegion(), Name: p.GetName()},
			Address: p.GetAddress(), Answers: p.GetState() == alarm.Alive || p.GetState() == alarm.Suspected,
			Ready: p.GetReady(), Joined: p.GetJoined(), Revoked: p.GetRevoked(), Certificate: p.GetCertificate(),
		})
	}
	return all
}

// Path returns the name of a process as the commands leave and revoke take it.
func Path(id identity.ID) string {
	role := id.Role.String()
	if id.Role == identity.Client {
		role = alarm.RoleEdge
	}
	return alarm.MemberPath(role, id.Region, id.Name)
}
