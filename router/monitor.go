package router

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/host/network"
	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/history"
	"github.com/firebreak-dev/firebreak/router/overview"
)

const (
	roundEvery      = 2 * time.Second        // between two rounds while somebody uses the snapshots
	idleRoundEvery  = 15 * time.Second       // between two rounds otherwise, for alerts
	minRoundPause   = 500 * time.Millisecond // between two rounds, always
	refusedTimeout  = 500 * time.Millisecond // for a host to refuse a connection to a closed port
	maxRefusedDials = 20                     // suspected nodes of a region that are dialed in one round
	roundTimeout    = 3 * time.Second        // for all answers of a round
	fullRoundEvery  = 5                      // every so many rounds all region nodes are asked, in the others one gateway per region
	inUseFor        = 10 * time.Second       // after the last request for a snapshot
	maxListWait     = 2 * time.Minute        // after the start, for a region to list its nodes; then the known nodes are taken as complete
	rateWindow      = 10 * time.Second
)

// monitor keeps a current snapshot of the fleet: the status of every process. All users
// share it, so the number of users does not change how often a region is asked; without any
// user that is four times a minute. Safe for concurrent use.
type monitor struct {
	// Set by New, then constant.
	service     *service
	targets     []string // host:port of global nodes
	routers     []string // host:port of the other routers
	dial        func(addr string) (*grpc.ClientConn, error)
	dialRouters func(addr string) (*grpc.ClientConn, error)
	changes     *history.Log
	address     string        // host:port of this router's gRPC
	file        string        // file that keeps the known members over restarts; empty for none
	roundWanted chan struct{} // of size 1: a user waits for the next round
	members     chan []byte   // of size 1: the next content of the file; while it is full, later contents are skipped
	startedAt   time.Time

	mu       sync.Mutex // guards the fields below
	lastUse  time.Time
	snapshot *overview.Snapshot
	updated  chan struct{} // closed when the next snapshot is there

	// Owned by run.
	regions map[fleet.Region]*trackedRegion
	globals []overview.Global
	peers   []overview.Peer

	starvedAt time.Time // the end of the last round in which this process hardly ran
}

// newMonitor initializes l, whose constant fields are set.
func newMonitor(l *monitor) *monitor {
	l.roundWanted, l.updated, l.regions = make(chan struct{}, 1), make(chan struct{}), map[fleet.Region]*trackedRegion{}
	l.members, l.startedAt = make(chan []byte, 1), time.Now()
	kept := readMembers(l.file)
	for name, members := range kept.Regions {
		l.regions[fleet.Region(name)] = &trackedRegion{RegionReport: overview.RegionReport{Members: members, MembersComplete: true}}
	}
	for _, addr := range l.targets {
		l.globals = append(l.globals, overview.Global{Address: addr, Last: kept.Others[addr]})
	}
	for _, addr := range l.routers {
		l.peers = append(l.peers, overview.Peer{Address: addr, Last: kept.Others[addr]})
	}
	return l
}

// Snapshot returns the first snapshot with a number above after, and waits for it if
// necessary. The snapshot is at most a few seconds old.
func (l *monitor) Snapshot(ctx context.Context, after uint64) (*overview.Snapshot, error) {
	return l.snapshotAfter(ctx, after, false)
}

// snapshotAfter does the work of Snapshot. If every is set, it waits for a snapshot for
// which every node was asked, not one gateway per region.
func (l *monitor) snapshotAfter(ctx context.Context, after uint64, every bool) (*overview.Snapshot, error) {
	for waited := false; ; waited = true {
		l.mu.Lock()
		idle := time.Since(l.lastUse) >= inUseFor
		l.lastUse = time.Now()
		p, moved := l.snapshot, l.updated
		l.mu.Unlock()
		old := p == nil || time.Since(p.At) >= roundEvery || every && !p.AllNodes
		if p != nil && p.Number > after && (waited || !old) && (p.AllNodes || !every) {
			return p, nil
		}
		if idle || old && !waited {
			select {
			case l.roundWanted <- struct{}{}:
			default:
			}
		}
		select {
		case <-moved:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// last returns the newest snapshot, or nil before the first one.
func (l *monitor) last() *overview.Snapshot {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.snapshot
}

// run makes one snapshot after the other until ctx ends.
func (l *monitor) run(ctx context.Context) error {
	hurried := true
	for n := 0; ; n++ {
		begun := time.Now()
		watched := l.inUse()
		if hurried || !watched {
			n = 0 // a new user gets a full round
		}
		l.round(ctx, n%fullRoundEvery == 0)
		pause := idleRoundEvery
		if watched {
			pause = roundEvery
		}
		var ok bool
		if hurried, ok = l.waitForRound(ctx, begun, pause); !ok {
			return nil
		}
	}
}

// waitForRound waits until the next round is due or a user wants it. ok is false if ctx has
// ended.
func (l *monitor) waitForRound(ctx context.Context, begun time.Time, pause time.Duration) (hurried, ok bool) {
	next := time.NewTimer(time.Until(begun.Add(pause)))
	defer next.Stop()
	select {
	case <-l.roundWanted:
		next.Reset(time.Until(begun.Add(minRoundPause)))
		hurried = true
	case <-next.C:
		return false, true
	case <-ctx.Done():
		return false, false
	}
	select {
	case <-next.C:
		return hurried, true
	case <-ctx.Done():
		return false, false
	}
}

func (l *monitor) inUse() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return time.Since(l.lastUse) < inUseFor
}

// round makes the next snapshot. If whole is set, it asks every region node.
func (l *monitor) round(ctx context.Context, whole bool) {
	begun, starved := time.Now(), measureStalls(ctx)
	defer starved()
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	self, err := l.service.Status(ctx, &routerv1.StatusRequest{})
	if err != nil {
		return // cannot happen: Status needs no other process
	}
	answers := make([]answer, len(self.GetRegions()))
	var all sync.WaitGroup
	for i, info := range self.GetRegions() {
		all.Go(func() {
			name := fleet.Region(info.GetRegion())
			answers[i] = l.service.regions.client(name).askStatus(ctx, &regionv1.StatusRequest{Nodes: whole}, nil)
			if s, ok := answers[i].message.(*regionv1.StatusResponse); ok && l.regions[name] != nil {
				ctx, cancel := context.WithTimeout(ctx, refusedTimeout)
				markRefused(ctx, l.service.cfg.Network, s.GetMembers(), l.regions[name].Members)
				cancel()
			}
		})
	}
	l.askOthers(ctx, &all)
	all.Wait()
	if ctx.Err() != nil && context.Cause(ctx) == context.Canceled {
		return // the router is stopping
	}
	said := map[fleet.Region]overview.RegionReport{}
	var only map[fleet.Region]int
	for i, info := range self.GetRegions() {
		name := fleet.Region(info.GetRegion())
		if l.regions[name] == nil {
			l.regions[name] = &trackedRegion{}
		}
		h := l.regions[name]
		h.update(answers[i], whole, time.Now())
		record, _ := l.service.directory.record(name)
		h.addGateways(record.Gateways)
		if !h.Part.State.Covered() && (whole || h.OnlyApps == 0) {
			if only == nil {
				only = l.service.directory.exclusiveApps()
			}
			h.OnlyApps = only[name]
		}
		said[name] = l.regionReport(h, time.Now())
	}
	l.nameGlobals()
	others := slices.DeleteFunc(slices.Clone(l.peers), func(r overview.Peer) bool { return r.Address == l.address || r.Last.Name == self.GetNode() })
	f := overview.Summarize(self, said, l.globals, time.Now(), others...)
	f.Nodes[len(f.Nodes)-1].GRPC = l.address // this router
	if starved() {
		l.starvedAt = time.Now()
	}
	if time.Since(l.starvedAt) < doubtFor {
		f.DoubtSilence()
	}
	if whole {
		select {
		case l.members <- l.encodeMembers(self):
		default:
		}
	}
	l.publish(f, begun, whole)
}

// regionReport returns what is known of a region. maxListWait after the router's start, the
// known members count as complete: otherwise a region that is down would block the list of
// Prometheus targets forever.
func (l *monitor) regionReport(h *trackedRegion, now time.Time) overview.RegionReport {
	s := h.RegionReport
	s.MembersComplete = s.MembersComplete || now.Sub(l.startedAt) > maxListWait
	return s
}

// markRefused marks members as dead if their neighbours suspect them and their host refuses
// a connection to their port: their process has ended. The neighbours themselves need some
// seconds longer to be sure.
func markRefused(ctx context.Context, n network.Network, members []*regionv1.Member, known map[string]overview.Member) {
	var all sync.WaitGroup
	tried := 0
	for _, m := range members {
		if address := known[m.GetNode()].GRPC; m.GetState() == "suspected" && address != "" && tried < maxRefusedDials {
			tried++
			all.Go(func() {
				conn, err := n.Dial(ctx, address)
				if err == nil {
					_ = conn.Close()
				} else if errors.Is(err, syscall.ECONNREFUSED) {
					m.State = "dead"
				}
			})
		}
	}
	all.Wait()
}

// publish makes f the current snapshot and wakes all users that wait for it.
func (l *monitor) publish(f *overview.Fleet, begun time.Time, every bool) {
	l.mu.Lock()
	before := l.snapshot
	number := uint64(1)
	if before != nil {
		number = before.Number + 1
	}
	l.snapshot = overview.NewSnapshot(f, number, begun)
	l.snapshot.AllNodes = every
	close(l.updated)
	l.updated = make(chan struct{})
	l.mu.Unlock()
	l.changes.Observe(f)
}

// askOthers asks every global node and router in the configuration for its status.
func (l *monitor) askOthers(ctx context.Context, all *sync.WaitGroup) {
	for i := range l.globals {
		all.Go(func() {
			g := &l.globals[i]
			g.Status, g.Err = ask(ctx, l.dial, g.Address, func(conn *grpc.ClientConn) (*globalv1.StatusResponse, error) {
				return globalv1.NewDirectoryServiceClient(conn).Status(ctx, &globalv1.StatusRequest{})
			})
			if s := g.Status; s != nil {
				g.AnsweredAt, g.Last = time.Now(), overview.Member{Name: s.GetNode(), CertificateEnds: s.GetCertificateEndsUnixMs()}
			}
		})
	}
	for i := range l.peers {
		all.Go(func() {
			r := &l.peers[i]
			r.Status, r.Err = ask(ctx, l.dialRouters, r.Address, func(conn *grpc.ClientConn) (*routerv1.StatusResponse, error) {
				return routerv1.NewRouterServiceClient(conn).Status(ctx, &routerv1.StatusRequest{})
			})
			if s := r.Status; s != nil {
				r.AnsweredAt, r.Last = time.Now(), overview.Member{Name: s.GetNode(), CertificateEnds: s.GetCertificateEndsUnixMs()}
			}
		})
	}
}

// ask calls one process once. It returns an error text for operators, without gRPC's
// wrapping.
func ask[S any](ctx context.Context, dial func(string) (*grpc.ClientConn, error), addr string, call func(*grpc.ClientConn) (*S, error)) (*S, error) {
	conn, err := dial(addr)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	s, err := call(conn)
	if err == nil {
		return s, nil
	}
	if ctx.Err() != nil {
		return nil, errors.New("no answer in time")
	}
	text := status.Convert(err).Message()
	if i := strings.LastIndex(text, "desc = "); i >= 0 { // the connection's error is nested in that of the call
		text = strings.Trim(text[i+len("desc = "):], `"`)
	}
	return nil, errors.New(strings.TrimPrefix(text, "transport: Error while dialing: "))
}

// nameGlobals names the global nodes that never answered, as the others know them.
func (l *monitor) nameGlobals() {
	names := map[string]string{}
	var unseen []string
	for _, g := range l.globals {
		for _, m := range g.Status.GetMembers() {
			names[m.GetGrpc()] = m.GetNode()
			if !slices.Contains(unseen, m.GetNode()) {
				unseen = append(unseen, m.GetNode())
			}
		}
	}
	var nameless []*overview.Global
	for i := range l.globals {
		g := &l.globals[i]
		if g.Last.Name == "" && names[g.Address] != "" {
			g.Last.Name = names[g.Address]
		}
		unseen = slices.DeleteFunc(unseen, func(name string) bool { return name == g.Last.Name })
		if g.Last.Name == "" {
			nameless = append(nameless, g)
		}
	}
	if len(nameless) == 1 && len(unseen) == 1 { // only one name is left for it
		nameless[0].Last.Name = unseen[0]
	}
}

// watchCoverage records when a region becomes covered or stops being covered, until ctx
// ends. It uses the directory only.
func (l *monitor) watchCoverage(ctx context.Context) error {
	covered := map[fleet.Region]bool{}
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		for _, name := range l.service.directory.names() {
			st, ok := l.service.directory.appStatus(name, "")
			if !ok {
				continue
			}
			was, known := covered[name]
			is := st.Part.State.Covered()
			if !known && !is {
				continue // not covered since the router's start: no change to record
			}
			if covered[name] = is; known && was != is {
				text := "is covered again"
				if !is {
					text = "is not covered: " + coverageText(st.Part)
				}
				l.changes.Add(history.Change{What: "region", Region: string(name), Text: text, Good: is})
			}
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil
		}
	}
}

func coverageText(p coverage.Part) string {
	if p.Detail != "" {
		return p.Detail
	}
	return "no gateway confirms what it reports"
}
