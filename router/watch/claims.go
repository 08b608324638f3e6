package watch

import (
	"slices"

	"google.golang.org/protobuf/proto"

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
	verdicts := resolve(refs)
	for _, r := range refs {
		v := verdicts[r]
		if r != changed && v.current == r.current && v.contested == r.contested {
			continue
		}
		r.current, r.contested = v.current, v.contested
		s.send(app, r.region, &routerv1.WatchResponse{Event: &routerv1.WatchResponse_Machine{Machine: withMarks(r)}})
		was := r.adjusted
		r.adjusted = v != marks{r.machine.GetCurrent(), r.machine.GetContested()}
		s.countAdjusted(app, r.region, j.regions[r.region], was, r.adjusted)
	}
}

// marks are the properties of a claim that depend on the machine's other claims.
type marks struct{ current, contested bool }

// resolve computes the marks of a machine's claims. A region has compared its own claims, so only
// claims of other regions change a mark. Otherwise a foreign claim could change how two claims
// of one region compare while their updates are on the way.
func resolve(refs []*clientClaim) map[*clientClaim]marks {
	verdicts := make(map[*clientClaim]marks, len(refs))
	for _, r := range refs {
		verdicts[r] = marks{r.machine.GetCurrent(), r.machine.GetContested()}
	}
	if !inSeveralRegions(refs) {
		return verdicts
	}
	rows := make([]claim.Row, len(refs))
	for i, r := range refs {
		rows[i] = row(r)
	}
	for i, r := range refs {
		foreign := func(o claim.Row) bool { return o.Location.Region != r.region && o.Hides(rows[i]) }
		rows[i].Hidden = rows[i].Hidden || !rows[i].IsClaim() || slices.ContainsFunc(rows, foreign)
	}
	runs := func(r claim.Row) bool { return !r.Hidden && r.State == claim.Started }
	for i, r := range refs {
		elsewhere := slices.ContainsFunc(rows, func(o claim.Row) bool { return o.Location.Region != r.region && runs(o) })
		verdicts[r] = marks{!rows[i].Hidden, !rows[i].Hidden && verdicts[r].contested || runs(rows[i]) && elsewhere}
	}
	return verdicts
}

// ResolveClaims returns the claims of one machine with the marks that follow from all
// regions together. regions[i] is the region of claims[i].
func ResolveClaims(regions []fleet.Region, claims []*regionv1.Machine) []*regionv1.Machine {
	refs := make([]*clientClaim, len(claims))
	for i, m := range claims {
		refs[i] = &clientClaim{region: regions[i], worker: fleet.Worker(m.GetWorker()), machine: m}
	}
	verdicts, out := resolve(refs), make([]*regionv1.Machine, len(claims))
	for i, r := range refs {
		r.current, r.contested = verdicts[r].current, verdicts[r].contested
		out[i] = withMarks(r)
	}
	return out
}

// inSeveralRegions reports whether the claims are in more than one region.
func inSeveralRegions(refs []*clientClaim) bool {
	return slices.ContainsFunc(refs, func(r *clientClaim) bool { return r.region != refs[0].region })
}

// withMarks returns the claim with the marks that the client gets.
func withMarks(r *clientClaim) *regionv1.Machine {
	m := r.machine
	if m.GetCurrent() == r.current && m.GetContested() == r.contested {
		return m
	}
	m = proto.CloneOf(m)
	m.Contested = r.contested
	if m.Current && !r.current {
		m.Current, m.Routable = false, false
		m.WhyNot = append(m.WhyNot, "the worker in another region that it moved to runs it")
	}
	return m
}

// states maps the API's states. An unknown state becomes zero: a claim that hides nothing.
var states = map[regionv1.MachineState]claim.State{
	regionv1.MachineState_MACHINE_STATE_STARTING: claim.Starting, regionv1.MachineState_MACHINE_STATE_STARTED: claim.Started,
	regionv1.MachineState_MACHINE_STATE_STOPPING: claim.Stopping, regionv1.MachineState_MACHINE_STATE_MOVED: claim.Started,
	regionv1.MachineState_MACHINE_STATE_ENDED: claim.Ended,
}

func row(r *clientClaim) claim.Row {
	m := r.machine
	return claim.Row{
		Location: claim.Location{Region: r.region, Worker: r.worker}, ID: fleet.MachineID(m.GetId()), App: fleet.App(m.GetApp()),
		State: states[m.GetState()], Epoch: m.GetEpoch(), MovedTo: m.GetMovedTo(), Hidden: !m.GetCurrent(),
	}
}
