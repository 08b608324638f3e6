package machineadmin

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/ops/steer/canaryadmin"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerpb "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// Fetch returns the machines that a node lists. The result is never nil without an error.
func Fetch(ctx context.Context, n regionpb.RegionServiceClient, req *regionpb.ListMachinesRequest) ([]Machine, error) {
	out := []Machine{}
	for m, err := range client.Messages(n.ListMachines(ctx, req)) {
		if err != nil {
			return nil, err
		}
		for _, one := range m.GetMachines() {
			out = append(out, FromProto(one))
		}
	}
	return out, nil
}

// Found is the answer of machine get.
type Found struct {
	Machines []Machine `json:"machines"` // every worker's claim
	Story    []string  `json:"story"`    // one sentence for each claim, the highest first

	gaps   []error
	absent error
}

// Gaps returns an error for each region whose claims may be missing.
func (f Found) Gaps() []error { return f.gaps }

// Err returns nil if there are claims. Otherwise its exit code says whether that is certain.
func (f Found) Err() error {
	if len(f.Machines) > 0 {
		return nil
	}
	return f.absent
}

// Find returns the claims of a machine. It asks the client's node, or else a gateway of every region.
func Find(ctx context.Context, c *client.Client, id string) (Found, error) {
	if c.HasNode() {
		return findAtNode(ctx, c, id)
	}
	ctx, cancel := context.WithTimeout(ctx, c.Timeout())
	defer cancel()
	regions, err := c.Gateways(ctx)
	if err != nil {
		return Found{}, err
	}
	holds := holdsOf(ctx, c) // first, because a silent region uses up the time
	claims, errs := claimsIn(ctx, c, regions, id)
	found := describe(claims, holds...)
	for i, at := range claims {
		found.Machines[i].Region = at.region
	}
	for i, err := range errs {
		if err != nil {
			found.gaps = append(found.gaps, fmt.Errorf("region %s: %w", regions[i].Region, err))
		}
	}
	found.absent = client.AnswerError(false, len(found.gaps) == 0)
	return found, nil
}

// holdsOf returns the holds of the first router that answers, or none.
func holdsOf(ctx context.Context, c *client.Client) (holds []canaryadmin.Hold) {
	_ = c.AskRouter(ctx, func(ctx context.Context, conn *client.Conn) error {
		reply, err := conn.Router().ListCanaries(ctx, &routerpb.ListCanariesRequest{})
		holds = canaryadmin.HoldsOf(reply.GetHolds())
		return err
	})
	return holds
}

func findAtNode(ctx context.Context, c *client.Client, id string) (found Found, err error) {
	err = c.AskNode(ctx, client.Region, func(ctx context.Context, conn *client.Conn) error {
		machines, s, err := askClaims(ctx, conn.Region(), id)
		if err != nil {
			return err
		}
		found = describe(claimsOf(s.GetRegion(), machines))
		found.absent = exit.With(exit.NotFound, fmt.Errorf("no machine %q in region %s", id, s.GetRegion()))
		if !s.GetFit() {
			found.absent = exit.With(exit.Partial,
				fmt.Errorf("no machine %q on this node, but the node may not have caught up: %s", id, s.GetUnfitBecause()))
		}
		return nil
	})
	return found, err
}

// regionClaim is one worker's claim to a machine, as its region has sent it.
type regionClaim struct {
	*regionpb.Machine
	region string
}

func claimsOf(region string, machines []*regionpb.Machine) (out []regionClaim) {
	for _, m := range machines {
		out = append(out, regionClaim{m, region})
	}
	return out
}

// claimsIn asks a gateway of each region for the claims of a machine. errs[i] is set if claims of
// regions[i] may be missing.
func claimsIn(
	ctx context.Context, c *client.Client, regions []client.Gateways, id string,
) (claims []regionClaim, errs []error) {
	found, errs := client.AskRegions(ctx, c, regions, func(ctx context.Context, conn *client.Conn) ([]*regionpb.Machine, error) {
		machines, s, err := askClaims(ctx, conn.Region(), id)
		if err == nil && !s.GetFit() {
			err = fmt.Errorf("the node that answered may not know all machines yet: %s", s.GetUnfitBecause())
		}
		return machines, err
	})
	for i, machines := range found {
		claims = append(claims, claimsOf(regions[i].Region, machines)...)
	}
	return claims, errs
}

// askClaims returns a node's claims of a machine, and the node's status. It fetches the status
// first: if the node was ready before it answered, the answer is complete.
func askClaims(ctx context.Context, n node, id string) ([]*regionpb.Machine, *regionpb.StatusResponse, error) {
	s, err := n.Status(ctx, &regionpb.StatusRequest{})
	if err != nil {
		return nil, nil, err
	}
	reply, err := n.GetMachine(ctx, &regionpb.GetMachineRequest{Id: id})
	return reply.GetClaims(), s, err
}

// CheckLocation refuses a worker that the dev fleet does not have. In other
// fleets, a node knows only its own region, so there is no check; a move to an
// unknown worker has no effect.
func CheckLocation(c *client.Client, p claim.Location) error {
	dev := c.Dev()
	if dev == nil {
		return nil
	}
	var regions []string
	for _, n := range dev.Of("region") {
		if n.Region == string(p.Region) && n.Name == string(p.Worker) {
			return nil
		}
		if !slices.Contains(regions, n.Region) {
			regions = append(regions, n.Region)
		}
	}
	if slices.Contains(regions, string(p.Region)) {
		return fmt.Errorf("region %s has no worker %q: 'firebreak status' lists them", p.Region, p.Worker)
	}
	return fmt.Errorf("unknown region %q: the regions are %s", p.Region, strings.Join(regions, ", "))
}

// Exists reports whether a machine has a name: as its id in one of the regions, or as its id or short
// name at the client's node or the node of this host. A node that does not answer counts as having none.
func Exists(ctx context.Context, c *client.Client, regions []client.Gateways, name string) bool {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout()/2)
	defer cancel()
	var claims []regionClaim
	_ = c.AskNode(ctx, client.Region, func(ctx context.Context, conn *client.Conn) error {
		byID, s, err := askClaims(ctx, conn.Region(), name)
		if err != nil {
			return err
		}
		byName, _, err := askClaims(ctx, conn.Region(), name+"."+s.GetNode()+"."+s.GetRegion())
		claims = claimsOf(s.GetRegion(), append(byID, byName...))
		return err
	})
	abroad, _ := claimsIn(ctx, c, regions, name)
	return slices.ContainsFunc(append(claims, abroad...), func(at regionClaim) bool {
		return at.GetState() != regionpb.MachineState_MACHINE_STATE_ENDED || isDrained(at.Machine)
	})
}
