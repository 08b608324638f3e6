package catalog

import (
	"slices"
	"time"

	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/catalog/core"
)

// requester makes the requests of one session. With a home, Watch and WatchHome get the same apps. Only drive uses it.
//
// With Config.AllApps, the catalog also requests by name the apps of which it has machines, so
// that the router says what became of each. Such a name is removed once the app has no machine.
// With Config.Routes alone, the same holds for the apps that the catalog serves: see Client.keeps.
type requester struct {
	catalog   *Client
	queue     []*routerv1.WatchRequest // not sent yet; drive adds changes of the wanted apps only while it is empty
	homeQueue []*routerv1.WatchRequest // the same for WatchHome

	confirm     bool                   // the router waits for a confirmation that is not queued yet
	confirmHome bool                   // the same for WatchHome
	onTrial     bool                   // a change on trial has come, and is not installed yet
	unchecked   bool                   // as the router was last told
	toRemove    map[string]struct{}    // requested by name, and not wanted by name
	forgotten   [2]map[string]struct{} // removed in this period of expireEvery, and in the one before

	routeQuery *routerv1.RouteQuery // the router waits for its answer; nil for none
	exposed    exposedApps
}

// newRequester queues the hello, the apps and the report.
func newRequester(c *Client) *requester {
	r := &requester{catalog: c, toRemove: map[string]struct{}{}, forgotten: [2]map[string]struct{}{{}, {}}}
	apps, unwanted := c.wanted.takeAll()
	if c.cfg.AllApps {
		known := slices.Concat(c.core.Apps(), c.core.HomeApps())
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
		Client: c.cfg.Client, Position: c.core.Position(apps, maxPositions), AllApps: c.cfg.AllApps,
		Answers: !c.cfg.NoCanary, Checks: c.cfg.Alive != nil, AnswerWithinMs: uint32((c.cfg.AliveWithin + time.Millisecond - 1).Milliseconds()),
	}
	hello.RegionList = true
	hello.Bundles = true
	hello.ServedOnly = c.narrowed
	hello.Home = c.cfg.Home
	hello.WithoutHome = c.cfg.Home != ""
	hello.KeepsRoutes = c.cfg.Routes
	if c.cfg.Failover != nil {
		hello.Failover = &routerv1.Regions{Regions: c.cfg.Failover}
	}
	r.queue = append(r.queue, &routerv1.WatchRequest{Part: &routerv1.WatchRequest_Hello{Hello: hello}})
	r.sendHome(&routerv1.WatchRequest{Part: &routerv1.WatchRequest_Hello{Hello: &routerv1.WatchHello{
		Client: hello.Client, Home: hello.Home, AllApps: hello.AllApps, Position: c.core.HomePosition(apps, maxPositions),
		Answers: hello.Answers, Checks: hello.Checks, AnswerWithinMs: hello.AnswerWithinMs, Bundles: true,
	}}})
	r.reportChecking()
	for _, app := range apps {
		r.add(app)
	}
	r.report()
	return r
}

// sendHome queues a request for WatchHome, if the catalog has a home.
func (r *requester) sendHome(req *routerv1.WatchRequest) {
	if r.catalog.cfg.Home != "" {
		r.homeQueue = append(r.homeQueue, req)
	}
}

func (r *requester) sendBoth(req *routerv1.WatchRequest) {
	r.queue = append(r.queue, req)
	r.sendHome(req)
}

// isBusy reports whether further requests must wait. WatchHome may still be connecting.
func (r *requester) isBusy() bool { return len(r.queue) > 0 || len(r.homeQueue) > 2*maxWanted }

func (r *requester) add(app string) {
	r.catalog.core.Reconsider(app)
	r.sendBoth(&routerv1.WatchRequest{Part: &routerv1.WatchRequest_AddApp{AddApp: app}})
}

// answer sends the result of a check to the stream that has asked for it, if one has.
func (r *requester) answer(batch core.Batch, a *routerv1.BatchAnswer) {
	if batch == (core.Batch{}) {
		return
	}
	req := &routerv1.WatchRequest{Part: &routerv1.WatchRequest_Answer{Answer: a}}
	a.Batch = max(batch.Watch, batch.WatchHome)
	if batch.WatchHome != 0 {
		a.SkippedApps = r.catalog.core.TakeSkipped()
		r.sendHome(req)
	} else {
		r.queue = append(r.queue, req)
	}
	r.unchecked = r.unchecked || a.GetUnchecked()
	r.reportChecking()
}

// reportChecking tells the router the state of Client.SetChecking, if it has another.
func (r *requester) reportChecking() {
	if unchecked := r.catalog.pauses.Load()%2 == 1; unchecked != r.unchecked {
		r.unchecked = unchecked
		r.sendBoth(&routerv1.WatchRequest{Part: &routerv1.WatchRequest_Answer{Answer: &routerv1.BatchAnswer{Unchecked: unchecked}}})
	}
}

// installed must be called once all accepted messages are visible to Lookup. A confirmation waits
// until the queue is empty, so the queue is bounded.
func (r *requester) installed() {
	r.onTrial = false
	if r.confirm && len(r.queue) == 0 {
		r.confirm = false
		r.queue = append(r.queue, confirmation())
	}
	if r.confirmHome && len(r.homeQueue) == 0 {
		r.confirmHome = false
		r.sendHome(confirmation())
	}
	if !r.isBusy() {
		r.addServed()
	}
	r.answerRoutes()
}

func confirmation() *routerv1.WatchRequest {
	return &routerv1.WatchRequest{Part: &routerv1.WatchRequest_Confirmation{Confirmation: &routerv1.Confirmation{}}}
}

func (r *requester) report() {
	r.reportChecking()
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
	return r.isWanted(msg)
}

// acceptsAtHome is accepts for WatchHome.
func (r *requester) acceptsAtHome(msg *routerv1.WatchResponse) bool {
	r.confirmHome = r.confirmHome || msg.GetConfirm()
	return r.isWanted(msg)
}

func (r *requester) isWanted(msg *routerv1.WatchResponse) bool {
	r.onTrial = r.onTrial || msg.GetOnTrial()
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
	c.core.Reconsider(app)
	if c.cfg.AllApps && c.keeps(app) {
		return
	}
	delete(r.toRemove, app)
	if !c.cfg.AllApps { // otherwise the router says whether the app has left the fleet
		c.core.Forget(app)
		r.forgotten[0][app] = struct{}{}
	}
	r.sendBoth(&routerv1.WatchRequest{Part: &routerv1.WatchRequest_RemoveApp{RemoveApp: app}})
}
