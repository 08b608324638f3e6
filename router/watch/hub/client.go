package hub

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/watch"
	"github.com/firebreak-dev/firebreak/router/watch/canary"
	"github.com/firebreak-dev/firebreak/router/watch/position"
)

// TickEvery is the time between two calls of Client.Tick.
const TickEvery = 500 * time.Millisecond

const (
	maxWatchApps    = 100_000
	eventsPerRegion = 256 // events taken from one region before the next region's
	regionsPerStep  = 8   // so that requests and batches do not wait for a long step
)

// Errors that end a watch. Any other error means that a request is malformed.
var (
	ErrTooManyApps = errors.New("too many apps on one watch")
	ErrWatchAgain  = errors.New("restart the watch")
)

// Connection describes the stream of a client. Its functions must not block.
type Connection struct {
	Hello      *routerv1.WatchHello
	OnlyHome   bool                // it is a WatchHome; Hello must have a valid home
	Name       string              // in the client's certificate
	Positions  []position.Position // those of Hello
	Wake       func()              // Step must be called soon; called from any goroutine
	Subscribed func()              // the client has begun to watch an app in a region; may be nil
}

// Client is the watch of one client. A client that reads slowly delays nobody else. Not safe
// for concurrent use.
type Client struct {
	// Set by Join, then constant.
	hub        *Hub
	id         watch.Subscriber
	role       watch.Role
	name       string // see Connection.Name
	home       fleet.Region
	place      endpoint.Place
	part       canary.Part
	inbox      *inbox
	scope      *scope // nil unless the client watches only the apps that it serves
	subscribed func()

	flagsPart  bool // the next message is the first of a watch without the home
	session    *watch.Session
	atHome     homeWatch // unused unless part is AtHome
	regionList regionList
	removals   map[string]int64                  // the hub's, as last followed
	feeds      map[fleet.Region]*Feed            // those that it has joined
	untold     []*Feed                           // those of them whose callers have not heard of the latest subscriptions
	events     []watch.Event                     // a buffer, kept until the next Tick
	toldStates map[fleet.Region]coverage.State   // each region's state for apps that it is not known to run, as last sent
	resumeFrom map[fleet.App][]position.Position // positions from which the client resumes, until the app is announced
	denied     map[fleet.App]bool                // apps that the client watches but Config.DeniedApps has
	implicit   map[fleet.App]bool                // apps that are watched only because the client watches all apps
	leftOut    map[fleet.Region]bool             // regions with apps that a limit keeps from being watched that way
}

// Join begins a watch. The caller calls Step now and after calls of other methods, and Close at the end.
func (h *Hub) Join(conn Connection) *Client {
	c := &Client{
		hub: h, role: watch.RoleOf(conn.Hello), subscribed: conn.Subscribed, session: watch.NewSession(), scope: newScope(conn),
		inbox: &inbox{
			wake: conn.Wake, allApps: conn.Hello.GetAllApps(), mu: h.cfg.NewLock(),
			apps: map[fleet.App]struct{}{}, changes: map[directoryChange]struct{}{},
		},
		feeds: map[fleet.Region]*Feed{}, toldStates: map[fleet.Region]coverage.State{}, resumeFrom: map[fleet.App][]position.Position{},
		denied: map[fleet.App]bool{}, implicit: map[fleet.App]bool{}, leftOut: map[fleet.Region]bool{},
	}
	for _, p := range conn.Positions {
		c.resumeFrom[p.App] = append(c.resumeFrom[p.App], p)
	}
	hello := canary.Hello{
		Patience: time.Duration(conn.Hello.GetAnswerWithinMs()) * time.Millisecond, Checks: conn.Hello.GetChecks(), AllApps: c.inbox.allApps && c.scope == nil,
		Routes: conn.Hello.GetKeepsRoutes() || c.scope != nil,
	}
	hello.Home, hello.Failover = homeOf(conn.Hello)
	hello.Part = partOf(conn)
	c.name = conn.Name
	c.home = hello.Home
	c.place = endpoint.PlaceOf(&routerv1.Place{Home: conn.Hello.GetHome(), Failover: conn.Hello.GetFailover()})
	c.part = hello.Part
	c.flagsPart = c.part == canary.Abroad
	if c.part == canary.AtHome {
		c.atHome.named = map[fleet.App]time.Duration{}
	}
	if c.role == watch.Answering {
		hello.Name = conn.Name
	}
	h.Canaries(func(core *canary.Core) {
		c.id = core.Join(hello)
		h.clients[c.id] = c
	})
	if c.inbox.allApps {
		c.session.BeginAllApps()
	}
	c.regionList.wanted = conn.Hello.GetRegionList()
	c.sendRegionList()
	c.sendRegionStates()
	c.updateAllApps()
	return c
}

// Close ends the watch.
func (c *Client) Close() {
	c.hub.Canaries(func(core *canary.Core) {
		delete(c.hub.clients, c.id)
		core.Leave(c.id)
	})
	for _, region := range slices.Sorted(maps.Keys(c.feeds)) {
		c.feeds[region].leave(c.id)
	}
}

// Handle processes a request about an app, a check or a goodbye. It ignores all others. An error ends the watch.
func (c *Client) Handle(req *routerv1.WatchRequest) error {
	switch part := req.GetPart().(type) {
	case *routerv1.WatchRequest_AddApp:
		app := fleet.App(part.AddApp)
		if err := app.Check(); err != nil {
			return err
		}
		if c.session.AppCount()-len(c.implicit) >= maxWatchApps {
			return fmt.Errorf("%w: the limit is %d", ErrTooManyApps, maxWatchApps)
		}
		delete(c.implicit, app)
		if !c.session.Watches(app) {
			c.add(app, true)
		}
	case *routerv1.WatchRequest_RemoveApp:
		app := fleet.App(part.RemoveApp)
		if c.inbox.allApps {
			return c.makeImplicit(app)
		}
		delete(c.denied, app)
		c.remove(app)
	case *routerv1.WatchRequest_Answer:
		c.hub.Canaries(func(core *canary.Core) {
			core.SetChecks(c.id, !part.Answer.GetUnchecked())
			core.Skip(c.id, validApps(part.Answer.GetSkippedApps()))
			core.Answer(c.id, part.Answer.GetBatch(), part.Answer.GetFailure())
		})
	case *routerv1.WatchRequest_Progress:
		c.noteProgress(part.Progress)
	case *routerv1.WatchRequest_HomeApp:
		return c.addHomeApp(fleet.App(part.HomeApp))
	case *routerv1.WatchRequest_Goodbye:
		c.hub.Canaries(func(core *canary.Core) { core.Goodbye(c.id) })
	}
	return nil
}

// Tick does what depends on the time. An error ends the watch.
func (c *Client) Tick() error {
	c.events = nil
	c.session.ReleaseBuffer()
	if err := c.applyDenials(); err != nil {
		return err
	}
	c.tickHome()
	c.sendRegionList() // a drain may have expired
	c.sendRegionStates()
	c.updateAllApps()
	return nil
}

// applyDenials stops the watch of denied apps: the client gets no more events and keeps the
// machines it has. When such an app is allowed again, the watch ends, so that the client
// reconnects and gets everything it missed.
func (c *Client) applyDenials() error {
	denied := c.hub.cfg.DeniedApps()
	if len(denied)+len(c.denied) == 0 {
		return nil
	}
	for _, app := range slices.Sorted(maps.Keys(c.denied)) {
		if !slices.Contains(denied, string(app)) {
			return fmt.Errorf("the control file no longer denies app %q: %w", app, ErrWatchAgain)
		}
	}
	for _, name := range denied {
		if app := fleet.App(name); c.session.Watches(app) {
			c.remove(app)
			c.denied[app] = true
		}
	}
	return nil
}

// Step is StepPacked for a caller that wants each machine decoded.
func (c *Client) Step() (responses []*routerv1.WatchResponse, more bool) {
	messages, more := c.StepPacked()
	return watch.Responses(messages), more
}

// StepPacked returns the messages to send now. They are valid until the next call of any method. If more
// is true, the caller calls it again without waiting for Connection.Wake.
func (c *Client) StepPacked() (messages []watch.Message, more bool) {
	changes := c.inbox.takeChanges()
	regionChanged := slices.ContainsFunc(changes, func(p directoryChange) bool { return p.app == "" })
	if regionChanged {
		c.sendRegionList()
	}
	for _, p := range changes {
		c.recheck(p)
	}
	if regionChanged && c.scope != nil {
		c.updateAllApps()
	}
	batch := c.tryBatch()
	c.sendVerdicts()
	more = c.drainRegions()
	c.announce()
	if c.session.AnnounceAllApps(); batch != 0 {
		c.session.EndBatch(batch)
	}
	for _, f := range c.untold {
		f.updated()
	}
	c.untold = nil
	messages = c.session.TakeMessages()
	if c.flagsPart && len(messages) > 0 {
		messages[0].Other = messages[0].Response()
		messages[0].Other.WithoutHome = true
		c.flagsPart = false
	}
	return messages, more
}

// announce sends AppSynced for the apps that are ready for it.
func (c *Client) announce() {
	if !c.session.HasWaitingApps() {
		return
	}
	for _, app := range c.session.Announce(c.regions(), c.hub.cfg.Directory.ListAge(), c.watchStatus, c.hub.cfg.Now()) {
		delete(c.resumeFrom, app) // positions of regions that were not subscribed are of no use any more
		c.dropIfLeft(app)
	}
}

// tryBatch sends the changes for which the client is a canary. It returns the number of the
// batch that ends after them, or 0.
func (c *Client) tryBatch() uint64 {
	if !c.inbox.takeBatch() {
		return 0
	}
	var b canary.Batch
	c.hub.Canaries(func(core *canary.Core) { b = core.Take(c.id) })
	c.atHome.take(b)
	for _, changes := range b.Changes {
		region := changes[0].Region
		earlier, events := c.feeds[region].try(c.id, changes)
		c.session.Handle(region, earlier)
		c.session.HandleTrial(region, events)
		c.recheckGone(region, earlier)
		c.recheckGone(region, events)
	}
	return b.End
}

// drainRegions takes a limited number of events of each region, and reports whether there
// are more.
func (c *Client) drainRegions() (more bool) {
	regions, more := c.inbox.takeRegions(regionsPerStep)
	for _, region := range regions {
		var again bool
		now := c.hub.cfg.Now()
		c.feeds[region].Read(func(core *watch.Region) { c.events, again = core.Drain(c.events, c.id, eventsPerRegion, now) })
		c.session.Handle(region, c.events)
		if again {
			c.inbox.addRegion(region)
			more = true
		}
		c.recheckGone(region, c.events)
	}
	return more
}
