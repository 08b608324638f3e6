package router

import (
	"context"
	"errors"
	"io"
	"maps"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/directory"
	"github.com/firebreak-dev/firebreak/router/position"
	"github.com/firebreak-dev/firebreak/router/transit"
	"github.com/firebreak-dev/firebreak/router/watch"
)

const (
	maxWatchApps    = 100_000
	eventsPerRegion = 256 // events taken from one region before the next region's
	watchTick       = 500 * time.Millisecond
	watchRequests   = 16 // requests read ahead of their processing; then the client has to wait
)

// Watch streams the machines of the client's apps in all regions. A client that reads
// slowly delays nobody else.
func (s *service) Watch(stream routerv1.RouterService_WatchServer) error {
	first, err := stream.Recv()
	if err != nil {
		return err
	}
	hello := first.GetHello()
	if hello == nil {
		return status.Error(codes.InvalidArgument, "the first request must be a hello")
	}
	w := &clientWatch{
		service: s, core: watch.NewSession(), stream: stream, notifier: newNotifier(hello.GetAllApps()),
		role: watch.RoleOf(hello), subscribed: map[fleet.Region]bool{}, toldStates: map[fleet.Region]coverage.State{},
		resumeFrom: s.positions(hello.GetPosition()), denied: map[fleet.App]bool{},
		implicit: map[fleet.App]bool{}, leftOut: map[fleet.Region]bool{}, transit: s.regions.transit.NewClient(),
	}
	defer w.transit.Close()
	w.id = s.canaries.join(stream.Context(), hello, w.notifier)
	s.notifiers.add(w.notifier)
	s.metrics.watches.Inc()
	defer s.metrics.watches.Dec()
	defer s.notifiers.remove(w.notifier)
	defer w.leave()
	requests := make(chan *routerv1.WatchRequest, watchRequests)
	ctx, cancel := context.WithCancelCause(stream.Context())
	defer cancel(nil)
	go func() { // it ends when Watch has returned: nothing else interrupts Recv
		if err := receive(ctx, stream, requests); err != nil {
			cancel(err)
		}
	}()
	return w.run(ctx, requests)
}

// receive passes on the client's requests. It returns nil when the client has closed its
// side, which does not end the watch.
func receive(ctx context.Context, stream routerv1.RouterService_WatchServer, requests chan<- *routerv1.WatchRequest) error {
	for {
		req, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		select {
		case requests <- req:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// clientWatch is the watch of one client. Only run uses it.
type clientWatch struct {
	*service
	core        *watch.Session
	stream      routerv1.RouterService_WatchServer
	notifier    *notifier
	id          watch.Subscriber
	role        watch.Role
	transit     *transit.Client
	inGoodOrder bool // the watch ends by the client's goodbye or the router's decision
	subscribed  map[fleet.Region]bool
	toldStates  map[fleet.Region]coverage.State   // each region's state for apps that it is not known to run, as last sent
	resumeFrom  map[fleet.App][]position.Position // positions from which the client resumes, until the app is announced
	denied      map[fleet.App]bool                // apps that the client watches but the control file denies
	implicit    map[fleet.App]bool                // apps that are watched only because the client watches all apps
	leftOut     map[fleet.Region]bool             // regions with apps that a limit keeps from being watched that way
}

// positions decodes the positions that a client sent, by app.
func (s *service) positions(b []byte) map[fleet.App][]position.Position {
	all, bad := position.DecodeAll(b)
	s.metrics.positions.WithLabelValues("refused").Add(float64(bad))
	s.metrics.positions.WithLabelValues("read").Add(float64(len(all)))
	out := map[fleet.App][]position.Position{}
	for _, p := range all {
		out[p.App] = append(out[p.App], p)
	}
	return out
}

func (w *clientWatch) run(ctx context.Context, requests <-chan *routerv1.WatchRequest) error {
	t := time.NewTicker(watchTick)
	defer t.Stop()
	if w.notifier.allApps {
		w.core.BeginAllApps()
	}
	w.sendRegionStates()
	w.updateAllApps()
	more := false
	for {
		var err error
		if !more || len(requests) > 0 { // an answer must not wait for a long list
			select {
			case <-ctx.Done():
				return context.Cause(ctx)
			case req := <-requests:
				err = w.handleRequest(req)
			case <-w.notifier.wakeup:
			case <-t.C:
				if err = w.applyDenials(); err == nil {
					w.sendRegionStates()
					w.updateAllApps()
				}
			}
		}
		if w.inGoodOrder = w.inGoodOrder || err != nil; w.inGoodOrder {
			return err
		}
		for _, p := range w.notifier.takeChanges() {
			w.recheck(p)
		}
		batch := w.tryBatch()
		more = w.drainRegions()
		for _, app := range w.core.Announce(w.directory.names(), w.listAge(), w.appStatus, w.directory.now()) {
			delete(w.resumeFrom, app) // positions of regions that were not subscribed are of no use any more
			w.dropIfLeft(app)
		}
		if w.core.AnnounceAllApps(); batch != 0 {
			w.core.EndBatch(batch)
		}
		for _, resp := range w.core.TakeResponses() {
			w.transit.Sending(resp, time.Now)
			if err := w.stream.Send(resp); err != nil {
				return err
			}
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
	}
}

func (w *clientWatch) handleRequest(req *routerv1.WatchRequest) error {
	switch part := req.GetPart().(type) {
	case *routerv1.WatchRequest_AddApp:
		app := fleet.App(part.AddApp)
		if err := app.Check(); err != nil {
			return status.Error(codes.InvalidArgument, err.Error())
		}
		if w.core.AppCount()-len(w.implicit) >= maxWatchApps {
			return status.Errorf(codes.ResourceExhausted, "more than %d apps on one watch", maxWatchApps)
		}
		delete(w.implicit, app)
		w.add(app)
	case *routerv1.WatchRequest_RemoveApp:
		app := fleet.App(part.RemoveApp)
		if w.notifier.allApps {
			return w.makeImplicit(app)
		}
		delete(w.denied, app)
		w.remove(app)
	case *routerv1.WatchRequest_Report:
		w.notifier.report.Store(boundedReport(w.stream.Context(), part.Report))
	case *routerv1.WatchRequest_Answer:
		w.canaries.answer(w.id, part.Answer)
	case *routerv1.WatchRequest_Confirmation:
		if region, sample, ok := w.transit.Confirmed(time.Now()); ok {
			w.metrics.timed(region, sample)
		}
	case *routerv1.WatchRequest_Goodbye:
		w.inGoodOrder = true
	}
	return nil // the router ignores acknowledgements
}

// add starts to watch an app, unless the control file denies it.
func (w *clientWatch) add(app fleet.App) {
	if w.control.DenyApp(app) {
		w.denied[app] = true
		return
	}
	w.core.AddApp(app, w.directory.now())
	w.notifier.addApp(app)
	for _, st := range w.directory.appStatuses(app) {
		w.updateSubscription(app, st)
	}
}

func (w *clientWatch) remove(app fleet.App) {
	delete(w.implicit, app)
	w.notifier.removeApp(app)
	delete(w.resumeFrom, app)
	for _, region := range w.core.RemoveApp(app) {
		w.unsubscribe(region, app)
	}
}

// recheck updates the subscriptions that a change of the directory concerns.
func (w *clientWatch) recheck(p directoryChange) {
	w.addNewApps(p)
	if p.app != "" {
		w.updateSubscription(p.app, w.appStatus(p.region, p.app))
		return
	}
	for _, app := range w.core.Apps() {
		w.updateSubscription(app, w.appStatus(p.region, app))
	}
}

func (w *clientWatch) updateSubscription(app fleet.App, st directory.AppStatus) {
	switch w.core.UpdateStatus(app, st, func() bool { return w.regions.watch(st.Region).mayWatchUnproven(app) }) {
	case watch.Subscribe:
		h := w.regions.watch(st.Region)
		w.transit.Subscribed(time.Now())
		if !w.subscribed[st.Region] {
			w.subscribed[st.Region] = true
			h.addSubscriber(w.id, w.role, w.notifier.wake)
		}
		if st.Class == 0 {
			h.forgetApp(app) // the app left the region: machines known from before are outdated
		}
		i := slices.IndexFunc(w.resumeFrom[app], func(p position.Position) bool { return p.Region == st.Region })
		if i < 0 {
			h.addApp(w.id, app)
			return
		}
		h.resumeApp(w.id, w.resumeFrom[app][i])
		w.resumeFrom[app] = slices.Delete(w.resumeFrom[app], i, i+1)
	case watch.Unsubscribe:
		w.unsubscribe(st.Region, app)
	}
	w.dropIfLeft(app)
}

func (w *clientWatch) unsubscribe(region fleet.Region, app fleet.App) {
	if w.subscribed[region] {
		w.regions.watch(region).removeApp(w.id, app)
	}
}

// tryBatch sends the changes for which the client is the canary. It returns the number of a
// batch that ends after them, or 0.
func (w *clientWatch) tryBatch() uint64 {
	if !w.notifier.batchDue.Swap(false) {
		return 0
	}
	b := w.canaries.take(w.id)
	for region, changes := range b.ByRegion() {
		events := w.regions.watch(region).try(w.id, changes)
		w.core.HandleTrial(region, events)
		w.recheckGone(region, events)
	}
	return b.End
}

// drainRegions takes a limited number of events of each region, and reports whether there
// are more.
func (w *clientWatch) drainRegions() (more bool) {
	for _, region := range slices.Sorted(maps.Keys(w.subscribed)) {
		events, again := w.regions.watch(region).drain(w.id, eventsPerRegion)
		w.core.Handle(region, events)
		more = more || again
		w.recheckGone(region, events)
	}
	return more
}

// recheckGone updates the subscription of apps that lost a machine. A region that withdrew
// an app stays subscribed until its last machine has ended.
func (w *clientWatch) recheckGone(region fleet.Region, events []watch.Event) {
	for _, e := range events {
		if e.Kind == watch.Gone || e.Kind == watch.Status {
			w.updateSubscription(e.App, w.appStatus(region, e.App))
		}
	}
}

// sendRegionStates sends the age of the list of regions, and each region's state for apps
// that it is not known to run, if they changed.
func (w *clientWatch) sendRegionStates() {
	w.core.UpdateListAge(w.listAge())
	told := slices.Sorted(maps.Keys(w.toldStates)) // some of these regions may have been removed since
	for _, region := range append(w.directory.names(), told...) {
		if st := w.appStatus(region, ""); w.toldStates[region] != st.Part.State {
			w.toldStates[region] = st.Part.State
			w.core.SendRegionStatus(st.Part)
			w.recheck(directoryChange{region: region})
		}
	}
	for _, region := range w.core.Unproven().Regions() {
		w.retryUnproven(region)
	}
}

// retryUnproven updates the subscriptions of apps that the directory does not have in the
// region but could not rule out so far. If it can rule apps out in this region now, it
// updates all of them, otherwise as many as may be watched there.
func (w *clientWatch) retryUnproven(region fleet.Region) {
	if w.appStatus(region, "").MayPrune() {
		for _, app := range w.core.Unproven().Apps(region) {
			w.updateSubscription(app, w.appStatus(region, app))
		}
		return
	}
	for tried := 0; tried < watchBurst; tried++ {
		app, ok := w.core.Unproven().Next(region)
		if !ok {
			return
		}
		w.updateSubscription(app, w.appStatus(region, app))
	}
}

// appStatus returns a region's status for an app. A region that is not in the directory was
// removed by an operator, so it provably runs nothing: a global node that lost its disk
// does not remove regions.
func (w *clientWatch) appStatus(region fleet.Region, app fleet.App) directory.AppStatus {
	st, ok := w.directory.appStatus(region, app)
	if !ok {
		st = directory.AppStatus{Region: region, Part: coverage.Part{Region: region, State: coverage.Pruned, AsOf: w.directory.now().Time()}}
	}
	return st
}

func (w *clientWatch) listAge() time.Duration {
	_, ever := w.directory.age()
	return ever
}

func (w *clientWatch) leave() {
	w.canaries.leave(w.id, w.inGoodOrder)
	for region := range w.subscribed {
		w.regions.watch(region).removeSubscriber(w.id)
	}
}
