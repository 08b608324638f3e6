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
	"github.com/firebreak-dev/firebreak/router/watch/gate"
)

// TickEvery is the time between two calls of Client.Tick.
const TickEvery = 500 * time.Millisecond

const (
	maxWatchApps    = 100_000
	eventsPerRegion = 256 // events taken from one region before the next region's
	regionsPerStep  = 8   // so that requests do not wait for a long step
)

// ErrTooManyApps ends a watch. Any other error means that a request is malformed.
var ErrTooManyApps = errors.New("too many apps on one watch")

// Connection describes the stream of a client. Its functions must not block.
type Connection struct {
	Hello      *routerv1.WatchHello
	Name       string // in the client's certificate
	Wake       func() // Step must be called soon; called from any goroutine
	Subscribed func() // the client has begun to watch an app in a region; may be nil
}

// Client is the watch of one client. A client that reads slowly delays nobody else. Not safe
// for concurrent use.
type Client struct {
	// Set by Join, then constant.
	hub        *Hub
	id         watch.Subscriber
	name       string // see Connection.Name
	home       fleet.Region
	place      endpoint.Place
	newest     bool // as in its hello
	onlyTrials bool // likewise
	inbox      *inbox
	scope      *scope   // nil unless the client watches only the apps that it serves
	checker    *checker // nil unless the client answers trials
	subscribed func()

	session     *watch.Session
	regionList  regionList
	saidGoodbye bool
	removals    map[string]int64                // the hub's, as last followed
	feeds       map[fleet.Region]*Feed          // those that it has joined
	untold      []*Feed                         // those of them whose callers have not heard of the latest subscriptions
	events      []watch.Event                   // a buffer, kept until the next Tick
	toldStates  map[fleet.Region]coverage.State // each region's state for apps that it is not known to run, as last sent
	implicit    map[fleet.App]bool              // apps that are watched only because the client watches all apps
	leftOut     map[fleet.Region]bool           // regions with apps that a limit keeps from being watched that way
}

// Join begins a watch. The caller calls Step now and after calls of other methods, and Close at the end.
func (h *Hub) Join(conn Connection) *Client {
	hello := conn.Hello
	c := &Client{
		hub: h, name: conn.Name, newest: hello.GetNewest(), onlyTrials: hello.GetOnlyTrials(),
		place:      endpoint.PlaceOf(&routerv1.Place{Home: hello.GetHome(), Failover: hello.GetFailover()}),
		subscribed: conn.Subscribed, session: watch.NewSession(), scope: newScope(conn),
		inbox: &inbox{
			wake: conn.Wake, allApps: hello.GetAllApps(), mu: h.cfg.NewLock(),
			apps: map[fleet.App]struct{}{}, changes: map[directoryChange]struct{}{},
		},
		feeds: map[fleet.Region]*Feed{}, toldStates: map[fleet.Region]coverage.State{},
		implicit: map[fleet.App]bool{}, leftOut: map[fleet.Region]bool{},
	}
	if home := fleet.Region(hello.GetHome()); home.Check() == nil { // an invalid home counts as none
		c.home = home
	}
	h.mu.Lock()
	h.lastID++
	c.id = h.lastID
	h.clients[c.id] = c
	h.mu.Unlock()
	if c.inbox.allApps {
		c.session.BeginAllApps()
	}
	if hello.GetCheck() != nil {
		c.checker = &checker{client: c}
		c.checker.setState(hello.GetCheck())
	}
	c.regionList.wanted = hello.GetRegionList()
	c.sendRegionList()
	c.sendRegionStates()
	c.updateAllApps()
	return c
}

// Close ends the watch.
func (c *Client) Close() {
	c.hub.mu.Lock()
	delete(c.hub.clients, c.id)
	c.hub.mu.Unlock()
	for _, region := range slices.Sorted(maps.Keys(c.feeds)) {
		c.feeds[region].leave(c.id, c.saidGoodbye)
	}
}

// Handle processes a request about an app, a trial or a goodbye. It ignores all others. An error ends the watch.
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
		c.remove(app)
	case *routerv1.WatchRequest_Check:
		c.checker.setState(part.Check)
	case *routerv1.WatchRequest_TrialAnswer:
		c.checker.answer(part.TrialAnswer)
	case *routerv1.WatchRequest_Goodbye:
		c.saidGoodbye = true
	}
	return nil
}

// Tick does what depends on the time.
func (c *Client) Tick() {
	c.events = nil
	c.session.ReleaseBuffer()
	c.checker.tick()
	c.sendRegionList() // a drain may have expired
	c.sendRegionStates()
	c.updateAllApps()
}

// regions returns the regions that the client hears of, sorted.
func (c *Client) regions() []fleet.Region {
	if c.onlyTrials {
		return nil
	}
	return c.hub.cfg.Directory.Regions()
}

// Step returns the messages to send now. They are valid until the next call of any method. If more
// is true, the caller calls it again without waiting for Connection.Wake.
func (c *Client) Step() (messages []watch.Message, more bool) {
	changes := c.inbox.takeChanges()
	regionChanged := slices.ContainsFunc(changes, func(p directoryChange) bool { return p.app == "" })
	if regionChanged {
		c.checker.joinRegions()
		c.sendRegionList()
	}
	for _, p := range changes {
		c.recheck(p)
	}
	if regionChanged && c.scope != nil {
		c.updateAllApps()
	}
	c.checker.sendReleases()
	more = c.drainRegions()
	c.announce()
	c.session.AnnounceAllApps()
	for _, f := range c.untold {
		f.updated()
	}
	c.untold = nil
	return c.session.TakeMessages(), more
}

// announce sends AppSynced for the apps that are ready for it.
func (c *Client) announce() {
	if !c.session.HasWaitingApps() {
		return
	}
	for _, app := range c.session.Announce(c.regions(), c.hub.cfg.Directory.ListAge(), c.appStatus, c.hub.cfg.Now()) {
		c.dropIfLeft(app)
	}
}

// drainRegions takes a limited number of events of each region, and reports whether there
// are more.
func (c *Client) drainRegions() (more bool) {
	regions, more := c.inbox.takeRegions(regionsPerStep)
	for _, region := range regions {
		var again bool
		now := c.hub.cfg.Now()
		var questions []gate.Question
		c.feeds[region].Read(func(core *watch.Region) {
			c.events, again = core.Drain(c.events, c.id, eventsPerRegion, now)
			questions = core.Gate.TakeQuestions(c.id)
		})
		c.session.Handle(region, c.events)
		c.checker.ask(region, questions)
		if again {
			c.inbox.addRegion(region)
			more = true
		}
		c.recheckGone(region, c.events)
	}
	return more
}
