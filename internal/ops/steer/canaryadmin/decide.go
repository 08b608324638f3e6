package canaryadmin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	routerpb "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// Row names holds by their row. An empty machine means any that is not denied.
type Row struct{ region, worker, machine string }

// ParseRow checks REGION/WORKER and the id of a machine, which may be empty.
func ParseRow(path, machine string) (Row, error) {
	region, worker, ok := strings.Cut(path, "/")
	if !ok {
		return Row{}, fmt.Errorf("%q: want REGION/WORKER, as %s shows it", path, fleet.Command("canary", "list"))
	}
	err := errors.Join(fleet.Region(region).Check(), fleet.Worker(worker).Check())
	if machine != "" {
		err = errors.Join(err, fleet.MachineID(machine).Check())
	}
	return Row{region, worker, machine}, err
}

// Decision is what an operator does with a hold. Its value is the word in Router.Done.
type Decision string

// The decisions.
const (
	Deny    Decision = "denied"   // keep the row in its region
	Release Decision = "released" // send the row to all proxies
)

// Decide sends a decision to all routers. Answer.DecisionErr says whether it has changed anything.
func Decide(ctx context.Context, c *client.Client, d Decision, row Row) (Answer, error) {
	return askAll(ctx, c, func(ctx context.Context, service routerpb.RouterServiceClient, r *Router) error {
		holds, err := d.send(ctx, service, row)
		if status.Code(err) == codes.NotFound {
			err = list(ctx, service, r) // for the holds that it has instead
			r.Canaries = nil
		} else if err == nil {
			r.Done, r.Holds = d, HoldsOf(holds)
		}
		return err
	})
}

func (d Decision) send(ctx context.Context, service routerpb.RouterServiceClient, row Row) ([]*routerpb.Hold, error) {
	if d == Deny {
		req := &routerpb.DenyHoldRequest{Region: row.region, Worker: row.worker, Machine: row.machine}
		reply, err := service.DenyHold(ctx, req)
		return reply.GetHolds(), err
	}
	req := &routerpb.ReleaseHoldRequest{Region: row.region, Worker: row.worker, Machine: row.machine}
	reply, err := service.ReleaseHold(ctx, req)
	return reply.GetHolds(), err
}

// DecisionErr returns nil if all routers have answered a decision about row, and one had the hold.
func (a Answer) DecisionErr(row Row) error {
	if slices.ContainsFunc(a.Routers, func(r *Router) bool { return r.Done != "" }) {
		return a.Err()
	}
	if !a.Complete {
		return exit.With(exit.Partial, errors.Join(row.noHoldError("no router that answered"), a.Err()))
	}
	return exit.With(exit.NotFound, row.noHoldError("no router"))
}

// noHoldError says that row matches no hold.
func (row Row) noHoldError(who string) error {
	wanted := alarm.NodePath(row.region, row.worker)
	if row.machine != "" {
		wanted = fmt.Sprintf("machine %q on %s", row.machine, wanted)
	}
	return fmt.Errorf("%s has such a hold of %s. A denied change needs --machine, and one that has left its region cannot be denied. To see the holds: %s",
		who, wanted, fleet.Command("canary", "list"))
}
