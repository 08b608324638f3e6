// Package schemafile loads the schema files of a directory into a node's database, at the
// start and whenever they change. It loads all files or none. Refused files leave the
// schema as it is and raise an alarm.
package schemafile

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/sqlfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/host/timing/beat"
)

const (
	schemaInterval      = time.Second      // between two checks of the schema files
	schemaRetryInterval = 10 * time.Second // between two attempts to load files that were refused for a temporary reason
)

// loadFunc loads all schema files into the database, or none.
type loadFunc func(ctx context.Context, files []sqlfile.File) error

// Config configures a Follower. All fields except Dir are required.
type Config struct {
	Dir      string // directory of the files; empty means that there is none
	Self     fleet.Worker
	Seedless bool // no seeds are configured, so the node has no region to wait for
	Saved    bool // checkpoints go to a storage that outlives this host
	DB       *sqlite.DB
	// OtherVersions returns the peers that run another protocol version. Open may call it.
	OtherVersions func() []record.Node
	// WaitJoined waits until this node has caught up with its region. Only Run calls it.
	WaitJoined  func(context.Context) error
	OnFirstLoad func() // called by Run when Pending has become nil
	Logger      *slog.Logger
}

// Follower loads the schema files of a directory whenever they change. Safe for concurrent
// use.
type Follower struct {
	// Set by Open, then constant.
	cfg  Config
	load loadFunc
	busy chan struct{} // full while the files are checked
	// waitFirst returns once the files may be loaded for the first time. It is nil if Open
	// has loaded them, or if there is no directory.
	waitFirst func(context.Context) error

	last atomic.Pointer[schemaFiles] // nil before the first check; written while busy is full
}

// schemaFiles is the result of the last check of the directory.
type schemaFiles struct {
	files   []sqlfile.File
	refusal string    // why the files are not loaded; empty if they are
	remedy  string    // the end of the first line of refusal that says what to do; alarms leave it out
	mayPass bool      // the refusal may end without a change of the files
	tried   time.Time // when they were last loaded or refused
}

// errPending is the reason why a node that is new in its region is not ready.
var errPending = errors.New("the node is waiting for the region's schema from its peers, and will then load its schema files")

// Open loads the schema files at the start. A node with seeds delays that until Run. If it
// has loaded files before, it waits until it may write. If it is new in its region, or
// has lost its disk, it waits until it knows the schema of the region, so that it
// refuses the same changes as every running node. Files with invalid SQL fail at once.
func Open(ctx context.Context, cfg Config) (*Follower, error) {
	f := newFollower(cfg)
	if cfg.Dir == "" {
		return f, nil
	}
	before, err := cfg.DB.HasLoadedSchema(ctx)
	if err != nil {
		return nil, err
	}
	if cfg.Seedless {
		return f, f.loadAtStart(ctx, before)
	}
	files, err := sqlfile.ReadDir(cfg.Dir)
	if err == nil {
		_, err = sqlfile.Parse(files)
	}
	if err != nil && !before {
		return nil, fmt.Errorf("schema %s: %w", cfg.Dir, err)
	}
	f.waitFirst = cfg.WaitJoined
	if before {
		f.waitFirst = cfg.DB.Begun
	}
	return f, nil
}

func newFollower(cfg Config) *Follower {
	f := &Follower{cfg: cfg, busy: make(chan struct{}, 1)}
	f.load = f.loadIntoDB
	return f
}

// loadAtStart loads the files at the start. If they are refused, a node that has loaded files
// before starts with its current schema. Any other node fails to start, because every
// query would fail with "no such table", unless the files are not at fault.
func (f *Follower) loadAtStart(ctx context.Context, before bool) error {
	_, err := f.reload(ctx, false)
	goesOn := before || errors.Is(err, ErrTablesWouldEnd)
	if err != nil && goesOn {
		f.cfg.Logger.Error("cannot load the schema files: the schema is unchanged", "err", err)
		return nil
	}
	return err
}

// reload reads the files and loads them if they have changed. It retries refused files
// if `asked` is set, or after schemaRetryInterval if the reason may pass.
func (f *Follower) reload(ctx context.Context, asked bool) (loaded bool, err error) {
	select {
	case f.busy <- struct{}{}:
		defer func() { <-f.busy }()
	case <-ctx.Done():
		return false, ctx.Err()
	}
	files, err := sqlfile.ReadDir(f.cfg.Dir)
	if err != nil {
		f.last.Store(&schemaFiles{refusal: err.Error(), mayPass: true})
		return false, fmt.Errorf("schema %s: %w", f.cfg.Dir, err)
	}
	now, last := time.Now(), f.last.Load()
	next := &schemaFiles{files: files, tried: now}
	if last != nil && slices.Equal(last.files, files) {
		retry := last.refusal != "" && (asked || last.mayPass && now.Sub(last.tried) >= schemaRetryInterval)
		if !retry {
			return false, nil
		}
	}
	err = f.load(ctx, files)
	if err != nil {
		next.refusal, next.mayPass = err.Error(), true
		if rule, ok := errors.AsType[*schema.Refusal](err); ok {
			next.remedy = rule.Remedy
			next.mayPass = false
		}
		err = fmt.Errorf("schema %s: %w", f.cfg.Dir, err)
	}
	f.last.Store(next)
	return err == nil, err
}

// Run checks the files every schemaInterval. Refused files leave the
// schema unchanged; status shows the reason.
func (f *Follower) Run(ctx context.Context) error {
	if f.waitFirst != nil && f.waitFirst(ctx) == nil {
		if _, err := f.reload(ctx, false); err != nil && ctx.Err() == nil {
			f.cfg.Logger.Error("cannot load the schema files: using the region's schema", "err", err)
		}
		f.cfg.OnFirstLoad()
	}
	for f.cfg.Dir != "" && backoff.Wait(ctx, beat.Until(schemaInterval)) == nil {
		before := f.Refused()
		loaded, err := f.reload(ctx, false)
		switch {
		case loaded:
			f.cfg.Logger.Info("loaded the schema files", "dir", f.cfg.Dir)
		case err != nil && ctx.Err() == nil && f.Refused() != before: // otherwise it was logged before
			f.cfg.Logger.Error("cannot load the schema files: the schema is unchanged", "err", err)
		}
	}
	return nil
}

// ReloadNow checks the files at once, and reports whether it has loaded them.
func (f *Follower) ReloadNow(ctx context.Context) (loaded bool, err error) {
	if err := f.Pending(); err != nil || f.cfg.Dir == "" {
		return false, err
	}
	return f.reload(ctx, true)
}

// Pending returns an error while there is a directory whose files were not checked yet.
func (f *Follower) Pending() error {
	if f.cfg.Dir != "" && f.last.Load() == nil {
		return errPending
	}
	return nil
}

// Refused returns why the files are not loaded; empty if they are.
func (f *Follower) Refused() string {
	if last := f.last.Load(); last != nil {
		return last.refusal
	}
	return ""
}

// Alarms returns an alarm with the first reason why the files are not loaded, and one for each table
// with definitions that were made apart.
func (f *Follower) Alarms() (out alarm.Findings) {
	if first, _, _ := strings.Cut(f.Refused(), "\n"); first != "" {
		detail := strings.TrimSuffix(first, ": "+f.last.Load().remedy)
		out.Raise(alarm.SchemaNotLoaded, alarm.Args{"dir": f.cfg.Dir, "detail": detail})
	}
	if s := f.cfg.DB.Published(); s != nil {
		for _, table := range slices.Sorted(maps.Keys(s.Conflicts)) {
			out.Raise(alarm.SchemaConflict, alarm.Args{"table": table, "lost": alarm.Abbreviate(s.Conflicts[table])})
		}
	}
	return out
}
