package catalog

import (
	"slices"

	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/catalog/trial"
)

// requester makes the requests of one session. Only the driver uses it. Those methods that say so
// do nothing without a session, when it is nil.
//
// With Config.AllApps, the catalog also requests by name the apps of which it has machines, so
// that the router says what became of each. Such a name is removed once the app has no machine.
// With Config.Routes alone, the same holds for the apps that the catalog serves: see Client.keeps.
type requester struct {
	catalog *Client
	address string
	stream  pipe
	end     func(error)              // ends the session
	asker   *trial.Asker             // nil with Config.NoCanary
	queue   []*routerv1.WatchRequest // not sent yet; changes of the wanted apps are added only while it is empty

	confirm   bool                   // the router waits for a confirmation that is not queued yet
	toRemove  map[string]struct{}    // requested by name, and not wanted by name
	forgotten [2]map[string]struct{} // removed in this period of expireEvery, and in the one before

	routeQuery *routerv1.RouteQuery // the router waits for its answer; nil for none
	exposed    exposedApps
}

// newRequester queues the hello, the apps and the report.
func newRequester(c *Client, address string, stream pipe, end func(error)) *requester {
	r := &requester{catalog: c, address: address, stream: stream, end: end, toRemove: map[string]struct{}{}, forgotten: [2]map[string]struct{}{{}, {}}}
	apps, unwanted := c.wanted.takeAll()
	if c.cfg.AllApps {
		known := slices.Concat(c.core.Apps(), c.core.Scope.HomeApps())
		slices.Sort(known)
		unwanted = slices.DeleteFunc(slices.Compact(known), func(app string) bool { _, found := slices.BinarySearch(apps, app); return found })
	} else {
		c.core.Forget(AllApps) // from a last-good file
	}
	for _, app := range unwanted {
		if c.keeps(app) && len(r.toRemove) < maxWanted {
			apps, r.toRemove[app] = append(apps, app), struct{}{}
		} else {
			c.core.Forget(app)
		}
	}
	hello := &routerv1.WatchHello{
		Client: c.cfg.Client, Home: c.cfg.Home, AllApps: c.cfg.AllApps, ServedOnly: c.narrowed, KeepsRoutes: c.cfg.Routes,
		RegionList: true, Bundles: true,
	}
	if !c.cfg.NoCanary {
		r.asker, hello.Check = c.core.Trials.NewAsker(c.watchForTrial)
	}
	if c.cfg.Failover != nil {
		hello.Failover = &routerv1.Regions{Regions: c.cfg.Failover}
	}
	r.queue = append(r.queue, &routerv1.WatchRequest{Part: &routerv1.WatchRequest_Hello{Hello: hello}})
	for _, app := range apps {
		r.add(app)
	}
	r.report()
	return r
}

// close may be called without a session.
func (r *requester) close() {
	if r != nil && r.asker != nil {
		r.asker.Close()
	}
}

// inputs returns the channels that the driver reads now. Changes wait while the queue has requests, so it
// is bounded. It may be called without a session.
func (r *requester) inputs() (stream pipe, wantedChanged, reported <-chan struct{}) {
	switch {
	case r == nil:
		return pipe{}, nil, nil
	case len(r.queue) > 0:
		return r.stream, nil, nil
	}
	return r.stream, r.catalog.wanted.changed, r.catalog.reported
}

// pending returns the queue. It may be called without a session.
func (r *requester) pending() []*routerv1.WatchRequest {
	if r == nil {
		return nil
	}
	return r.queue
}

func (r *requester) add(app string) {
	r.catalog.core.Scope.Reconsider(app)
	r.queue = append(r.queue, &routerv1.WatchRequest{Part: &routerv1.WatchRequest_AddApp{AddApp: app}})
}

// answerTrials queues what the router has yet to hear of the trials. It may be called without a session.
func (r *requester) answerTrials() {
	if r != nil && r.asker != nil && len(r.queue) == 0 {
		r.queue = r.asker.Take()
	}
}

// installed must be called once all accepted messages are visible to Lookup. Each request waits
// until the queue is empty, so that is bounded. It may be called without a session.
func (r *requester) installed() {
	r.answerTrials()
	if r == nil || len(r.queue) > 0 {
		return
	}
	r.answerRoutes()
	if r.confirm {
		r.confirm = false
		r.queue = append(r.queue, &routerv1.WatchRequest{Part: &routerv1.WatchRequest_Confirmation{Confirmation: &routerv1.Confirmation{}}})
	}
	r.addServed()
}

func (r *requester) report() {
	if report := r.catalog.currentReport(); report != nil {
		r.catalog.core.Describe(report)
		r.addExposed(report)
		r.queue = append(r.queue, &routerv1.WatchRequest{Part: &routerv1.WatchRequest_Report{Report: report}})
	}
}

// update requests the apps that came, and removes those that went.
func (r *requester) update(came, went []string) {
	for _, app := range came {
		delete(r.toRemove, app)
		delete(r.forgotten[0], app)
		delete(r.forgotten[1], app)
		r.add(app)
	}
	for _, app := range went {
		r.toRemove[app] = struct{}{}
		r.tryRemove(app)
	}
}

// accepts must be called with each message of Watch. It returns false for one that was on its way when
// its app was removed.
func (r *requester) accepts(msg *routerv1.WatchResponse) bool {
	r.confirm = r.confirm || msg.GetConfirm()
	_, now := r.forgotten[0][msg.GetApp()]
	_, before := r.forgotten[1][msg.GetApp()]
	return !now && !before
}

// tick must be called every expireEvery.
func (r *requester) tick() {
	r.forgotten = [2]map[string]struct{}{{}, r.forgotten[0]}
	for app := range r.toRemove {
		r.tryRemove(app)
	}
}

func (r *requester) tryRemove(app string) {
	c := r.catalog
	c.core.Scope.Reconsider(app)
	if c.cfg.AllApps && c.keeps(app) {
		return
	}
	delete(r.toRemove, app)
	if !c.cfg.AllApps { // otherwise the router says whether the app has left the fleet
		c.core.Forget(app)
		r.forgotten[0][app] = struct{}{}
	}
	r.queue = append(r.queue, &routerv1.WatchRequest{Part: &routerv1.WatchRequest_RemoveApp{RemoveApp: app}})
}
