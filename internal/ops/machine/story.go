package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/trouble"
)

// claimsIn asks a gateway of each region for the claims of a machine. lacks has
// an error for each region whose claims may be missing.
func (e *env) claimsIn(ctx context.Context, regions []client.Gateways, id string) (found [][]machine, lacks []error) {
	found, lacks = make([][]machine, len(regions)), make([]error, len(regions))
	var g errgroup.Group
	for i, r := range regions {
		g.Go(func() error {
			lacks[i] = e.client.AskFirst(ctx, client.Region, r.Endpoints, func(ctx context.Context, conn *client.Conn) error {
				machines, s, err := claims(ctx, conn.Region(), id)
				for j := range machines {
					machines[j].Region = r.Region
				}
				found[i] = machines
				if err == nil && !s.GetFit() {
					return fmt.Errorf("it may lack some: %s", s.GetUnfitBecause())
				}
				return err
			})
			return nil
		})
	}
	_ = g.Wait()
	return found, lacks
}

// judgeClaims applies the rules for claims to the copies of one machine in all
// regions. region applies to machines whose own Region is empty.
func judgeClaims(machines []machine, region string) []claim.Verdict {
	rows := make([]claim.Row, len(machines))
	for i, m := range machines {
		rows[i] = claim.Row{
			Location: claim.Location{Region: fleet.Region(cmp.Or(m.Region, region)), Worker: fleet.Worker(m.Worker)}, ID: fleet.MachineID(m.ID), App: fleet.App(m.App),
			State: claim.ParseState(m.State), EndReason: claim.ParseEndReason(m.Why), Epoch: m.Epoch, MovedTo: m.MovedTo, Hidden: !m.Current,
		}
	}
	return claim.Resolve(rows)
}

func contested(machines []machine) bool {
	return slices.ContainsFunc(judgeClaims(machines, ""), func(v claim.Verdict) bool { return v.Contested })
}

// markAcrossRegions marks copies that are contested or superseded by a copy in
// another region. A single region does not know that.
func markAcrossRegions(machines []machine) {
	for _, v := range judgeClaims(machines, "") {
		i := slices.IndexFunc(machines, func(m machine) bool {
			return m.Region == string(v.Row.Location.Region) && m.Worker == string(v.Row.Location.Worker)
		})
		d := machines[i].Derived
		d.Contested = d.Contested || v.Contested
		if d.Current && !v.Current {
			d.Current, d.Routable = false, false
			d.WhyNot = append(d.WhyNot, fmt.Sprintf("%v took it over at epoch %d", v.HiddenBy.Location, v.HiddenBy.Epoch))
		}
	}
}

// story describes where a machine runs, what happens to it, and which command
// to run next.
func story(machines []machine, region string) (out []string) {
	all := judgeClaims(machines, region)
	say := func(format string, args ...any) { out = append(out, fmt.Sprintf(format, args...)) }
	serves := slices.IndexFunc(all, func(v claim.Verdict) bool { return v.Current && v.Row.State == claim.Started })
	idle := map[string]string{} // why a running copy gets no traffic, by place
	for _, m := range machines {
		if !m.Routable && len(m.WhyNot) > 0 {
			idle[trouble.NodePath(cmp.Or(m.Region, region), m.Worker)] = m.WhyNot[0]
		}
	}
	for i, v := range all {
		r := v.Row
		takeover := fleet.Command("machine", "takeover", string(r.ID))
		switch {
		case r.IsDestroy():
			say("%v destroyed it: its id does not start again for 24 hours, and longer while a worker claims it", r.Location)
		case !r.IsClaim():
			say("%v: its copy has ended (%v)", r.Location, r.EndReason)
		case v.Contested && sameRegion(all):
			say("%v runs a copy, epoch %d; to keep it and stop the others, run there: %s", r.Location, r.Epoch, takeover)
		case v.Contested:
			say("%v runs a copy, epoch %d; to keep another one, stop this, and run there: %s", r.Location, r.Epoch, fleet.Command("machine", "withdraw", string(r.ID)))
		case !v.Current && v.HiddenBy.Location.Region != r.Location.Region && v.HiddenBy.Location.Region != "":
			say("%v has an old copy: stop it, and run there: %s", r.Location, fleet.Command("machine", "withdraw", string(r.ID)))
		case !v.Current:
			say("%v has an old copy, which its daemon stops; if it does not, stop it, and run there: %s", r.Location, fleet.Command("machine", "withdraw", string(r.ID)))
		case i == serves && idle[r.Location.String()] != "":
			say("%v runs it, epoch %d, and gets no traffic: %s", r.Location, r.Epoch, idle[r.Location.String()])
		case r.MovedTo != "" && i == serves:
			say("%v serves it, epoch %d, until %s does: boot a copy there, then run there, with its --address and --port: %s --app %s --above %d", r.Location, r.Epoch, r.MovedTo, takeover, r.App, r.Epoch)
		case i == serves:
			say("%v serves it, epoch %d", r.Location, r.Epoch)
		case r.State == claim.Starting:
			say("%v starts a copy, epoch %d, which serves once it is published as started", r.Location, r.Epoch)
		default:
			say("%v has a copy, epoch %d, which is %v", r.Location, r.Epoch, r.State)
		}
	}
	return out
}

// sameRegion reports whether all contested claims are in one region.
func sameRegion(all []claim.Verdict) bool {
	var of fleet.Region
	for _, v := range all {
		if v.Contested && of != "" && of != v.Row.Location.Region {
			return false
		}
		if v.Contested {
			of = v.Row.Location.Region
		}
	}
	return true
}
