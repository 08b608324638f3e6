package fleetstatus

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/file/statefile"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/monitor/health"
	"github.com/firebreak-dev/firebreak/router/monitor/history"
)

const (
	// Files in the data directory.
	rosterName  = "roster.json"
	membersName = "members.json" // read only if there is no roster

	rosterTimesEvery = time.Minute // between two writes of a roster in which only times have changed
)

// rosterFile keeps the collector's roster on disk. It does not write in the monitor's loop, as a
// hung disk would stop that.
type rosterFile struct {
	statefile.Saver
	changed chan struct{} // of size 1
}

func newRosterFile(cfg Config, c *health.Collector) *rosterFile {
	f := &rosterFile{changed: make(chan struct{}, 1)}
	f.Path, f.Wake, f.MaxAge = filepath.Join(cfg.Data, rosterName), f.changed, rosterTimesEvery
	f.Report = func(err error) {
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			cfg.Logger.Warn("cannot save the roster (the list of expected edges and routers)", "path", f.Path, "err", err)
		}
	}
	var saved string // the changes of the last content
	f.Content = func(due bool) []byte {
		data, changes := c.Encode()
		if changes == saved && !due {
			return nil
		}
		saved = changes
		return data
	}
	return f
}

// openRoster reads the roster of the previous run into a collector. A file that cannot be read is
// put aside. The router then learns the roster again from the regions and the other routers.
func openRoster(cfg Config, c *health.Collector) *rosterFile {
	dir, log := cfg.Data, cfg.Logger
	f := newRosterFile(cfg, c)
	data, err := os.ReadFile(f.Path)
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
		_ = os.Rename(f.Path, f.Path+".unreadable") // the next write replaces it anyway
		log.Error("cannot read the roster (the list of expected edges and routers): those that are down may not be reported", "path", f.Path, "err", err)
		cfg.Changes.Add(history.Change{What: "router", Name: string(cfg.Node), Text: "could not read its roster (the list of expected edges and routers), so those that are down may not be reported"})
	}
	return f
}

// wake says that the roster may have changed.
func (f *rosterFile) wake() { wakeup.Send(f.changed) }

// SaveRoster keeps the roster on disk until ctx ends.
func (m *Monitor) SaveRoster(ctx context.Context) error { return m.roster.Run(ctx) }

// SharedRoster returns the entries of the roster that other routers get.
func (m *Monitor) SharedRoster() []*routerv1.RosterEntry { return m.collector.Shared() }

// Departed tells the roster that an edge has left this router.
func (m *Monitor) Departed(last *routerv1.EdgeReport, saidGoodbye bool) {
	m.collector.Departed(string(m.cfg.Node), last, saidGoodbye)
	m.roster.wake()
}

// Forget takes an edge, a router or a global node out of the roster. A process that leaves does
// that for itself after it has stopped.
func (m *Monitor) Forget(ctx context.Context, req *routerv1.ForgetRequest) (*routerv1.ForgetResponse, error) {
	if caller, _ := rpc.PeerID(ctx); !mayForget(caller, req) {
		return nil, status.Errorf(codes.PermissionDenied,
			"%v may remove only itself from the roster (the list of expected edges and routers): use an operator's certificate", caller)
	}
	if _, err := m.snapshotSince(ctx, time.Now()); err != nil {
		return nil, status.FromContextError(err).Err()
	}
	switch err := m.collector.Forget(req.GetRole(), req.GetName()); {
	case errors.Is(err, health.ErrUnknown):
		return nil, status.Errorf(codes.NotFound, "the roster of router %s has no %s %q: run 'firebreak status' to see the edges and routers that it expects", m.cfg.Node, req.GetRole(), req.GetName())
	case err != nil:
		return nil, status.Errorf(codes.FailedPrecondition, "%s %s is still running: stop it first, or if it has just stopped, try again in a few seconds", req.GetRole(), req.GetName())
	}
	m.roster.wake()
	m.invalidate()
	return &routerv1.ForgetResponse{}, nil
}

// mayForget reports whether the caller is an operator, or the process that the request names.
func mayForget(caller identity.ID, req *routerv1.ForgetRequest) bool {
	role, listed := map[identity.Role]string{
		identity.Client: alarm.RoleEdge, identity.Router: alarm.RoleRouter, identity.Global: alarm.RoleGlobal,
	}[caller.Role]
	return caller.Role == identity.Operator || listed && role == req.GetRole() && caller.Name == req.GetName()
}
