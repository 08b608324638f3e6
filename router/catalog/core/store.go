package core

import (
	"iter"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	fleetclaim "github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/internal/host/varint"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/catalog/trial"
	"github.com/firebreak-dev/firebreak/router/content"
	"github.com/firebreak-dev/firebreak/router/follow"
)

// follower decides what the Core believes of one region.
type follower = follow.Region[store, version]

// store is an app's part in one region, as its follower sees it. It implements follow.App.
type store struct {
	c *Core
	trial.Topic
	p *part
}

// storeOf returns the store of an app in a region, and adds the app and the part if they are new.
func (c *Core) storeOf(name, region string) store {
	a := c.appOrNew(name)
	p := a.parts[region]
	if p == nil {
		p = &part{staleSince: c.now, marks: c.follower(region).Recall(fleet.App(name))}
		if a.announced {
			p.awaitedSince = c.now
		}
		a.parts[region] = p
	}
	return store{c, trial.Topic{Region: region, App: name}, p}
}

func (c *Core) follower(region string) *follower {
	if c.followers[region] == nil {
		c.followers[region] = &follower{}
	}
	return c.followers[region]
}

func (s store) follower() *follower  { return s.c.follower(s.Region) }
func (s store) Name() fleet.App      { return fleet.App(s.App) }
func (s store) Marks() *follow.Marks { return &s.p.marks }

// followsNode reports whether the part's machines come from a node, and not from the router.
func (s store) followsNode() bool { return s.c.Home.takesFromNode(s.Region) }

func (s store) Source() follow.Source {
	if s.followsNode() {
		return s.c.Home.node.source(s.c.now)
	}
	p := s.p
	return follow.Source{Ready: p.synced && p.isHeard(), ReadyFor: s.c.now.Sub(s.c.start) - p.readyAt, Positions: s.c.positions, Relays: true}
}

func (s store) Keys() iter.Seq[follow.Key] {
	return func(yield func(follow.Key) bool) {
		for _, cl := range s.p.claims {
			if !yield(cl.name()) {
				return
			}
		}
	}
}

func (s store) Get(k follow.Key) (version, bool) {
	i, found := s.p.find(encodeKey(k))
	if !found {
		return version{}, false
	}
	return version{s.p.claims[i].data, s.p.claims[i].digest}, true
}

func (s store) Set(k follow.Key, v version) {
	row := trial.Row{Topic: s.Topic, Key: k}
	if v.Digest != 0 || s.c.Trials.Has(row) {
		v = version(s.c.Trials.Offer(row, trial.Version(v), s.c.now))
	}
	s.serve(v)
}

// serve stores a version. A change of what the catalog does not keep, such as a check's output, wakes no proxy.
func (s store) serve(v version) {
	cl := claim{data: v.Data, digest: v.Digest}
	before := s.p.version(cl.key())
	if s.p.put(cl.key(), cl) {
		s.c.homeAddresses.replace(s.Region, before, cl.data)
		s.c.change(s.Topic)
	}
}

func (s store) Remove(k follow.Key, _ bool) {
	s.c.Trials.End(trial.Row{Topic: s.Topic, Key: k})
	key := encodeKey(k)
	s.c.homeAddresses.replace(s.Region, s.p.version(key), "")
	if s.p.remove(key) {
		s.c.change(s.Topic)
	}
}

// change must be called when a part's claims have changed.
func (c *Core) change(at trial.Topic) {
	c.dirty[at.App] = struct{}{}
	if at.Region == c.Place.Home {
		c.Home.due[at.App] = struct{}{}
	}
}

// put takes the source's version of a machine. isTried says that this proxy is among the first to get it.
func (s store) put(m *regionv1.Machine, at fleetclaim.Position, isTried bool) {
	k := follow.Key{Worker: fleet.Worker(m.GetWorker()), ID: fleet.MachineID(m.GetId())}
	v := version{Data: s.decode(k, m)}
	trials := s.c.Trials
	if trials.Checks() && (isTried || s.Region == s.c.Place.Home || trials.Has(trial.Row{Topic: s.Topic, Key: k})) {
		v.Digest = content.DigestOf(m)
	}
	s.follower().Put(s, claim{data: v.Data}.name(), v, at) // k shares the memory of a whole message
}

// decode returns the claim of a machine.
//
// A machine with the verdict Kept is from a checkpoint, so the catalog knows better where it runs, and
// whether it does. The catalog keeps its own version, and takes from the region only the state of the
// machine's node. A drain, a takeover or a worse verdict applies as usual.
func (s store) decode(k follow.Key, m *regionv1.Machine) string {
	decoded := endpoint.Decode(m, s.c.lastTraits.of(m.GetMetadata()))
	if !decoded.Kept || !m.GetCurrent() || decoded.Traits.Drained {
		return s.c.claimOf(s.Region, m, &decoded)
	}
	if own, has := s.Get(k); has {
		return claim{data: own.Data}.withNodeOf(m)
	}
	return idleClaim(encodeKey(k))
}

// hold takes the state of a machine whose content the router keeps back.
func (s store) hold(held *routerv1.MachineHeld, at fleetclaim.Position) {
	k := follow.Key{Worker: fleet.Worker(held.GetWorker()), ID: fleet.MachineID(held.GetId())}
	if own, has := s.Get(k); has {
		s.follower().Put(s, k, version{Data: standIn(own.Data, s.decode(k, held.GetState()))}, at)
	}
}

func (s store) gone(g *regionv1.MachineGone, at fleetclaim.Position) {
	s.follower().Gone(s, follow.Key{Worker: fleet.Worker(g.GetWorker()), ID: fleet.MachineID(g.GetId())}, at, g.GetEnded())
}

// isBlank reports whether the part has no machine, no doubt and no word of the router.
func (s store) isBlank() bool {
	p := s.p
	return len(p.claims) == 0 && !p.listed && p.state == clusterv1.CoverageState_COVERAGE_STATE_UNSPECIFIED && !s.follower().HasDoubts(s)
}

// drop removes the part. ended says that the app has no machine in the region.
func (s store) drop(ended bool) {
	s.follower().Drop(s, ended)
	s.c.Trials.Forget(s.Topic)
	s.c.homeAddresses.countPart(s.Region, s.p, -1)
	delete(s.c.apps[s.App].parts, s.Region)
	s.c.change(s.Topic)
}

// traitCache has the traits in the last metadata. The machines of an app come together, and often have the same.
type traitCache struct {
	metadata string
	traits   trait.Traits
}

func (t *traitCache) of(metadata string) *trait.Traits {
	if metadata != t.metadata {
		*t = traitCache{metadata, trait.ForProxy(metadata)}
	}
	return &t.traits
}

// served gives the trials access to the claims. It implements trial.Catalog.
type served struct{ c *Core }

func (s served) Served(row trial.Row) trial.Version {
	a := s.c.apps[row.App]
	if a == nil || a.parts[row.Region] == nil {
		return trial.Version{}
	}
	v, _ := store{p: a.parts[row.Region]}.Get(row.Key)
	return trial.Version(v)
}

func (s served) Serve(row trial.Row, v trial.Version) {
	s.c.storeOf(row.App, row.Region).serve(version(v))
}

func (served) StandIn(previous, newest string) string {
	d := &varint.Reader{Rest: []byte(previous)}
	if key, _ := readClaim(d); d.Err != nil || len(d.Rest) > 0 || key != (claim{data: newest}).key() { // it may be from a damaged journal
		previous = ""
	}
	return standIn(previous, newest)
}

func (s served) Uses(topic trial.Topic) bool {
	c := s.c
	a := c.apps[topic.App]
	if topic.Region == c.Place.Home {
		return true
	}
	if a == nil || !c.mayUse(topic.Region) || c.Scope.hidden[topic.App] {
		return false
	}
	pool := a.chosen.endpoints
	return len(pool) == 0 || len(endpoint.HomeOf(pool)) < len(pool)
}
