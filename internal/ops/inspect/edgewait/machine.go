package edgewait

import (
	"context"
	"fmt"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/ops/steer/machineadmin"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// lookAtMachines finds the machines, and adds those that are not ready although they should be.
func (w *waiter) lookAtMachines(ctx context.Context, r *Result) error {
	for _, name := range w.Names {
		if w.Goal == Gone && w.machines[name] != nil {
			continue // its row may have been removed since
		}
		m, err := w.find(ctx, name)
		w.machines[name] = m
		switch {
		case err != nil:
			return err
		case m == nil && w.Goal == Gone:
			return exit.With(exit.NotFound, fmt.Errorf("the region has no machine %q: check the name, and wait before the machine ends", name))
		case m == nil:
			r.add(Reason{Machine: name, Reason: "it is not published: see 'firebreak status'"})
		case w.Goal != Gone:
			if why := whyNotReady(machineadmin.FromProto(m)); why != "" {
				r.add(Reason{Machine: m.GetId(), Reason: why})
			}
		}
	}
	return nil
}

func whyNotReady(m machineadmin.Machine) string {
	why := m.Idle()
	if why != "" && m.Result != "" && m.Result != why {
		why += " (" + m.Result + ")"
	}
	return why
}

// finder finds machines by their ids, and the node's own also by their names.
type finder struct {
	node   regionpb.RegionServiceClient
	suffix string // of the ids of the node's own machines
}

// find returns the machine that a name stands for, or nil.
func (f *finder) find(ctx context.Context, name string) (*regionpb.Machine, error) {
	if f.suffix == "" {
		s, err := f.node.Status(ctx, &regionpb.StatusRequest{})
		if err != nil {
			return nil, err
		}
		f.suffix = "." + s.GetNode() + "." + s.GetRegion()
	}
	for _, id := range []string{name + f.suffix, name} {
		if fleet.MachineID(id).Check() != nil {
			continue // too long with the suffix
		}
		reply, err := f.node.GetMachine(ctx, &regionpb.GetMachineRequest{Id: id})
		if err != nil && status.Code(err) != codes.NotFound {
			return nil, err
		}
		if claims := reply.GetClaims(); len(claims) > 0 {
			return claims[max(0, slices.IndexFunc(claims, (*regionpb.Machine).GetCurrent))], nil
		}
	}
	return nil, nil
}

// questions returns the questions about the machines, as they were last seen.
func (w *waiter) questions() []*regionpb.EdgeQuestion {
	var machines []*regionpb.Machine
	for _, name := range w.Names {
		machines = append(machines, w.machines[name])
	}
	out := questionsAbout(machines)
	for _, q := range out {
		q.Gone = w.Goal == Gone
	}
	return out
}

// questionsAbout returns one question for each app and worker of some machines.
func questionsAbout(machines []*regionpb.Machine) (out []*regionpb.EdgeQuestion) {
	for _, m := range machines {
		i := slices.IndexFunc(out, func(q *regionpb.EdgeQuestion) bool { return q.App == m.GetApp() && q.Worker == m.GetWorker() })
		if i < 0 {
			i = len(out)
			out = append(out, &regionpb.EdgeQuestion{App: m.GetApp(), Worker: m.GetWorker()})
		}
		out[i].Ids = append(out[i].Ids, m.GetId())
	}
	return out
}
