package router

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/google/renameio/v2"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/health"
	"github.com/firebreak-dev/firebreak/router/history"
)

const (
	// Files in the data directory.
	rosterName  = "roster.json"
	membersName = "members.json" // of the previous release; it stays, for a rollback

	rosterTimesEvery = time.Minute // between two writes of a roster in which only times have changed
)

// rosterFile keeps the collector's roster on disk. It does not write in the monitor's loop, as a
// hung disk would stop that.
type rosterFile struct {
	path      string
	collector *health.Collector
	log       *slog.Logger
	changed   chan struct{} // of size 1

	// Owned by run.
	written   string // health.Collector.Encode's changes at the last write
	writtenAt time.Time
}

// openRoster reads the roster of the previous run into a collector. A file that cannot be read is
// put aside. The router then learns the roster again from the regions and the other routers.
func openRoster(cfg Config, c *health.Collector, changes *history.Log) *rosterFile {
	dir, log := cfg.Data, cfg.Logger
	f := &rosterFile{path: filepath.Join(dir, rosterName), collector: c, log: log, changed: make(chan struct{}, 1)}
	data, err := os.ReadFile(f.path)
	if errors.Is(err, fs.ErrNotExist) {
		if old, err := os.ReadFile(filepath.Join(dir, membersName)); err == nil {
			_ = c.DecodeMembers(old) // it only names processes that are down
		}
		return f
	}
	if err == nil {
		err = c.Decode(data)
	}
	if err != nil {
		_ = os.Rename(f.path, f.path+".unreadable") // the next write replaces it anyway
		log.Error("roster not read: edges and routers that are down may be missing from it", "path", f.path, "err", err)
		changes.Add(history.Change{What: "router", Name: string(cfg.Node), Text: "could not read its roster, so edges and routers that are down may be missing from it"})
	}
	return f
}

// wake says that the roster may have changed.
func (f *rosterFile) wake() { signal(f.changed) }

// run writes the file after changes, and when ctx ends.
func (f *rosterFile) run(ctx context.Context) error {
	for {
		select {
		case <-f.changed:
			f.write(rosterTimesEvery)
		case <-ctx.Done():
			f.write(0)
			return nil
		}
	}
}

// write writes the file if the roster has changed, or the file is older than maxAge.
func (f *rosterFile) write(maxAge time.Duration) {
	data, changes := f.collector.Encode()
	if changes == f.written && time.Since(f.writtenAt) < maxAge {
		return
	}
	if err := renameio.WriteFile(f.path, data, 0o600); err == nil {
		f.written, f.writtenAt = changes, time.Now()
	} else if !errors.Is(err, fs.ErrNotExist) {
		f.log.Warn("roster not written", "path", f.path, "err", err)
	}
}

// Forget takes an edge, a router or a global node out of the roster.
func (s *service) Forget(ctx context.Context, req *routerv1.ForgetRequest) (*routerv1.ForgetResponse, error) {
	if _, err := s.monitor.snapshotSince(ctx, time.Now()); err != nil {
		return nil, status.FromContextError(err).Err()
	}
	switch err := s.monitor.collector.Forget(req.GetRole(), req.GetName()); {
	case errors.Is(err, health.ErrUnknown):
		return nil, status.Errorf(codes.NotFound, "router %s expects no %s %q: firebreak status lists all that it does", s.cfg.Node, req.GetRole(), req.GetName())
	case err != nil:
		return nil, status.Errorf(codes.FailedPrecondition, "%s %s runs: stop it first, or if it has just ended, try again in a few seconds", req.GetRole(), req.GetName())
	}
	s.monitor.roster.wake()
	s.monitor.invalidate()
	return &routerv1.ForgetResponse{}, nil
}
