package watch

import (
	"cmp"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/content"
	"github.com/firebreak-dev/firebreak/router/watch/packed"
)

// clientClaim is one claim as the client has it.
type clientClaim struct {
	machine packed.Machine // as the region sent it
	share   *regionShare
	onTrial bool

	// The marks that the client was told differ from those that the region sent.
	otherCurrent, otherContested bool
}

func (c *clientClaim) adjusted() bool { return c.otherCurrent || c.otherContested }

// claimPlace is the place of a claim in watchedApp.claims.
type claimPlace struct {
	Key
	region fleet.Region
}

func (p claimPlace) compare(c *clientClaim) int {
	k := keyOf(c.machine)
	if k.ID != p.ID {
		return cmp.Compare(k.ID, p.ID)
	}
	return cmp.Or(cmp.Compare(c.share.region, p.region), cmp.Compare(k.Worker, p.Worker))
}

// upsert stores a claim with the marks that its region gave it, and compares it with the
// machine's claims in other regions.
func (s *Session) upsert(j *watchedApp, sh *regionShare, e Event) {
	c := j.claims.insert(claimPlace{e.Key, sh.region}.compare)
	if c.share == nil {
		sh.machines++
	}
	c.machine = e.Machine
	c.share = sh
	c.onTrial = e.OnTrial
	s.resolveClaims(j, e.Key.ID, c)
}

func (s *Session) gone(j *watchedApp, sh *regionShare, k Key, ended bool) {
	place := claimPlace{k, sh.region}
	if j.claims.find(place.compare) != nil {
		sh.machines--
		j.claims.delete(place.compare)
	}
	s.send(j.name, sh.region, &routerv1.WatchResponse{Event: &routerv1.WatchResponse_Gone{
		Gone: &regionv1.MachineGone{Worker: string(k.Worker), Id: string(k.ID), Ended: ended},
	}})
	s.resolveClaims(j, k.ID, nil)
}

// hold tells the client that it gets no version of a machine.
func (s *Session) hold(j *watchedApp, sh *regionShare, e Event) {
	if j.claims.find(claimPlace{e.Key, sh.region}.compare) != nil {
		s.gone(j, sh, e.Key, false)
		return
	}
	held := &routerv1.MachineHeld{Worker: string(e.Key.Worker), Id: string(e.Key.ID), State: e.Machine.Unpack()}
	content.RemoveAllButState(held.State)
	s.send(j.name, sh.region, &routerv1.WatchResponse{Event: &routerv1.WatchResponse_Held{Held: held}})
}

// resolveClaims recomputes the marks of a machine's claims. It sends the claim that
// changed, and the others whose marks changed.
func (s *Session) resolveClaims(j *watchedApp, id fleet.MachineID, changed *clientClaim) {
	claims := j.claims.appendAll(make([]*clientClaim, 0, 2), func(c *clientClaim) int { return cmp.Compare(keyOf(c.machine).ID, id) })
	if len(claims) == 1 && !claims[0].adjusted() { // as nearly always: the region's marks hold
		if changed != nil {
			s.out = append(s.out, Message{App: j.name, Region: changed.share.region, Machine: changed.machine, OnTrial: changed.onTrial})
		}
		return
	}
	machines, rows := make([]*regionv1.Machine, len(claims)), make([]claim.Row, len(claims))
	for i, c := range claims {
		machines[i] = c.machine.Unpack()
		rows[i] = claim.RowOf(c.share.region, machines[i])
	}
	for i, v := range claim.Across(rows) {
		c, m, was := claims[i], machines[i], *claims[i]
		c.otherCurrent, c.otherContested = v.Current != m.GetCurrent(), v.Contested != m.GetContested()
		if c == changed || *c != was {
			marked := &routerv1.WatchResponse{Event: &routerv1.WatchResponse_Machine{Machine: v.Mark(m, movedAway)}}
			s.out = append(s.out, Message{App: j.name, Region: c.share.region, Other: marked, OnTrial: c.onTrial})
		}
	}
}

// movedAway is why a claim that another region hides gets no traffic.
const movedAway = "it moved to a worker in another region, which runs it now"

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
