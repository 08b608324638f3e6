package recovery

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh/gossip"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
)

// Config configures a Guard. All fields except Storage are required.
type Config struct {
	Fleet, Cluster string
	Region         fleet.Region
	Node           record.Node
	Generation     gossip.Generation // in which the node runs
	DB             *sqlite.DB        // it has not begun to write
	Data           string            // the data directory
	Marker         *Marker
	Storage        string // address of the node's checkpoints; empty if it writes none

	// Open calls none of these.
	Peers      func(context.Context) []record.Received // asks the live peers what they have
	Machines   func() int                              // counts the node's own machines, cheaply
	OnHeld     func()                                  // any node may soon get rows from a checkpoint
	OnRestored func()                                  // a checkpoint is about to bring the node's own rows back
	OnMerge    func(record.Received)                   // a checkpoint with these writes is about to be merged
	BeginAlone func()                                  // lets a node with an empty disk write without a peer

	Logger *slog.Logger
}

// evidence is what the node is known to have had.
type evidence struct {
	own    record.Position // of its owned rows; zero if they do not matter
	shared record.Vector   // empty if there were no users' tables
}

// anyPosition is at or before every position of a node.
var anyPosition = record.Position{Incarnation: record.Incarnation{Boot: 1}}

// Guard holds back a node's writes and checkpoints while data is missing. Safe for concurrent use.
type Guard struct {
	// Set by Open, then constant.
	cfg           Config
	opened        record.Position // of the node's rows when the database was opened
	waited        bool            // Open has not closed mayWrite
	marked        evidence        // from the marker
	mayWrite      chan struct{}   // closed by Open or by Run
	mayCheckpoint chan struct{}   // closed by Run
	unreadable    chan error      // why the checkpoints cannot be read; dropped unless Allow waits
	scratch       chan struct{}   // full while a checkpoint is on the disk

	mu          sync.Mutex // guards the fields below
	want        evidence
	examined    bool            // want includes the newest checkpoint
	missing     bool            // no running node has want
	restored    record.Position // the latest copy of the node's own rows that was merged
	held        bool            // see RECOVER_STEP_HOLD
	before      record.Vector   // of the database when it was held
	damage      string          // that the last restore found; empty if there was none, or an operator has accepted it
	startedOver bool
}

const (
	listWithin    = 3 * time.Second  // how long an empty node's start waits for the storage
	examineWithin = 30 * time.Second // how long its writes wait until its checkpoint is read
	failureAfter  = 10 * time.Second // how long the storage may fail before an alarm
)

// Open looks for evidence of an earlier database.
func Open(ctx context.Context, cfg Config) *Guard {
	g := &Guard{
		cfg: cfg, opened: cfg.DB.At(cfg.Node), examined: cfg.Storage == "",
		mayWrite: make(chan struct{}), mayCheckpoint: make(chan struct{}),
		unreadable: make(chan error), scratch: make(chan struct{}, 1),
	}
	if cfg.Marker.hadData(cfg.Generation) {
		g.marked.own = anyPosition
	}
	mayWait := g.opened == record.Position{} && !fleet.IsShortLived(fleet.Worker(cfg.Node))
	g.waited = mayWait && (g.marked.own == anyPosition || g.hasCheckpoints(ctx))
	if g.waited {
		g.want.own = anyPosition
	} else {
		close(g.mayWrite)
	}
	return g
}

// MayWrite returns a channel that is closed once the node may take its rows from its peers, and write.
func (g *Guard) MayWrite() <-chan struct{} { return g.mayWrite }

// Waits reports whether MayWrite is still open.
func (g *Guard) Waits() bool {
	select {
	case <-g.mayWrite:
		return false
	default:
		return true
	}
}

// StartedEmpty reports whether the database had no rows of this node when it was opened.
func (g *Guard) StartedEmpty() bool { return g.opened == record.Position{} }

// Recovers reports whether the node has had to wait, and its own rows are not in its database yet.
func (g *Guard) Recovers() bool { return g.waited && g.cfg.DB.At(g.cfg.Node) == record.Position{} }

// AllowCheckpoints implements checkpoint.Config.Allow.
func (g *Guard) AllowCheckpoints(ctx context.Context) error {
	select {
	case <-g.mayCheckpoint:
		return g.cfg.DB.Begun(ctx)
	case err := <-g.unreadable:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Run waits for missing data, and then keeps the marker current.
func (g *Guard) Run(ctx context.Context) error {
	all, ctx := errgroup.WithContext(ctx)
	all.Go(func() error { return g.examine(ctx) })
	all.Go(func() error { return g.keepMarker(ctx) })
	all.Go(func() error {
		began := time.Now()
		pause := backoff.New(backoff.Config{Base: 20 * time.Millisecond, Max: time.Second}, g.cfg.DB.Incarnation().Bits)
		for !g.check(ctx, time.Since(began) >= examineWithin) {
			if err := backoff.Wait(ctx, pause.Next()); err != nil {
				return err
			}
		}
		close(g.mayCheckpoint)
		return nil
	})
	return all.Wait()
}

// check compares the evidence with what the running nodes have, and reports whether the database is
// whole. If late is set, writes no longer wait until the checkpoint is read.
func (g *Guard) check(ctx context.Context, late bool) (whole bool) {
	g.mu.Lock()
	want := g.want
	examined := g.examined
	restored := g.restored
	startedOver := g.startedOver
	g.mu.Unlock()
	waits := g.Waits()
	if !startedOver && !examined && !late {
		return false
	}
	hasOwn := func(h record.Received) bool { return !h.At(g.cfg.Node).Before(want.own) }
	hasShared := func(h record.Received) bool { return h.Reaches(record.Received{Shared: want.shared}) }
	ownHere := startedOver || !waits || !restored.Before(want.own)
	sharedHere := startedOver || hasShared(g.cfg.DB.Received())
	var peers []record.Received
	if !ownHere || !sharedHere {
		peers = g.cfg.Peers(ctx)
	}
	found := (ownHere || slices.ContainsFunc(peers, hasOwn)) && (sharedHere || slices.ContainsFunc(peers, hasShared))

	g.mu.Lock()
	missing := !found || waits && g.held
	isNew := missing && !g.missing
	g.missing = missing
	g.mu.Unlock()
	if isNew {
		g.cfg.Logger.Warn("this node has lost data, and waits for a peer that has it, or for 'firebreak region restore'")
	}
	if missing {
		return false
	}
	if waits {
		close(g.mayWrite)
	}
	return sharedHere && (examined || startedOver)
}

// DataMissing reports whether the alarm about data that was lost with a disk is raised.
func (g *Guard) DataMissing() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.missing
}

// Alarms says that data is missing.
func (g *Guard) Alarms() (out alarm.Findings) {
	effect := "writes no checkpoints, so that the earlier ones are kept"
	if g.Waits() {
		effect = "rejects writes, and keeps its earlier checkpoints"
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.missing {
		out.Raise(alarm.DataMissing, alarm.Args{"region": string(g.cfg.Region), "effect": effect})
	} else if g.damage != "" {
		out.Raise(alarm.RestorePartial, alarm.Args{"region": string(g.cfg.Region), "damage": g.damage})
	}
	return out
}

// StartedOver reports whether an operator has told this process to continue without lost data.
func (g *Guard) StartedOver() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.startedOver
}
