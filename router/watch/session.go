package watch

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/directory"
)

// Session is the watch of one client. Not safe for concurrent use.
type Session struct {
	apps        map[fleet.App]*watchedApp
	waiting     []*watchedApp                   // has all apps that wait for AppSynced
	toCheck     []*watchedApp                   // those of them that may have become ready since the last Announce
	timeoutsAt  time.Duration                   // when Announce looks at all of them again, by the monotonic clock
	lastParts   map[fleet.Region]*coverage.Part // for sharedPart
	busy        map[fleet.Region]time.Duration  // when each region last sent a list that had waited for patience.BusyRegion
	unproven    *Unproven
	listCurrent bool        // whether the list of regions is current, as the client was told
	reannounce  []fleet.App // apps that get AppSynced again once the list is current
	all         allApps
	out         []Message
}

// watchedApp is one app in all its regions.
type watchedApp struct {
	name     fleet.App
	regions  []*regionShare      // the subscribed regions, sorted
	claims   sorted[clientClaim] // by id, region and worker
	added    time.Duration       // of the monotonic clock
	lastNews time.Duration       // when a region without Synced last sent an event
	hasNews  bool                // such an event came since lastNews was set

	listedIn []fleet.Region // the regions whose list has come since the last Announce, while it waits
	asked    []fleet.Region // the regions whose own word it needs: see AskRegions

	waits     bool // AppSynced is due
	isToCheck bool // it is in Session.toCheck
	announced bool // the client got AppSynced
	unlisted  bool // see IsUnlisted
}

// regionShare is one region's share of an app.
type regionShare struct {
	region   fleet.Region
	part     *coverage.Part // shared, must not be modified
	missing  uint32         // see Event.Held
	machines int32          // claims that the client has
	pending  bool           // the region's first answer is still on its way
	synced   bool
	braked   bool // the brake holds the region's withdrawal of the app
	waits    bool // see Event.Waits
}

func (j *watchedApp) find(region fleet.Region) (int, bool) {
	return slices.BinarySearchFunc(j.regions, region, func(sh *regionShare, r fleet.Region) int { return cmp.Compare(sh.region, r) })
}

// share returns the share of a region, or nil if the app is not subscribed there.
func (j *watchedApp) share(region fleet.Region) *regionShare {
	if i, ok := j.find(region); ok {
		return j.regions[i]
	}
	return nil
}

// sharedPart returns a pointer to p. The apps of a region mostly have the same coverage, and
// then share its memory.
func (s *Session) sharedPart(p coverage.Part) *coverage.Part {
	if last := s.lastParts[p.Region]; last == nil || *last != p {
		s.lastParts[p.Region] = new(p)
	}
	return s.lastParts[p.Region]
}

// NewSession returns a Session without apps.
func NewSession() *Session {
	return &Session{apps: map[fleet.App]*watchedApp{}, lastParts: map[fleet.Region]*coverage.Part{}, busy: map[fleet.Region]time.Duration{}, unproven: newUnproven(), listCurrent: true}
}

// Apps returns the watched apps, sorted.
func (s *Session) Apps() []fleet.App { return slices.Sorted(maps.Keys(s.apps)) }

// AppCount returns the number of watched apps.
func (s *Session) AppCount() int { return len(s.apps) }

// AddApp starts to watch an app. Call UpdateStatus for each region afterwards.
func (s *Session) AddApp(app fleet.App, now instant.Instant) {
	if s.apps[app] == nil {
		s.apps[app] = &watchedApp{name: app, added: now.Mono, lastNews: now.Mono}
		s.await(s.apps[app])
	}
}

// RemoveApp stops watching an app. It returns the regions in which to unsubscribe.
func (s *Session) RemoveApp(app fleet.App) []fleet.Region {
	j := s.apps[app]
	if j == nil {
		return nil
	}
	delete(s.apps, app)
	j.waits = false
	s.reannounce = slices.DeleteFunc(s.reannounce, func(a fleet.App) bool { return a == app })
	for _, region := range s.unproven.Regions() {
		s.unproven.remove(app, region)
	}
	regions := make([]fleet.Region, len(j.regions))
	for i, sh := range j.regions {
		regions[i] = sh.region
	}
	return regions
}

// Action tells the caller of UpdateStatus what to do.
type Action uint8

// The actions.
const (
	NoAction Action = iota
	Subscribe
	Unsubscribe
)

// UpdateStatus processes a region's current status for a watched app. The session
// subscribes in a region if the directory has the app there. It also subscribes if the
// directory can neither confirm nor rule out the app, provided that may returns true: so a
// directory that lags hides no machine. After the region withdrew the app, the session
// unsubscribes once the region's live watch has no machine left; if the watch is not live,
// the directory's proof is enough.
func (s *Session) UpdateStatus(app fleet.App, st directory.AppStatus, may func() bool) Action {
	j := s.apps[app]
	if j == nil {
		return NoAction
	}
	sh := j.share(st.Region)
	if sh != nil && sh.braked != st.Braked {
		sh.braked = st.Braked
		s.sendShareStatus(app, sh)
	}
	j.noteAnswer(sh)
	st = j.doubt(st)
	switch {
	case st.Class > 0:
		j.unlisted = false
		s.unproven.remove(app, st.Region)
		if sh == nil {
			s.subscribe(j, st.Region).braked = st.Braked
			return Subscribe
		}
	case !st.MayPrune():
		s.unproven.add(app, st.Region).asked = j.asks(st.Region)
		if sh == nil && st.Part.State == coverage.PrunedStale {
			if may() {
				s.subscribe(j, st.Region)
				return Subscribe
			}
			s.unproven.enqueue(app, st.Region)
		}
	case sh != nil && (sh.machines == 0 && sh.missing == 0 || sh.part.State != coverage.Live && !sh.waits):
		s.unproven.remove(app, st.Region)
		s.dropRegion(j, sh, st.Part)
		return Unsubscribe
	case s.unproven.remove(app, st.Region) && sh == nil:
		s.sendStatus(app, st.Part)
	}
	return NoAction
}

// reportedPart returns the region's coverage as the client is told it.
func (sh *regionShare) reportedPart() coverage.Part {
	return directory.AppStatus{Region: sh.region, Braked: sh.braked}.Cover(*sh.part)
}

func (s *Session) subscribe(j *watchedApp, region fleet.Region) *regionShare {
	sh := &regionShare{region: region, pending: true, part: s.sharedPart(coverage.Part{Region: region, State: coverage.Unreachable, Age: -1})}
	i, _ := j.find(region)
	j.regions = slices.Insert(j.regions, i, sh)
	return sh
}

// dropRegion removes an app's machines in a region that withdrew it.
func (s *Session) dropRegion(j *watchedApp, sh *regionShare, proof coverage.Part) {
	var keys []Key
	for c := range j.claims.all() {
		if c.share == sh {
			keys = append(keys, keyOf(c.machine))
		}
	}
	for _, k := range keys {
		s.gone(j, sh, k, true)
	}
	j.regions = slices.DeleteFunc(j.regions, func(o *regionShare) bool { return o == sh })
	s.sendStatus(j.name, proof)
	s.check(j)
}

// Handle processes events of a region.
func (s *Session) Handle(region fleet.Region, events []Event) {
	for _, e := range events {
		j := s.apps[e.App]
		if j == nil {
			continue // removed a moment ago
		}
		sh := j.share(region)
		if sh == nil {
			continue
		}
		j.hasNews = j.hasNews || sh.isAwaited()
		s.check(j)
		sent := len(s.out)
		switch e.Kind {
		case Reset:
			s.send(e.App, region, &routerv1.WatchResponse{Event: &routerv1.WatchResponse_Reset_{Reset_: &routerv1.RegionReset{}}})
		case Upsert:
			s.upsert(j, sh, e)
			s.addWorkerPosition(sent, region, e)
		case Gone:
			s.gone(j, sh, e.Key, e.Ended)
			s.addWorkerPosition(sent, region, e)
		case Synced:
			if j.waits && !sh.synced {
				j.listedIn = append(j.listedIn, region)
			}
			sh.synced = true
			s.send(e.App, region, &routerv1.WatchResponse{Event: &routerv1.WatchResponse_Synced{Synced: &routerv1.RegionSynced{}}})
		case Status:
			sh.part, sh.pending, sh.missing, sh.waits = s.sharedPart(e.Part), e.Pending, uint32(e.Held), e.Waits
			if !e.Pending || sh.synced { // otherwise its first answer is still on its way
				s.sendShareStatus(e.App, sh).WorkerPositions = e.Positions
			}
		case Held:
			s.hold(j, sh, e)
			s.addWorkerPosition(sent, region, e)
		}
	}
}

// addWorkerPosition completes the message about an event's machine, if there is one from the given index on.
// The others are about claims whose marks have changed with it.
func (s *Session) addWorkerPosition(index int, region fleet.Region, e Event) {
	for i := index; i < len(s.out); i++ {
		if m := &s.out[i]; m.Region == region && m.worker() == e.Key.Worker {
			m.AsOf = e.AsOf
		}
	}
}

// Unproven returns the apps and regions that the directory cannot rule out.
func (s *Session) Unproven() *Unproven { return s.unproven }

// SendRegionStatus sends a region's coverage for all apps that are not subscribed there.
func (s *Session) SendRegionStatus(p coverage.Part) { s.sendStatus("", p) }

func (s *Session) sendStatus(app fleet.App, p coverage.Part) {
	s.send(app, p.Region, &routerv1.WatchResponse{Event: &routerv1.WatchResponse_Status{Status: &routerv1.RegionStatus{Coverage: p.Proto()}}})
}

func (s *Session) sendShareStatus(app fleet.App, sh *regionShare) *routerv1.RegionStatus {
	s.sendStatus(app, sh.reportedPart())
	status := s.out[len(s.out)-1].Other.GetStatus()
	status.Held = sh.missing
	status.Waits = sh.waits
	return status
}

func (s *Session) send(app fleet.App, region fleet.Region, resp *routerv1.WatchResponse) {
	s.out = append(s.out, Message{App: app, Region: region, Other: resp})
}

// Send queues a message that is no news of a region, such as a question about a trial.
func (s *Session) Send(resp *routerv1.WatchResponse) {
	s.send(fleet.App(resp.GetApp()), fleet.Region(resp.GetRegion()), resp)
}

// UpdateListAge sets the time since a global node last confirmed the list of regions,
// negative for never. It tells the client if the list became current or outdated.
func (s *Session) UpdateListAge(age time.Duration) {
	if current := coverage.Complete(nil, age); current != s.listCurrent {
		s.listCurrent = current
		if current {
			for _, app := range s.reannounce {
				s.await(s.apps[app])
			}
			s.reannounce = nil
		}
		ms := age.Milliseconds()
		if age < 0 {
			ms = -1
		}
		s.send("", "", &routerv1.WatchResponse{Event: &routerv1.WatchResponse_List{List: &routerv1.ListStatus{
			Current: current, AgeMs: ms,
		}}})
	}
}
