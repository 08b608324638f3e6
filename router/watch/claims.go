package watch

import (
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// upsert stores a claim with the marks that its region gave it, and compares it with the
// machine's claims in other regions.
func (s *Session) upsert(j *watchedApp, e Event, region fleet.Region) {
	refs := j.claims[e.Key.ID]
	i := slices.IndexFunc(refs, func(r *clientClaim) bool { return r.region == region && r.worker == e.Key.Worker })
	if i < 0 {
		refs = append(refs, &clientClaim{region: region, worker: e.Key.Worker})
		i = len(refs) - 1
		j.claims[e.Key.ID] = refs
		j.regions[region].machines++
	}
	r, first := refs[i], refs[i].machine == nil
	r.machine = e.Machine
	if e.Kind == Unchanged && first { // the client already has the claim with the region's marks
		r.current, r.contested = e.Machine.GetCurrent(), e.Machine.GetContested()
		r = nil
	} else {
		j.regions[region].position = nil
	}
	s.resolveClaims(j, e.App, e.Key.ID, r)
}

func (s *Session) gone(j *watchedApp, app fleet.App, region fleet.Region, k Key, ended bool) {
	sh, was := j.regions[region], false
	refs := slices.DeleteFunc(j.claims[k.ID], func(r *clientClaim) bool {
		mine := r.region == region && r.worker == k.Worker
		if mine {
			sh.machines--
			was = r.adjusted
		}
		return mine
	})
	if len(refs) == 0 {
		delete(j.claims, k.ID)
	} else {
		j.claims[k.ID] = refs
	}
	s.send(app, region, &routerv1.WatchResponse{Event: &routerv1.WatchResponse_Gone{
		Gone: &regionv1.MachineGone{Worker: string(k.Worker), Id: string(k.ID), Ended: ended},
	}})
	sh.position = nil
	s.countAdjusted(app, region, sh, was, false)
	s.resolveClaims(j, app, k.ID, nil)
}

// resolveClaims recomputes the marks of a machine's claims. It sends the claim that
// changed, and the others whose marks changed.
func (s *Session) resolveClaims(j *watchedApp, app fleet.App, id fleet.MachineID, changed *clientClaim) {
	refs := j.claims[id]
	rows := make([]claim.Row, len(refs))
	for i, r := range refs {
		rows[i] = claim.RowOf(r.region, r.machine)
	}
	for i, v := range claim.Across(rows) {
		r := refs[i]
		if r != changed && v.Current == r.current && v.Contested == r.contested {
			continue
		}
		r.current, r.contested = v.Current, v.Contested
		marked := v.Mark(r.machine, movedAway)
		s.send(app, r.region, &routerv1.WatchResponse{Event: &routerv1.WatchResponse_Machine{Machine: marked}})
		was := r.adjusted
		r.adjusted = marked != r.machine
		s.countAdjusted(app, r.region, j.regions[r.region], was, r.adjusted)
	}
}

// movedAway is why a claim that another region hides gets no traffic.
const movedAway = "the worker in another region that it moved to runs it"

// ResolveClaims returns the claims of one machine with the marks that follow from all
// regions together. regions[i] is the region of claims[i].
func ResolveClaims(regions []fleet.Region, claims []*regionv1.Machine) []*regionv1.Machine {
	rows, out := make([]claim.Row, len(claims)), make([]*regionv1.Machine, len(claims))
	for i, m := range claims {
		rows[i] = claim.RowOf(regions[i], m)
	}
	for i, v := range claim.Across(rows) {
		out[i] = v.Mark(claims[i], movedAway)
	}
	return out
}
