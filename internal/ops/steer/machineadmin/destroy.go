package machineadmin

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// Destroyed is the answer of machine destroy.
type Destroyed struct {
	ID         string   `json:"id"`
	Stops      []string `json:"stops"`      // region/worker of the copies that stop
	Unanswered []string `json:"unanswered"` // regions that did not answer, in which the machine may still run
}

// Err returns an error with the exit code for a partial answer if some region did not answer.
func (d Destroyed) Err() error {
	if len(d.Unanswered) == 0 {
		return nil
	}
	return exit.With(exit.Partial, fmt.Errorf("region %s did not answer, and may still run the machine: run this command again once it answers",
		strings.Join(d.Unanswered, ", ")))
}

// destroyRetry is the wait before another search for copies: a move may be
// creating one.
const destroyRetry = 300 * time.Millisecond

// Destroy ends a machine in the region of the client's node, or else in all regions that a router
// knows. It refuses a contested machine unless all is set.
func Destroy(ctx context.Context, c *client.Client, id string, all bool) (Destroyed, error) {
	if !c.HasNode() {
		return destroyEverywhere(ctx, c, id, all)
	}
	out := Destroyed{ID: id, Stops: []string{}, Unanswered: []string{}}
	err := c.AskNode(ctx, client.Region, func(ctx context.Context, conn *client.Conn) error {
		reply, err := conn.Region().Destroy(ctx, &regionpb.DestroyRequest{Id: id, All: all})
		out.Stops = append(out.Stops, reply.GetStops()...)
		return client.NotFound(err)
	})
	return out, err
}

// destroyEverywhere ends a machine in each region until no region shows it.
func destroyEverywhere(ctx context.Context, c *client.Client, id string, all bool) (Destroyed, error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout())
	defer cancel()
	out := Destroyed{ID: id, Stops: []string{}, Unanswered: []string{}}
	regions, err := c.Gateways(ctx)
	if err != nil {
		return out, err
	}
	claims, errs := claimsIn(ctx, c, regions, id)
	if err := refuseShared(claims); err != nil {
		return out, err
	}
	if !all && slices.ContainsFunc(judge(claims), func(v claim.Verdict) bool { return v.Contested }) {
		return out, exit.With(exit.Failed, fmt.Errorf("machine %q runs on several workers, and these may be different machines "+
			"with the same id: 'firebreak machine get %s' shows them; --all destroys them all", id, id))
	}
	known := len(claims) > 0
	for len(claims) > 0 {
		if err := out.destroyIn(ctx, c, regions, claims); err != nil {
			return out, err
		}
		if backoff.Wait(ctx, destroyRetry) != nil {
			return out, exit.With(exit.Partial, fmt.Errorf("machine %q is still listed: run this command again", id))
		}
		claims, errs = claimsIn(ctx, c, regions, id)
		claims = slices.DeleteFunc(claims, func(at regionClaim) bool { return !at.GetCurrent() })
	}
	for i, err := range errs {
		if err != nil {
			out.Unanswered = append(out.Unanswered, regions[i].Region)
		}
	}
	if !known {
		return out, cmp.Or(out.Err(), client.AnswerError(false, true))
	}
	return out, nil
}

// destroyIn ends the machine in the regions that have one of the claims, and adds the copies that stop.
func (d *Destroyed) destroyIn(
	ctx context.Context, c *client.Client, regions []client.Gateways, claims []regionClaim,
) error {
	regions = slices.DeleteFunc(slices.Clone(regions), func(r client.Gateways) bool {
		return !slices.ContainsFunc(claims, func(at regionClaim) bool { return at.region == r.Region })
	})
	stops, errs := client.AskRegions(ctx, c, regions, func(ctx context.Context, conn *client.Conn) ([]string, error) {
		// All is set because the caller has already looked for contested copies in all regions.
		reply, err := conn.Region().Destroy(ctx, &regionpb.DestroyRequest{Id: d.ID, All: true})
		return reply.GetStops(), err
	})
	for _, place := range slices.Concat(stops...) {
		if !slices.Contains(d.Stops, place) {
			d.Stops = append(d.Stops, place)
		}
	}
	return cmp.Or(errs...)
}
