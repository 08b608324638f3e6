package homewatch

import (
	"errors"
	"maps"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/catalog/core"
	"github.com/firebreak-dev/firebreak/router/follow"
)

// Ids of the first interests. Those of apps follow.
const (
	workersID  = 1 // for the addresses of the gateways
	appNamesID = 2 // for the names of all apps
)

// watch turns the messages of one stream after the other into events and requests. It does no I/O.
// Not safe for concurrent use.
type watch struct {
	all    bool
	wanted map[string]bool
	apps   map[string]*interest
	events []core.NodeEvent
	streamState
}

// streamState begins anew with each stream.
type streamState struct {
	requests follow.Requests
	lastID   uint64
	byID     map[uint64]*interest
	unlisted map[uint64]bool // interests whose snapshot is not complete

	running  map[string]bool   // the apps that have machines
	gateways map[string]string // worker → address

	ready, synced, gatewaysChanged bool
}

// interest is the watch of one app.
type interest struct {
	id       uint64
	app      string
	snapshot []core.NodeRow // so far
	ended    []core.NodeRow // the ends in that snapshot
}

func newWatch(all bool) *watch { return &watch{all: all, apps: map[string]*interest{}} }

func isReady(s *regionv1.WatchStatus) bool {
	return s.GetCoverage().GetState() == clusterv1.CoverageState_COVERAGE_STATE_LIVE
}

// statusEvent returns an event with what a status says.
func statusEvent(kind core.NodeEventKind, s *regionv1.WatchStatus) core.NodeEvent {
	return core.NodeEvent{Kind: kind, Ready: isReady(s), Positions: follow.PositionsOf(s.GetWorkerPositions()), Withholds: s.GetCoverage().GetWithheld() > 0}
}

// begin starts a stream. It also asks for the apps of the last one, to learn what became of them.
func (w *watch) begin(first *regionv1.WatchStatus, wanted []string) {
	ready := isReady(first)
	w.streamState = streamState{
		ready: ready, lastID: appNamesID, byID: map[uint64]*interest{}, unlisted: map[uint64]bool{},
		running: map[string]bool{}, gateways: map[string]string{},
	}
	w.events = append(w.events, statusEvent(core.NodeConnected, first))
	w.request(&regionv1.WatchInterest{Id: workersID, What: &regionv1.WatchInterest_Table{Table: "fleet_workers"}})
	if w.all {
		w.request(&regionv1.WatchInterest{Id: appNamesID, What: &regionv1.WatchInterest_AppNames{AppNames: true}})
	}
	for _, app := range slices.Sorted(maps.Keys(w.apps)) {
		w.add(app)
	}
	w.setWanted(wanted)
}

func (w *watch) request(add *regionv1.WatchInterest) {
	w.unlisted[add.GetId()] = true
	w.requests.Add(add)
}

func (w *watch) add(app string) {
	w.lastID++
	w.apps[app] = &interest{id: w.lastID, app: app}
	w.byID[w.lastID] = w.apps[app]
	w.request(&regionv1.WatchInterest{Id: w.lastID, What: &regionv1.WatchInterest_App{App: app}})
}

func (w *watch) setWanted(apps []string) {
	w.wanted = make(map[string]bool, len(apps))
	for _, app := range apps {
		w.wanted[app] = true
		w.updateInterest(app)
	}
	w.updateInterests()
}

func (w *watch) updateInterests() {
	for app := range w.apps {
		w.updateInterest(app)
	}
}

// updateInterest adds or removes the interest in an app.
func (w *watch) updateInterest(app string) {
	it := w.apps[app]
	needed := w.wanted[app] || w.running[app]
	switch {
	case it == nil && needed:
		w.add(app)
	case it != nil && !needed && (!w.all || w.ready && !w.unlisted[appNamesID]):
		delete(w.apps, app)
		delete(w.byID, it.id)
		delete(w.unlisted, it.id)
		w.requests.Remove(it.id)
		w.events = append(w.events, core.NodeEvent{Kind: core.NodeUnwatch, App: app, All: w.all})
	}
}

// step processes a message. After an error the caller begins a new stream.
func (w *watch) step(msg *regionv1.WatchResponse) error {
	id := msg.GetInterest()
	switch {
	case msg.GetStatus() != nil:
		if isReady(msg.GetStatus()) && !w.ready {
			return errors.New("the node has caught up, so its lists are read again")
		}
		if !isReady(msg.GetStatus()) && w.ready {
			w.ready = false
			w.events = append(w.events, core.NodeEvent{Kind: core.NodeStale})
		}
		if e := statusEvent(core.NodePositions, msg.GetStatus()); e.Positions != nil && w.synced {
			w.events = append(w.events, e)
		}
	case msg.GetResync() != nil:
		return errors.New(msg.GetResync().GetReason())
	case id == workersID:
		w.stepWorkers(msg)
	case id == appNamesID:
		w.stepAppNames(msg)
	case w.byID[id] != nil:
		w.stepApp(w.byID[id], msg)
	}
	if !w.synced && len(w.unlisted) == 0 {
		w.synced = true
		w.events = append(w.events, core.NodeEvent{Kind: core.NodeSynced, All: w.all})
	}
	return nil
}

func (w *watch) stepApp(it *interest, msg *regionv1.WatchResponse) {
	m := msg.GetMachine()
	gone := msg.GetGone()
	row := core.NodeRow{Machine: m, Gone: gone, Position: claim.PositionOf(msg.GetWorkerPosition())}
	switch listing := w.unlisted[it.id]; {
	case m != nil && !follow.KeyOf(m).IsValid():
	case m != nil && listing:
		it.snapshot = append(it.snapshot, row)
	case gone != nil && listing:
		it.snapshot = slices.DeleteFunc(it.snapshot, func(r core.NodeRow) bool { return follow.KeyOf(r.Machine) == follow.KeyOf(gone) })
		if gone.GetEnded() {
			it.ended = append(it.ended, row)
		}
	case m != nil || gone != nil:
		w.events = append(w.events, core.NodeEvent{Kind: core.NodeChange, App: it.app, Rows: []core.NodeRow{row}})
	case msg.GetSynced() != nil && listing:
		delete(w.unlisted, it.id)
		w.events = append(w.events, core.NodeEvent{Kind: core.NodeList, App: it.app, Rows: it.snapshot})
		w.reportEnds(it)
		it.snapshot, it.ended = nil, nil
	}
}

// reportEnds passes on the ends in a snapshot as changes. That a machine is missing from the list of a
// node that is not ready proves nothing, but its end does.
func (w *watch) reportEnds(it *interest) {
	if len(it.ended) == 0 {
		return
	}
	listed := map[follow.Key]bool{}
	for _, r := range it.snapshot {
		listed[follow.KeyOf(r.Machine)] = true
	}
	ends := slices.DeleteFunc(it.ended, func(r core.NodeRow) bool { return listed[follow.KeyOf(r.Gone)] })
	w.events = append(w.events, core.NodeEvent{Kind: core.NodeChange, App: it.app, Rows: ends})
}

func (w *watch) stepAppNames(msg *regionv1.WatchResponse) {
	if msg.GetSynced() != nil {
		delete(w.unlisted, appNamesID)
		w.updateInterests()
	}
	names := msg.GetAppNames()
	for _, app := range names.GetAdded() {
		if fleet.App(app).Check() == nil {
			w.running[app] = true
			w.updateInterest(app)
		}
	}
	for _, app := range names.GetRemoved() {
		delete(w.running, app)
		w.updateInterest(app)
	}
}

func (w *watch) stepWorkers(msg *regionv1.WatchResponse) {
	worker := column(msg, "worker")
	address := column(msg, "gateway")
	w.gatewaysChanged = w.gatewaysChanged || w.gateways[worker] != address
	switch {
	case msg.GetSynced() != nil:
		delete(w.unlisted, workersID)
	case address == "" || fleet.IsShortLived(worker): // most such rows are of dead hosts: see learnMembers
		delete(w.gateways, worker)
	default:
		w.gateways[worker] = address
	}
}

// column returns a text of the written or deleted row in a message, or "".
func column(msg *regionv1.WatchResponse, name string) string {
	row := msg.GetRow()
	if row == nil {
		row = msg.GetDeleted()
	}
	values := row.GetRow().GetValues()
	if i := slices.Index(row.GetColumns(), name); i >= 0 && i < len(values) {
		return string(values[i].GetText())
	}
	return ""
}

func (w *watch) takeEvents() []core.NodeEvent {
	events := w.events
	w.events = nil
	return events
}

// takeGateways returns the addresses of all gateways, if a ready node has changed them.
func (w *watch) takeGateways() []string {
	if !w.gatewaysChanged || !w.ready || w.unlisted[workersID] {
		return nil
	}
	w.gatewaysChanged = false
	return slices.Collect(maps.Values(w.gateways))
}
