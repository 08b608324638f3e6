package checkpoint

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/address"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/host/timing/timescale"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
)

// Store is the part of the node's store that a Supervisor needs.
type Store interface {
	Incarnation() record.Incarnation
	LogBytes() int64
	RestartLog(ctx context.Context) error
}

// lateAfter is the age of the newest checkpoint that raises an alarm.
const lateAfter = 10 * time.Minute

// Config configures a Supervisor.
type Config struct {
	To       address.Address // address of the storage
	Database string          // path of the database
	State    string          // directory for the child's own files; emptied at every start of the node
	Store    Store           // the store that has the database open
	Command  []string        // command that runs a child; required
	Env      []string        // additional environment for children and drills
	Every    time.Duration   // interval between checkpoints; zero means 1s, or 5s for object storage, where each request costs money
	MaxBytes int64           // size limit of the checkpoints in a directory; zero means the default: see retention.Budget
	MaxLog   int64           // size of the WAL at which the child is killed, in bytes; four times as much before the first checkpoint; zero means 256 MiB
	Silence  time.Duration   // how long the child may send no status before it is killed; zero means 10s
	Patience time.Duration   // how long the storage may fail before an alarm; zero means 10s
	Logger   *slog.Logger    // nil discards

	// Allow blocks until a new chain may follow the node's earlier ones. An error is reported as a
	// failure of the checkpoints, and Allow is called again. nil allows it at once.
	Allow func(context.Context) error

	Drill      []string      // command that restores and checks a checkpoint; empty disables drills
	DrillEvery time.Duration // interval between drills; zero means 24h
	Unread     time.Duration // how long no checkpoint could be read before an alarm; zero means 24h

	Metrics prometheus.Registerer // nil leaves metrics unregistered
}

func (c Config) withDefaults() Config {
	if c.Every == 0 && c.To.Remote() {
		c.Every = 5 * time.Second
	} else if c.Every == 0 {
		c.Every = time.Second
	}
	c.MaxLog = cmp.Or(c.MaxLog, 256<<20)
	c.Silence = cmp.Or(c.Silence, 10*time.Second)
	c.Patience = cmp.Or(c.Patience, 10*time.Second)
	c.DrillEvery = cmp.Or(c.DrillEvery, timescale.Of(24*time.Hour))
	c.Unread = cmp.Or(c.Unread, 24*time.Hour)
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	return c
}

// Supervisor keeps the copying child process of a node running. Create it with
// New and call Run once.
type Supervisor struct {
	cfg        Config
	metrics    *metrics
	failure    atomic.Pointer[string]
	lastDrill  atomic.Pointer[drillResult] // nil before Run
	completeMS atomic.Int64                // everything written before this time is copied; Unix milliseconds
	pid        atomic.Int64
	paused     atomic.Bool  // the failure is a lack of room
	lostMS     atomic.Int64 // when a child last found that checkpoints were deleted; Unix milliseconds

	survives atomic.Pointer[string] // see address.Address.Survives; nil before the first status of a child
}

// New returns a supervisor. Run starts the child.
func New(cfg Config) (*Supervisor, error) {
	if cfg.To.String() == "" || cfg.Database == "" || cfg.State == "" || cfg.Store == nil || len(cfg.Command) == 0 {
		return nil, errors.New("checkpoint config: address, database, state, store and command are required")
	}
	return &Supervisor{cfg: cfg.withDefaults(), metrics: newMetrics(cfg.Metrics)}, nil
}

// Status describes the checkpoints of a node's database.
type Status struct {
	To       string    // address of the storage
	Complete time.Time // everything written before this time is copied; zero before the first checkpoint
	Restored time.Time // when a drill last found an intact checkpoint; zero if never
	Survives string    // the largest loss that the checkpoints survive: see address.Address.Survives

	// Problems for an operator to fix; each is empty if all is well.
	Failure string // see Supervisor.Failure
	Paused  bool   // the failure is a lack of room
	Unread  string // since when no drill could read a checkpoint, and why
	Unsound string // when a drill found a damaged checkpoint, and how it is damaged
	Lost    string // when the node found that checkpoints were deleted; empty after an hour
}

// Proto converts the status to the message that nodes send.
func (s Status) Proto() *clusterv1.Checkpoints {
	ms := func(t time.Time) int64 { return max(t.UnixMilli(), 0) }
	return &clusterv1.Checkpoints{To: s.To, CompleteUnixMs: ms(s.Complete), RestoredUnixMs: ms(s.Restored), Survives: s.Survives}
}

// lostShown is how long the status reports deleted checkpoints. Nobody can bring them back, so
// the report must end by itself.
const lostShown = time.Hour

// Status returns the current status.
func (s *Supervisor) Status() Status {
	out := Status{To: s.cfg.To.Short(), Failure: s.Failure(), Paused: s.paused.Load()}
	if ms := s.completeMS.Load(); ms > 0 {
		out.Complete = time.UnixMilli(ms)
	}
	if lost := time.UnixMilli(s.lostMS.Load()); time.Since(lost) < timescale.Of(lostShown) {
		out.Lost = lost.UTC().Format(time.RFC3339)
	}
	if survives := s.survives.Load(); survives != nil {
		out.Survives = *survives
	}
	if d := s.lastDrill.Load(); d != nil {
		out.Restored = d.Sound
		if !d.Unread.IsZero() && time.Since(d.Unread) > s.cfg.Unread {
			out.Unread = d.Unread.UTC().Format(time.DateOnly) + ": " + d.Why
		}
		if d.Failure != "" {
			out.Unsound = d.At.UTC().Format(time.DateOnly) + ": " + d.Failure
		}
	}
	return out
}

// Failure says why there are no recent checkpoints, or why old ones are not removed.
// It returns "" if all is well.
func (s *Supervisor) Failure() string {
	if t := s.failure.Load(); t != nil {
		return *t
	}
	return ""
}

// Pid returns the process id of the child, or zero if none runs.
func (s *Supervisor) Pid() int { return int(s.pid.Load()) }

// restartTime limits how long restartLog tries to restart the WAL.
const restartTime = 30 * time.Second

// Run keeps a child running and runs drills, until ctx ends. Their failures do
// not end it.
func (s *Supervisor) Run(ctx context.Context) error {
	both, ctx := errgroup.WithContext(ctx)
	both.Go(func() error { return s.superviseChildren(ctx) })
	if len(s.cfg.Drill) > 0 {
		both.Go(func() error { return s.runDrills(ctx) })
	}
	return both.Wait()
}

// awaitAllowed calls Allow until it succeeds or ctx ends.
func (s *Supervisor) awaitAllowed(ctx context.Context) {
	for s.cfg.Allow != nil {
		err := s.cfg.Allow(ctx)
		if err == nil || ctx.Err() != nil {
			return
		}
		s.setFailure(fmt.Sprintf("checkpoints are failing: %v", err))
		_ = backoff.Wait(ctx, time.Second) // Allow notices the end of ctx
	}
}

func (s *Supervisor) superviseChildren(ctx context.Context) error {
	s.awaitAllowed(ctx)
	w := s.cfg.Store.Incarnation()
	pause := backoff.New(backoff.Config{Base: 250 * time.Millisecond, Max: 30 * time.Second}, w.Bits)
	for ctx.Err() == nil {
		start := time.Now()
		err := s.makeStateDir(w)
		if err == nil {
			err = s.runChild(ctx, w)
		}
		if ctx.Err() != nil {
			return nil
		}
		s.paused.Store(false)
		s.setFailure(fmt.Sprintf("checkpoints are failing: %v", err))
		s.cfg.Logger.Warn("checkpoint process exited", "err", err, "after", time.Since(start).Round(time.Millisecond))
		s.metrics.ended.WithLabelValues(endReason(err)).Inc()
		s.restartLog(ctx)
		if time.Since(start) > time.Minute {
			pause.Reset()
		}
		_ = backoff.Wait(ctx, pause.Next()) // the loop notices the end of ctx
	}
	return nil
}

// makeStateDir creates the directory for the child's own files. They belong to one
// chain, so begin deletes those of other incarnations.
func (s *Supervisor) makeStateDir(w record.Incarnation) error {
	state := s.stateDir(w)
	if _, err := os.Stat(state); err != nil {
		if err := os.RemoveAll(s.cfg.State); err != nil {
			return err
		}
	}
	return os.MkdirAll(state, 0o700)
}

func (s *Supervisor) stateDir(w record.Incarnation) string {
	return filepath.Join(s.cfg.State, fmt.Sprintf("%d-%016x", w.Boot, w.Bits))
}

// markInterval is the minimum interval between writes of complete.json to object
// storage.
const markInterval = 30 * time.Second

func (s *Supervisor) order(w record.Incarnation) Order {
	o := Order{Database: s.cfg.Database, To: s.cfg.To.String(), Writer: w, State: s.stateDir(w), MaxBytes: s.cfg.MaxBytes, Every: s.cfg.Every, Patience: s.cfg.Patience}
	if s.cfg.To.Remote() {
		o.Mark = markInterval
	}
	return o
}

// StateDir returns the directory for the child's own files, next to the
// database.
func StateDir(database string) string {
	return filepath.Join(filepath.Dir(database), "."+filepath.Base(database)+"-checkpoint")
}
