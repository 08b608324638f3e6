package hub

import (
	"maps"

	"golang.org/x/time/rate"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/router/watch"
)

// Limits of the apps that are watched in a region although the directory does not have them there.
// Names that it has nowhere count apart, and also for each client: anyone can make them up.
const (
	unprovenRate  = 100 // a second
	unprovenBurst = 200
	clientRate    = 25
	clientBurst   = 100
)

// Feed is the watch of one region, for all clients. The caller keeps a stream to a gateway, and
// passes what happens there to Update.
type Feed struct {
	// Set by NewFeed, then constant.
	hub     *Hub
	name    fleet.Region
	updated func()

	mu       Locker // guards the fields below
	core     *watch.Region
	inboxes  map[watch.Subscriber]*inbox
	unproven *rate.Limiter
	unlisted *rate.Limiter
	askers   map[string]*rate.Limiter // each client's part of unlisted, by Connection.Name
}

// NewFeed returns the feed of a region, with what an earlier run has saved. It calls
// updated after each Update and after new subscriptions, which may leave requests for the gateway.
func (h *Hub) NewFeed(name fleet.Region, saved watch.Saved, updated func()) *Feed {
	f := &Feed{
		hub: h, name: name, updated: updated, mu: h.cfg.NewLock(), core: watch.NewRegion(name),
		inboxes: map[watch.Subscriber]*inbox{}, unproven: rate.NewLimiter(unprovenRate, unprovenBurst),
		unlisted: rate.NewLimiter(unprovenRate, unprovenBurst), askers: map[string]*rate.Limiter{},
	}
	f.core.Load(saved)
	h.addFeed(f)
	return f
}

// Read calls fn with the region's state. If fn queues events, the next Update wakes their clients.
func (f *Feed) Read(fn func(*watch.Region)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	fn(f.core)
}

// Update calls fn with the region's state, and carries out what follows.
func (f *Feed) Update(fn func(*watch.Region)) {
	f.exchange(fn)
	f.updated()
}

// exchange calls fn, lets the gate decide, and then wakes the clients that have work. It releases the lock
// also if fn panics, as the clients watch other regions too.
func (f *Feed) exchange(fn func(*watch.Region)) {
	var falls []string
	var toWake, toTell []*inbox
	var rerouted []fleet.App
	switches := f.hub.cfg.Switches()
	f.Read(func(core *watch.Region) {
		core.Gate.Advance(f.hub.cfg.Now().Mono, switches.NoCanary, switches.DeniedApps)
		fn(core)
		core.Gate.Settle()
		falls = core.Gate.TakeFalls()
		for _, sub := range core.TakeToWake() {
			if in := f.inboxes[sub]; in != nil {
				toWake = append(toWake, in)
			}
		}
		var subscribers []watch.Subscriber
		rerouted, subscribers = core.Routed.Take()
		for _, sub := range subscribers {
			toTell = append(toTell, f.inboxes[sub])
		}
	})
	for _, proxy := range falls {
		f.hub.cfg.Fell(proxy)
	}
	for _, in := range toTell {
		for _, app := range rerouted {
			in.addChange(directoryChange{f.name, app})
		}
	}
	for _, in := range toWake {
		in.addRegion(f.name)
		in.wake()
	}
}

func (f *Feed) join(c *Client) {
	f.Read(func(core *watch.Region) {
		f.inboxes[c.id] = c.inbox
		core.Join(c.id, c.newest || c.home == f.name)
	})
}

func (f *Feed) leave(sub watch.Subscriber, saidGoodbye bool) {
	f.Update(func(core *watch.Region) {
		delete(f.inboxes, sub)
		core.Gate.RemoveProxy(sub, saidGoodbye)
		core.Leave(sub)
	})
}

// mayWatchUnproven reports whether the region may be asked to watch an app that the directory
// does not have there but cannot rule out. If the app is watched there already, that costs nothing.
func (f *Feed) mayWatchUnproven(app fleet.App) (may bool) {
	now := f.hub.cfg.Now()
	f.Read(func(core *watch.Region) {
		may = core.Watches(app) || core.AppCount() < unprovenRoom && f.unproven.AllowN(now.MonoTime(), 1)
	})
	return may
}

// mayWatchUnlisted is mayWatchUnproven for a name that a client has asked for, and that the directory has
// nowhere. Such names leave some room for the other apps.
func (f *Feed) mayWatchUnlisted(app fleet.App, client string) (may bool) {
	now := f.hub.cfg.Now().MonoTime()
	f.Read(func(core *watch.Region) {
		may = core.Watches(app)
		if may || core.AppCount() >= unprovenRoom-unprovenBurst {
			return
		}
		own := f.askers[client]
		if own == nil {
			maps.DeleteFunc(f.askers, func(_ string, l *rate.Limiter) bool { return l.TokensAt(now) >= clientBurst })
			own = rate.NewLimiter(clientRate, clientBurst)
			f.askers[client] = own
		}
		may = own.TokensAt(now) >= 1 && f.unlisted.AllowN(now, 1) && own.AllowN(now, 1)
	})
	return may
}

// unprovenRoom is up to how many watched apps a region takes unproven ones. The rest of what its gateway
// takes is for apps that the directory has there.
const unprovenRoom = MaxAppsOfRegion
