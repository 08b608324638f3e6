package watch

import (
	"maps"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/directory"
)

// A client gets AppSynced for a new app once all its regions have sent their machines.
// Regions that send nothing for quietTimeout are not waited for, and none is after
// maxAnnounceWait.
const (
	quietTimeout    = 2 * time.Second
	maxAnnounceWait = time.Minute
)

// Session is the watch of one client. Not safe for concurrent use.
type Session struct {
	apps        map[fleet.App]*watchedApp
	waiting     []fleet.App // apps without AppSynced so far
	unproven    *Unproven
	listCurrent bool        // whether the list of regions is current, as the client was told
	reannounce  []fleet.App // apps that get AppSynced again once the list is current
	all         allApps
	out         []*routerv1.WatchResponse
}

// watchedApp is one app in all its regions.
type watchedApp struct {
	regions  map[fleet.Region]*regionShare // the subscribed regions
	claims   map[fleet.MachineID][]*clientClaim
	added    instant.Instant
	lastNews instant.Instant // when a region without Synced last sent an event
	hasNews  bool            // such an event came since lastNews was set

	announced bool // the client got AppSynced
}

// regionShare is one region's share of an app.
type regionShare struct {
	part     coverage.Part
	pending  bool // the region's first answer is still on its way
	synced   bool
	braked   bool   // the brake holds the region's withdrawal of the app
	missing  int    // see Event.Held
	waits    bool   // see Event.Waits
	machines int    // claims that the client has
	position []byte // from which the client could resume in this region; nil if it cannot
	adjusted int    // claims whose marks the client got differ from those that the region sent
}

// clientClaim is one claim as the client has it.
type clientClaim struct {
	region             fleet.Region
	worker             fleet.Worker
	machine            *regionv1.Machine // as region sent it
	current, contested bool              // as the client was told
	adjusted           bool              // these differ from the marks that the region sent
}

// NewSession returns a Session without apps.
func NewSession() *Session {
	return &Session{apps: map[fleet.App]*watchedApp{}, unproven: newUnproven(), listCurrent: true}
}

// Apps returns the watched apps, sorted.
func (s *Session) Apps() []fleet.App { return slices.Sorted(maps.Keys(s.apps)) }

// AppCount returns the number of watched apps.
func (s *Session) AppCount() int { return len(s.apps) }

// AddApp starts to watch an app. Call UpdateStatus for each region afterwards.
func (s *Session) AddApp(app fleet.App, now instant.Instant) {
	if s.apps[app] == nil {
		s.apps[app] = &watchedApp{
			regions: map[fleet.Region]*regionShare{}, claims: map[fleet.MachineID][]*clientClaim{}, added: now, lastNews: now,
		}
		s.waiting = append(s.waiting, app)
	}
}

// RemoveApp stops watching an app. It returns the regions in which to unsubscribe.
func (s *Session) RemoveApp(app fleet.App) []fleet.Region {
	j := s.apps[app]
	if j == nil {
		return nil
	}
	delete(s.apps, app)
	s.waiting = slices.DeleteFunc(s.waiting, func(a fleet.App) bool { return a == app })
	s.reannounce = slices.DeleteFunc(s.reannounce, func(a fleet.App) bool { return a == app })
	for _, region := range s.unproven.Regions() {
		s.unproven.remove(app, region)
	}
	return slices.Sorted(maps.Keys(j.regions))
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
	sh := j.regions[st.Region]
	if sh != nil && sh.braked != st.Braked {
		sh.braked = st.Braked
		s.sendShareStatus(app, st.Region, sh)
	}
	switch {
	case st.Class > 0:
		s.unproven.remove(app, st.Region)
		if sh == nil {
			change := s.subscribe(j, st.Region)
			j.regions[st.Region].braked = st.Braked
			return change
		}
	case !st.MayPrune():
		s.unproven.add(app, st.Region)
		if sh == nil && st.Part.State == coverage.PrunedStale {
			if may() {
				return s.subscribe(j, st.Region)
			}
			s.unproven.enqueue(app, st.Region)
		}
	case sh != nil && (sh.machines == 0 || sh.part.State != coverage.Live):
		s.unproven.remove(app, st.Region)
		s.dropRegion(j, app, st)
		return Unsubscribe
	case s.unproven.remove(app, st.Region) && sh == nil:
		s.sendStatus(app, st.Part)
	}
	return NoAction
}

// reportedPart returns the region's coverage as the client is told it.
func (sh *regionShare) reportedPart(region fleet.Region) coverage.Part {
	return directory.AppStatus{Region: region, Braked: sh.braked}.Cover(sh.part)
}

func (s *Session) subscribe(j *watchedApp, region fleet.Region) Action {
	j.regions[region] = &regionShare{pending: true, part: coverage.Part{Region: region, State: coverage.Unreachable, Age: -1}}
	return Subscribe
}

// dropRegion removes an app's machines in a region that withdrew it.
func (s *Session) dropRegion(j *watchedApp, app fleet.App, st directory.AppStatus) {
	for _, id := range slices.Sorted(maps.Keys(j.claims)) {
		for _, r := range slices.Clone(j.claims[id]) {
			if r.region == st.Region {
				s.gone(j, app, st.Region, Key{r.worker, id}, true)
			}
		}
	}
	delete(j.regions, st.Region)
	s.sendStatus(app, st.Part)
}

// Handle processes events of a region.
func (s *Session) Handle(region fleet.Region, events []Event) {
	for _, e := range events {
		j := s.apps[e.App]
		if j == nil || j.regions[region] == nil {
			continue // removed a moment ago
		}
		j.hasNews = j.hasNews || j.regions[region].pending && !j.regions[region].synced
		switch e.Kind {
		case Reset:
			s.send(e.App, region, &routerv1.WatchResponse{Event: &routerv1.WatchResponse_Reset_{Reset_: &routerv1.RegionReset{}}})
		case Upsert, Unchanged:
			s.upsert(j, e, region)
		case Bookmark:
			s.setPosition(e.App, region, j.regions[region], e.Position)
		case Gone:
			s.gone(j, e.App, region, e.Key, e.Ended)
		case Synced:
			j.regions[region].synced = true
			s.send(e.App, region, &routerv1.WatchResponse{Event: &routerv1.WatchResponse_Synced{Synced: &routerv1.RegionSynced{}}})
		case Status:
			sh := j.regions[region]
			sh.part, sh.pending, sh.missing, sh.waits = e.Part, e.Pending, e.Held, e.Waits
			if !e.Pending || sh.synced { // otherwise its first answer is still on its way
				s.sendShareStatus(e.App, region, sh)
			}
		case Kept:
			s.send(e.App, region, &routerv1.WatchResponse{Event: &routerv1.WatchResponse_Held{
				Held: &routerv1.MachineHeld{Worker: string(e.Key.Worker), Id: string(e.Key.ID)},
			}})
		}
	}
}

// HandleTrial is Handle for the events of Region.Try.
func (s *Session) HandleTrial(region fleet.Region, events []Event) {
	before := len(s.out)
	s.Handle(region, events)
	for _, resp := range s.out[before:] {
		resp.OnTrial = true
	}
}

// EndBatch asks the client whether its proxy works with everything that it was sent.
func (s *Session) EndBatch(batch uint64) {
	s.send("", "", &routerv1.WatchResponse{Event: &routerv1.WatchResponse_BatchEnd{BatchEnd: &routerv1.BatchEnd{Batch: batch}}})
}

// setPosition stores the position from which the client could resume, and sends it. It does
// not send it while the client has marks that follow from another region's claims: a
// gateway could not tell which of them changed.
func (s *Session) setPosition(app fleet.App, region fleet.Region, sh *regionShare, at []byte) {
	sh.position = at
	if sh.adjusted == 0 && at != nil {
		s.sendPosition(app, region, at)
	}
}

// countAdjusted updates the number of claims whose marks differ from those that their
// region sent. When it becomes zero, the client can resume again and gets the position.
func (s *Session) countAdjusted(app fleet.App, region fleet.Region, sh *regionShare, before, after bool) {
	n := sh.adjusted
	if before {
		sh.adjusted--
	}
	if after {
		sh.adjusted++
	}
	if n > 0 && sh.adjusted == 0 && sh.position != nil {
		s.sendPosition(app, region, sh.position)
	}
}

// sendPosition adds a position to the last message if that is of the same app and region.
// Otherwise it sends a message of its own.
func (s *Session) sendPosition(app fleet.App, region fleet.Region, at []byte) {
	if n := len(s.out); n > 0 {
		if last := s.out[n-1]; last.GetApp() == string(app) && last.GetRegion() == string(region) {
			last.Position = at
			return
		}
	}
	s.send(app, region, &routerv1.WatchResponse{Position: at, Event: &routerv1.WatchResponse_Bookmark{Bookmark: &routerv1.Bookmark{}}})
}

// Announce sends AppSynced, with the coverage of all known regions, for new apps whose
// regions have all answered or have had their time. status returns the status of regions in
// which the app is not subscribed. It returns the announced apps.
func (s *Session) Announce(known []fleet.Region, listAge time.Duration, status func(fleet.Region, fleet.App) directory.AppStatus, now instant.Instant) (announced []fleet.App) {
	if len(known) == 0 {
		return nil // without the list of regions nothing can be said
	}
	waiting := s.waiting
	s.waiting = nil
	for _, app := range waiting {
		j := s.apps[app]
		if j.hasNews {
			j.lastNews, j.hasNews = now, false
		}
		if !j.ready() && now.Since(j.lastNews) < quietTimeout && now.Since(j.added) < maxAnnounceWait {
			s.waiting = append(s.waiting, app)
			continue
		}
		parts := make([]coverage.Part, 0, len(known))
		for _, region := range known {
			if sh := j.regions[region]; sh != nil {
				parts = append(parts, sh.reportedPart(region))
				continue
			}
			st := status(region, app)
			if !st.MayPrune() {
				s.unproven.add(app, region).told = true
			}
			parts = append(parts, st.Part)
		}
		s.send(app, "", &routerv1.WatchResponse{Event: &routerv1.WatchResponse_AppSynced{AppSynced: &routerv1.AppSynced{
			Complete: coverage.Complete(parts, listAge), Coverage: coverage.Protos(parts),
		}}})
		j.announced = true
		announced = append(announced, app)
	}
	if !coverage.Complete(nil, listAge) {
		s.reannounce = append(s.reannounce, announced...)
	}
	return announced
}

func (j *watchedApp) ready() bool {
	for _, region := range slices.Collect(maps.Keys(j.regions)) {
		if sh := j.regions[region]; !sh.synced && sh.pending {
			return false
		}
	}
	return true
}

// Unproven returns the apps and regions that the directory cannot rule out.
func (s *Session) Unproven() *Unproven { return s.unproven }

// SendRegionStatus sends a region's coverage for all apps that are not subscribed there.
func (s *Session) SendRegionStatus(p coverage.Part) { s.sendStatus("", p) }

func (s *Session) sendStatus(app fleet.App, p coverage.Part) {
	s.send(app, p.Region, &routerv1.WatchResponse{Event: &routerv1.WatchResponse_Status{Status: &routerv1.RegionStatus{Coverage: p.Proto()}}})
}

func (s *Session) sendShareStatus(app fleet.App, region fleet.Region, sh *regionShare) {
	s.sendStatus(app, sh.reportedPart(region))
	status := s.out[len(s.out)-1].GetStatus()
	status.Held, status.Waits = uint32(sh.missing), sh.waits
}

func (s *Session) send(app fleet.App, region fleet.Region, resp *routerv1.WatchResponse) {
	resp.App, resp.Region = string(app), string(region)
	s.out = append(s.out, resp)
}

// UpdateListAge sets the time since a global node last confirmed the list of regions,
// negative for never. It tells the client if the list became current or outdated.
func (s *Session) UpdateListAge(age time.Duration) {
	if current := coverage.Complete(nil, age); current != s.listCurrent {
		s.listCurrent = current
		if current {
			s.waiting = append(s.waiting, s.reannounce...)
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

// TakeResponses returns the messages to send to the client, and clears them.
func (s *Session) TakeResponses() []*routerv1.WatchResponse {
	out := s.out
	s.out = nil
	return out
}
