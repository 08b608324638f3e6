package report

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
)

// Core decides what a gateway reports to the global nodes. Step and Tick drive it, and
// Ready returns the messages to send. Not safe for concurrent use.
type Core struct {
	cfg    Config
	hasher *appreport.Hasher

	// The state of the region, from the last Counts and Members.
	apps         map[fleet.App]*app
	sortedApps   []*app // sorted by name
	round        uint64 // number of Counts so far
	members      Members
	countsKnown  bool // Counts were received
	membersKnown bool // Members were received

	// The global nodes.
	globals []global
	ingress int  // index in globals of the node that receives the reports; -1 for none
	settled bool // the ingress has the wanted class of every app, so a Tick need not look at them

	// The role of this node.
	tookOver        bool // took over as reporter, and no better placed gateway has replaced it
	alone           bool // no gateway is ready, and this node may confirm in their place
	noReporterSince time.Duration
	noReporter      bool // no connected global node shows another confirmed reporter, since noReporterSince
	timestamps      timestamps
	corrections     corrections
	refusals        []int         // global nodes that refused reports since the last accepted one
	pauses          int           // pauses in a row; each is twice as long as the one before
	pausedUntil     time.Duration // this node reports nothing before this time
	refusal         Refused       // the last refusal that needs a person; zero once a report is accepted
	forgotAt        time.Duration // when forget last ran

	outbox []Message
}

// app is an app of this region, or one for which a global node still has a record.
type app struct {
	name         fleet.App
	digestTerm   appreport.Digest
	count        int
	round        uint64 // value of Core.round when the app was last counted
	wanted       appreport.Class
	wantedSince  time.Duration // when wanted last changed
	wantedAbove  uint64        // the highest timestamp that was seen when wanted last changed
	differsSince time.Duration // since when wanted differs from the record at the ingress; -1 while it does not
	firstOffer   uint64        // timestamp of the first report of its withdrawal; 0 if none was sent
	notBefore    time.Duration // report nothing before this time
	sent         sentRecord
}

// sentRecord is the last record sent to the ingress that the ingress does not show yet.
type sentRecord struct {
	record  appreport.Record
	at      time.Duration
	pending bool
}

// global is the state of one global node.
type global struct {
	unused              bool // no global node has this index now
	connected, complete bool // a session is open; everything that the node holds was received
	presence            map[fleet.App]appreport.Record
	region              *appreport.Region
	incoming            map[fleet.App]appreport.Record // the parts so far of a full transfer
	incomingRegion      *appreport.Region
	confirmed           []fleet.Worker
	brakedWithdrawals   int           // withdrawals that its brake holds back
	unanswered          int           // messages that it has not answered
	answeredAt          time.Duration // time of its last answer, or of the first unanswered message
	avoidUntil          time.Duration // do not use it as ingress before this time
	regionSent          *appreport.Region
	regionNotBefore     time.Duration // do not send the region's record again before this time
}

// New returns a Core without any state.
func New(cfg Config) *Core {
	return &Core{
		cfg:        cfg,
		timestamps: timestamps{generation: cfg.Generation},
		hasher:     appreport.NewHasher(cfg.Fleet, cfg.Region),
		apps:       map[fleet.App]*app{},
		globals:    make([]global, cfg.Globals),
		ingress:    -1,
	}
}

// Step processes one input.
func (c *Core) Step(now instant.Instant, in Input) {
	switch in := in.(type) {
	case Counts:
		c.setCounts(now, in)
	case Members:
		if in.Fit && !c.members.Fit {
			c.restartHolds(now)
		}
		c.setMembers(in)
	case Listed:
		c.setListed(in)
	case Connected:
		if g := c.global(in.Global); g != nil {
			*g = global{connected: in.Up, avoidUntil: g.avoidUntil}
			if in.Global == c.ingress {
				c.leaveIngress()
			}
		}
	case GlobalRows:
		c.setGlobalRows(now, in)
	case Accepted:
		if g := c.global(in.Global); g != nil {
			g.unanswered, g.answeredAt = max(0, g.unanswered-1), now.Mono
			if in.Records > 0 {
				c.refusals, c.pauses, c.refusal = nil, 0, Refused{}
			}
		}
	case Refused:
		c.handleRefusal(now, in)
	case Token:
		c.Tick(now) // first decide which node reports
		c.confirm(now, in)
		return
	}
	c.Tick(now)
}

// Tick performs what is due. Call it at least four times a second.
func (c *Core) Tick(now instant.Instant) {
	c.updateRole(now)
	c.forget(now)
	mode := c.mode(now)
	if mode == silent || !c.countsKnown || !c.chooseIngress(now) {
		return
	}
	c.timestamps.drawn = false
	c.sendDifferences(now, mode)
}

// Ready returns the messages to send, in order, and removes them from the Core.
func (c *Core) Ready() []Message {
	out := c.outbox
	c.outbox = nil
	return out
}

// Active reports whether this node is the reporter of its region.
func (c *Core) Active(now instant.Instant) bool { return c.mode(now) == reporting }

// Confirms reports whether this node answers tokens.
func (c *Core) Confirms(now instant.Instant) bool {
	m := c.mode(now)
	return m == reporting || m == raiseOnly && c.alone
}

// RunsAllApps reports whether this node is a newcomer, and knows a machine of each app that the global
// node has in its region.
func (c *Core) RunsAllApps() bool {
	g := c.global(c.ingress)
	if !c.members.Newcomer || g == nil || !g.complete {
		return false
	}
	for name, r := range g.presence { // in any order
		if a := c.apps[name]; r.Class > 0 && (a == nil || a.count == 0) {
			return false
		}
	}
	return true
}

// Refusal returns the last refusal that needs a person. It is zero while global nodes
// accept the reports.
func (c *Core) Refusal() Refused { return c.refusal }

func (c *Core) global(i int) *global {
	if i < 0 || i >= len(c.globals) {
		return nil
	}
	return &c.globals[i]
}

// setListed adds or removes a global node. Its refusals go with it.
func (c *Core) setListed(in Listed) {
	for len(c.globals) <= in.Global {
		c.globals = append(c.globals, global{unused: true})
	}
	c.globals[in.Global] = global{unused: !in.In}
	c.refusals = slices.DeleteFunc(c.refusals, func(i int) bool { return i == in.Global })
	if c.refusal.Code == BadNode && c.refusal.Global == in.Global {
		c.refusal = Refused{}
	}
}

// restartHolds restarts the hold time of every change. It is called when the node
// becomes ready: rows that were missing until then may still be on their way.
func (c *Core) restartHolds(now instant.Instant) {
	for _, a := range c.sortedApps {
		a.wantedSince = now.Mono
	}
}

func (c *Core) setCounts(now instant.Instant, counts Counts) {
	c.countsKnown = true
	c.round++
	for _, n := range counts {
		if n.Claims <= 0 {
			continue
		}
		if a := c.app(now, n.App); a.round != c.round {
			a.round, a.count = c.round, n.Claims
		}
	}
	for _, a := range c.sortedApps {
		if a.round != c.round {
			a.count = 0
		}
		if want := appreport.ClassOf(a.count); want != a.wanted {
			a.wanted, a.wantedSince, a.wantedAbove = want, now.Mono, c.timestamps.highest
			c.settled = false
		}
	}
}

// app returns the entry of an app and creates it if necessary. A new entry counts as
// wanted since now, so a Core that has just started holds changes too.
func (c *Core) app(now instant.Instant, name fleet.App) *app {
	if a := c.apps[name]; a != nil {
		return a
	}
	a := &app{name: name, digestTerm: c.hasher.App(name), wantedSince: now.Mono, differsSince: -1}
	c.apps[name] = a
	i, _ := slices.BinarySearchFunc(c.sortedApps, name, func(a *app, name fleet.App) int {
		return cmp.Compare(a.name, name)
	})
	c.sortedApps = slices.Insert(c.sortedApps, i, a)
	return a
}

// setGlobalRows stores what a global node holds of this region. Invalid records and
// records of other regions are ignored.
func (c *Core) setGlobalRows(now instant.Instant, in GlobalRows) {
	g := c.global(in.Global)
	if g == nil || !g.connected {
		return
	}
	c.settled = false
	if in.Full && g.incoming == nil {
		g.incoming, g.incomingRegion = map[fleet.App]appreport.Record{}, nil
	}
	rows, rec := g.presence, &g.region
	if g.incoming != nil {
		rows, rec = g.incoming, &g.incomingRegion
	}
	if rows == nil {
		return // changes are useless before the full transfer
	}
	for _, r := range in.Presence {
		if r.Check() != nil || r.Region != c.cfg.Region {
			continue
		}
		rows[r.App] = r
		c.app(now, r.App)
		c.timestamps.observe(r.Rank.Generation, r.Rank.Timestamp)
	}
	if in.Region != nil && in.Region.Check() == nil && in.Region.Name == c.cfg.Region {
		*rec = in.Region
		c.timestamps.observe(in.Region.Rank.Generation, in.Region.Rank.Timestamp)
	}
	if !in.Last {
		return
	}
	if g.incoming != nil {
		g.presence, g.region, g.incoming, g.incomingRegion, g.complete = g.incoming, g.incomingRegion, nil, nil, true
	}
	g.confirmed, g.brakedWithdrawals = in.Confirmed, 0
	for _, a := range c.sortedApps {
		if g.presence[a.name].BrakedSince > 0 {
			g.brakedWithdrawals++
		}
	}
}

// Braked returns how many withdrawals of this region the brake of a global node holds
// back.
func (c *Core) Braked() (n int) {
	for i := range c.globals {
		n = max(n, c.globals[i].brakedWithdrawals)
	}
	return n
}

// KnownApps returns the number of known apps, including withdrawn ones that are still
// remembered.
func (c *Core) KnownApps() int { return len(c.apps) }

// forget removes apps that were withdrawn more than appreport.ForgetAfter ago. Global nodes
// do the same.
func (c *Core) forget(now instant.Instant) {
	if now.Mono-c.forgotAt < forgetEvery {
		return
	}
	c.forgotAt = now.Mono
	known := map[fleet.App]bool{}
	for i := range c.globals {
		maps.DeleteFunc(c.globals[i].presence, func(app fleet.App, r appreport.Record) bool {
			old := r.Class == 0 && r.WithdrawnSince < now.UnixMilli()-appreport.ForgetAfter.Milliseconds()
			known[app] = known[app] || !old
			return old
		})
	}
	c.sortedApps = slices.DeleteFunc(c.sortedApps, func(a *app) bool {
		gone := a.count == 0 && !known[a.name]
		if gone {
			delete(c.apps, a.name)
		}
		return gone
	})
}
