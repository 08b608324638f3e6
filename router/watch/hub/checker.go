package hub

import (
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/terminal/printable"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/content"
	"github.com/firebreak-dev/firebreak/router/follow"
	"github.com/firebreak-dev/firebreak/router/watch"
	"github.com/firebreak-dev/firebreak/router/watch/gate"
)

const (
	maxWithheld     = 1000                   // rows that a proxy may report
	maxAgeMs        = 365 * 24 * 3600 * 1000 // of such a row; a much higher one would overflow
	maxFailureBytes = 256
	rowsPerTrial    = 1024 // in one message
)

// checker connects a client that answers trials to the gates. The methods of a nil checker do nothing.
type checker struct {
	client   *Client
	hasProxy bool // it has said once that it has a proxy to test
	works    bool
	withheld map[fleet.Region][]gate.Withheld
	joined   map[fleet.Region]bool // the gates that have its present state
	routers  []string              // as last sent
}

func (k *checker) setState(state *routerv1.CheckState) {
	if k == nil {
		return
	}
	c := k.client
	now := c.hub.cfg.Now().Mono
	k.hasProxy = k.hasProxy || state.GetChecks()
	k.works = state.GetChecks() && !state.GetLate() && state.GetFailure() == ""
	k.withheld = withheldRows(state.GetWithheld(), now)
	k.joined = map[fleet.Region]bool{}
	withoutRows := &routerv1.CheckState{
		Checks: state.GetChecks(), Late: state.GetLate(), Failure: printable.Clip(state.GetFailure(), maxFailureBytes),
		CheckUs: state.GetCheckUs(), WithinMs: state.GetWithinMs(),
	}
	c.inbox.setProxy(Proxy{Name: c.name, Home: c.home, State: withoutRows}, now)
	k.joinRegions()
}

// withheldRows returns the valid ones of the first maxWithheld rows, by region.
func withheldRows(rows []*routerv1.WithheldRow, now time.Duration) map[fleet.Region][]gate.Withheld {
	out := map[fleet.Region][]gate.Withheld{}
	for _, row := range rows[:min(len(rows), maxWithheld)] {
		age := time.Duration(min(max(row.GetAgeMs(), 0), maxAgeMs)) * time.Millisecond
		one := gate.Withheld{App: fleet.App(row.GetApp()), Key: follow.KeyOf(row), Since: now - age}
		if region := fleet.Region(row.GetRegion()); region.Check() == nil && one.IsValid() && one.App.Check() == nil {
			out[region] = append(out[region], one)
		}
	}
	return out
}

// joinRegions gives the proxy's state to the gates that lack it.
func (k *checker) joinRegions() {
	if k == nil || !k.hasProxy {
		return
	}
	c := k.client
	for _, region := range c.hub.cfg.Directory.Regions() {
		if k.joined[region] || c.onlyTrials && region != c.home {
			continue
		}
		k.joined[region] = true
		state := gate.Proxy{Name: c.name, Home: c.home, Works: k.works, Withheld: k.withheld[region]}
		c.feed(region).exchange(func(core *watch.Region) { core.Gate.SetProxy(c.id, state) })
	}
}

// tick tells a proxy with a home of the other routers, because each of them must hear of its trials.
func (k *checker) tick() {
	if k == nil {
		return
	}
	k.joinRegions()
	c := k.client
	if routers := c.hub.otherRouters(); c.home != "" && !c.onlyTrials && !slices.Equal(routers, k.routers) {
		k.routers = routers
		c.session.Send(&routerv1.WatchResponse{Event: &routerv1.WatchResponse_OtherRouters{OtherRouters: &routerv1.OtherRouters{Addresses: routers}}})
	}
}

func (k *checker) ask(region fleet.Region, questions []gate.Question) {
	for _, q := range questions {
		for rows := range slices.Chunk(q.Rows, rowsPerTrial) {
			trial := &routerv1.Trial{}
			for _, row := range rows {
				trial.Rows = append(trial.Rows, &routerv1.RowVersion{Worker: string(row.Worker), Id: string(row.ID), Digest: uint32(row.Digest)})
			}
			k.client.session.Send(&routerv1.WatchResponse{App: string(q.App), Region: string(region), Event: &routerv1.WatchResponse_Trial{Trial: trial}})
		}
	}
}

func (k *checker) answer(a *routerv1.TrialAnswer) {
	region := fleet.Region(a.GetRegion())
	if k == nil || !k.joined[region] {
		return
	}
	survived := make([]gate.RowVersion, len(a.GetSurvived()))
	for i, row := range a.GetSurvived() {
		survived[i] = gate.RowVersion{Key: follow.KeyOf(row), Digest: content.Digest(row.GetDigest())}
	}
	k.client.feeds[region].exchange(func(core *watch.Region) {
		core.Gate.Answer(k.client.id, fleet.App(a.GetApp()), survived, a.GetUntested())
	})
}

func (k *checker) sendReleases() {
	if k == nil {
		return
	}
	for _, release := range k.client.inbox.takeReleases() {
		k.client.session.Send(release)
	}
}
