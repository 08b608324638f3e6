package checkpoint

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/address"
	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/retention"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/host/system/mount"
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
	Late     time.Duration   // age of the newest checkpoint that raises an alarm; zero means 10m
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
	if c.MaxLog == 0 {
		c.MaxLog = 256 << 20
	}
	if c.Silence == 0 {
		c.Silence = 10 * time.Second
	}
	if c.Patience == 0 {
		c.Patience = 10 * time.Second
	}
	if c.DrillEvery == 0 {
		c.DrillEvery = timescale.Of(24 * time.Hour)
	}
	if c.Unread == 0 {
		c.Unread = 24 * time.Hour
	}
	if c.Late == 0 {
		c.Late = 10 * time.Minute
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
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
	s := &Supervisor{cfg: cfg.withDefaults(), metrics: newMetrics()}
	if err := s.metrics.register(cfg.Metrics); err != nil {
		return nil, fmt.Errorf("checkpoint metrics: %w", err)
	}
	return s, nil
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
			pause = backoff.New(backoff.Config{Base: 250 * time.Millisecond, Max: 30 * time.Second}, w.Bits)
		}
		if backoff.Wait(ctx, pause.Next()) != nil {
			return nil
		}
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

// Reasons for killing a child.
var (
	errSilent  = errors.New("the checkpoint process stopped responding")
	errLongLog = errors.New("the database's write-ahead log has grown too large")
)

// runChild runs one child until it ends or must be killed.
func (s *Supervisor) runChild(ctx context.Context, w record.Incarnation) error {
	cmd := exec.Command(s.cfg.Command[0], s.cfg.Command[1:]...)
	cmd.Args[0] = os.Args[0] // show the usual program name in lists of processes
	cmd.Env = append(os.Environ(), s.cfg.Env...)
	stderr := &tail{log: s.cfg.Logger}
	cmd.Stderr = stderr
	in, err := cmd.StdinPipe()
	if err != nil {
		return err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	s.pid.Store(int64(cmd.Process.Pid))
	defer s.pid.Store(0)
	lines := make(chan ChildStatus)
	go readStatus(out, lines)
	err = json.NewEncoder(in).Encode(s.order(w))
	if err == nil {
		err = s.monitorChild(ctx, lines)
	}
	if ctx.Err() != nil {
		_ = in.Close() // the child copies the remaining data and exits
		t := time.AfterFunc(s.cfg.Silence, func() { _ = cmd.Process.Kill() })
		defer t.Stop()
	} else {
		_ = cmd.Process.Kill() // this also releases its locks
	}
	for range lines {
	}
	return errors.Join(err, childError(cmd.Wait(), stderr))
}

// readStatus parses the child's status messages until its output ends.
func readStatus(out io.Reader, lines chan<- ChildStatus) {
	defer close(lines)
	for in := bufio.NewScanner(out); in.Scan(); {
		var l ChildStatus
		if json.Unmarshal(in.Bytes(), &l) == nil {
			lines <- l
		}
	}
}

func (s *Supervisor) monitorChild(ctx context.Context, lines <-chan ChildStatus) error {
	every := min(s.cfg.Silence/10, 250*time.Millisecond)
	look := time.NewTicker(every)
	defer look.Stop()
	var silent time.Duration // counted in ticks, so that a pause of the host does not count
	limit, good := firstCopyFactor*s.cfg.MaxLog, time.Now()
	for {
		select {
		case <-ctx.Done():
			return nil
		case l, ok := <-lines:
			if !ok {
				return nil // the child has ended; its exit code says why
			}
			silent = 0
			s.survives.Store(&l.Survives)
			s.recordLoss(l.Lost)
			if l.Copied > 0 {
				limit, good = s.cfg.MaxLog, l.Complete
			}
			s.metrics.bytes.Set(float64(l.Bytes))
			if l.Failure != "" || l.Copied > 0 {
				s.paused.Store(l.Paused)
			}
			if late := time.Since(good).Round(time.Second); l.Paused {
				s.setFailure(l.Failure)
			} else if l.Failure != "" {
				s.setFailure(fmt.Sprintf("checkpoints have been failing for %v: %s", late, l.Failure))
			} else if late > s.cfg.Late {
				s.setFailure(fmt.Sprintf("the checkpoints are %v behind: check why the storage %s is slow", late, s.cfg.To.Short()))
			} else if l.Kept != "" {
				s.setFailure("old checkpoints cannot be removed and are using up space: " + l.Kept)
			} else if l.Copied > 0 {
				s.failure.Store(nil)
			}
			if l.Copied > 0 { // set after the alarm is cleared, so that nobody sees both
				s.metrics.copied.Set(float64(l.Copied))
				s.metrics.at.Set(float64(l.Complete.UnixMilli()) / 1000)
				s.completeMS.Store(l.Complete.UnixMilli())
			}
		case <-look.C:
			if silent += every; silent > s.cfg.Silence {
				return errSilent
			}
			if err := s.checkLog(limit); err != nil {
				return err
			}
		}
	}
}

// recordLoss remembers when a child found that checkpoints were deleted, also after that child ends.
func (s *Supervisor) recordLoss(at time.Time) {
	if at.UnixMilli() > s.lostMS.Load() {
		s.lostMS.Store(at.UnixMilli())
		s.cfg.Logger.Warn("checkpoints were deleted, so the next one copies the whole database", "storage", s.cfg.To.Short())
	}
}

// smallLog is a size of the WAL, in bytes, that a healthy child may cause.
const smallLog = 32 << 20

// checkLog returns errLongLog if the WAL is over a limit. On a disk that is nearly full, that is smallLog.
func (s *Supervisor) checkLog(limit int64) error {
	size := s.cfg.Store.LogBytes()
	if size > smallLog && s.diskBudget().Low() {
		limit = smallLog
	}
	if size > limit {
		return fmt.Errorf("%w: %d bytes, the limit is %d", errLongLog, size, limit)
	}
	return nil
}

// diskBudget describes the database's disk.
func (s *Supervisor) diskBudget() retention.Budget {
	space := mount.SpaceOf(s.cfg.Database)
	return retention.Budget{Disk: space.Size, Free: space.Free}
}

// firstCopyFactor is the factor by which the WAL may be longer before the first checkpoint.
// The first checkpoint contains the whole database, and a killed child would have to
// start it again.
const firstCopyFactor = 4

// setFailure logs only the start of a problem, because its text changes every second.
func (s *Supervisor) setFailure(failure string) {
	if s.failure.Swap(&failure) == nil {
		s.cfg.Logger.Warn("checkpoints need attention", "reason", failure)
	}
}

// restartLog restarts a long WAL while no child has the database open.
func (s *Supervisor) restartLog(ctx context.Context) {
	if s.cfg.Store.LogBytes() <= min(s.cfg.MaxLog/2, smallLog) {
		return
	}
	ctx, stop := context.WithTimeout(ctx, restartTime)
	defer stop()
	if err := s.cfg.Store.RestartLog(ctx); err != nil {
		s.cfg.Logger.Warn("cannot reset the write-ahead log", "err", err)
	}
}

func childError(err error, stderr *tail) error {
	if text := strings.TrimSpace(string(stderr.b)); err != nil && text != "" {
		return fmt.Errorf("checkpoint process: %w: %s", err, text)
	} else if err != nil {
		return fmt.Errorf("checkpoint process: %w", err)
	}
	return nil
}

// tail keeps the end of a child's standard error.
type tail struct {
	b   []byte
	log *slog.Logger // receives all lines; nil discards
}

const maxTail = 2000

func (t *tail) Write(p []byte) (int, error) {
	if text := strings.TrimSpace(string(p)); t.log != nil && text != "" {
		t.log.Warn("output of the checkpoint process", "text", text)
	}
	t.b = append(t.b, p...)
	t.b = t.b[max(0, len(t.b)-maxTail):]
	return len(p), nil
}

// StateDir returns the directory for the child's own files, next to the
// database.
func StateDir(database string) string {
	return filepath.Join(filepath.Dir(database), "."+filepath.Base(database)+"-checkpoint")
}

func endReason(err error) string {
	switch {
	case errors.Is(err, errSilent):
		return "silent"
	case errors.Is(err, errLongLog):
		return "log"
	}
	return "ended"
}
