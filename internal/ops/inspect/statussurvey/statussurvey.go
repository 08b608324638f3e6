// Package statussurvey finds out the state of every process of a fleet, and what needs attention. It asks
// a router. If none answers, it runs the routers' collector (package health) itself.
package statussurvey

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/app/requestcount"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerpb "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

// Survey is the state of a fleet, or of a part of it.
type Survey struct {
	Processes []Process
	Alarms    []alarm.Alarm      // as alarm.Lines arranges them
	Warnings  []alarm.Alarm      // the most urgent first
	Requests  []requestcount.App // those with the most errors first
	Runway    *overview.Runway   // nil if no process renews its certificate, or if only a part was asked

	only    string                 // the one node that was asked; empty for a whole fleet
	globals regionpb.GlobalContact // of that node

	denied  bool  // a process has refused the client
	expired error // not nil if the client's CA has expired
}

// Take asks a router. If the client names a node, or no router answers, it asks the processes
// themselves.
func Take(ctx context.Context, c *client.Client) (Survey, error) {
	narrow := c.HasNode()
	var routerErr error
	if !narrow {
		s, err := askRouter(ctx, c)
		if err == nil {
			return s, nil
		}
		routerErr = err
	}
	endpoints, err := c.Processes()
	if err != nil {
		return Survey{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, c.Timeout())
	defer cancel()
	s := Collect(ctx, c, endpoints, narrow)
	if narrow && !c.HasRouter() {
		s.addScope(ctx, c, endpoints[0])
	}
	if source, _ := c.Identity(); source != nil { // a socket needs none
		s.expired = source.CheckAuthority()
	}
	i := slices.IndexFunc(s.Processes, func(p Process) bool { return p.Role == alarm.RoleRouter && p.Answers })
	if !narrow && i >= 0 {
		args := alarm.Args{"error": routerErr.Error()}
		s.Alarms = append(s.Alarms, alarm.New(alarm.NoRoster, []string{s.Processes[i].Name}, args))
	}
	return s, nil
}

// askRouter returns what the first router that answers knows of the fleet.
func askRouter(ctx context.Context, c *client.Client) (Survey, error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout())
	defer cancel()
	var reply *routerpb.FleetResponse
	var asked client.Endpoint
	err := c.AskRouter(ctx, func(ctx context.Context, conn *client.Conn) (err error) {
		asked = conn.At
		reply, err = conn.Router().Fleet(ctx, &routerpb.FleetRequest{Edges: true})
		return err
	})
	if err != nil {
		return Survey{}, err
	}
	s := Survey{Processes: processesOf(reply), Alarms: overview.TroublesFromProto(reply.GetTroubles(), time.Now())}
	s.Warnings = overview.TroublesFromProto(reply.GetWarnings(), time.Now())
	requests := requestcount.Table{}
	requests.AddProto(reply.GetRequestCounts())
	s.Requests = requests.Apps()
	s.Runway = overview.RunwayFromProto(reply.GetRunway())
	others, _ := c.Routers() // AskRouter has returned its error
	others = slices.DeleteFunc(others, func(p client.Endpoint) bool {
		return p.Address == asked.Address || s.has(alarm.RoleRouter, p.Name, p.Address)
	})
	s.add(Collect(ctx, c, others, true))
	if c.HasRouter() { // scripts expect the router that was asked first, and the other routers next
		s.moveFirst(func(p Process) bool { return p.Role == alarm.RoleRouter })
		s.moveFirst(func(p Process) bool { return p.Role == alarm.RoleRouter && p.Name == asked.Name })
	}
	return s, nil
}

// moveFirst moves the processes that match to the front, and keeps the order otherwise.
func (s *Survey) moveFirst(match func(Process) bool) {
	var first, rest []Process
	for _, p := range s.Processes {
		if match(p) {
			first = append(first, p)
		} else {
			rest = append(rest, p)
		}
	}
	s.Processes = append(first, rest...)
}

// has reports whether a process of a role is listed under a name or an address.
func (s *Survey) has(role, name, address string) bool {
	return slices.ContainsFunc(s.Processes, func(p Process) bool {
		return p.Role == role && (p.Name == name || address != "" && p.Address == address)
	})
}

// add adds what a router may not know: the routers that only the flags name with their edges, and
// the certificate of this command.
func (s *Survey) add(more Survey) {
	isNew := func(role, name, address string) bool {
		return (role == alarm.RoleRouter || role == alarm.RoleEdge) && !s.has(role, name, address)
	}
	for _, t := range more.Alarms {
		if t.Role == alarm.RoleCommand || isNew(t.Role, t.Where[0], t.Where[0]) {
			s.Alarms = append(s.Alarms, t)
		}
	}
	for _, p := range more.Processes {
		if !p.Unasked && isNew(p.Role, p.Name, p.Address) {
			s.Processes = append(s.Processes, p)
		}
	}
}

// Err returns nil exactly if nothing needs attention. The error has the exit code of status.
func (s Survey) Err() error {
	var places []string
	for _, t := range s.Alarms {
		for _, place := range t.Where {
			if !slices.Contains(places, place) {
				places = append(places, place)
			}
		}
	}
	answers := slices.ContainsFunc(s.Processes, func(p Process) bool { return p.Answers })
	switch {
	case !answers && s.denied:
		return exit.With(exit.Denied, cmp.Or(s.expired, errors.New("permission denied: check your certificate, or your access to the socket")))
	case !answers:
		return exit.With(exit.Unanswered, cmp.Or(s.expired, errors.New("no process answered")))
	case len(places) > 0:
		return exit.With(exit.Partial, fmt.Errorf("needs attention: %s", alarm.JoinNames(places)))
	}
	return nil
}
