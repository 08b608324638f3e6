// Package grpcapi implements the gRPC service of a region node. It validates requests and
// translates between protobuf and Go values; the packages ledger, machinequery and watch do the
// work.
//
// A write is validated completely before any of it is stored. An error names the limit,
// or the position in the list, and nothing was written.
package grpcapi

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/engine/subscription"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/app/apphistory"
	"github.com/firebreak-dev/firebreak/internal/host/system/firewall"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/internal/api/barrier"
	"github.com/firebreak-dev/firebreak/region/internal/api/edgequery"
	"github.com/firebreak-dev/firebreak/region/internal/api/machinequery"
	"github.com/firebreak-dev/firebreak/region/internal/database/recovery"
	"github.com/firebreak-dev/firebreak/region/internal/database/schemafile"
	"github.com/firebreak-dev/firebreak/region/internal/database/tablerestore"
	"github.com/firebreak-dev/firebreak/region/internal/machines/bulkremoval"
	"github.com/firebreak-dev/firebreak/region/internal/machines/daemon"
	"github.com/firebreak-dev/firebreak/region/internal/machines/ledger"
	"github.com/firebreak-dev/firebreak/region/internal/nodes/unwritable"
	"github.com/firebreak-dev/firebreak/region/reseed"
	"github.com/firebreak-dev/firebreak/region/watch"
)

// Server implements regionv1.RegionServiceServer. Set all fields before the first call.
type Server struct {
	regionv1.UnimplementedRegionServiceServer

	Worker     fleet.Worker
	Ledger     *ledger.Ledger
	Drains     *unwritable.Monitor
	Reader     *machinequery.Reader
	Hub        *watch.Hub
	Watches    *watch.Server
	ListEvents *bulkremoval.Recorder
	Daemons    *daemon.Registry
	SQL        *sqlite.DB
	Write      Execer
	Live       *subscription.Engine
	Schemas    schemafile.Database
	Barrier    *barrier.Barrier
	Reseeds    *reseed.Reseeder
	Recovery   *recovery.Guard
	Tables     *tablerestore.Restorer
	Edges      *edgequery.Relay
	Roster     *edgequery.Roster
	Firewall   *firewall.Client

	// Coverage tells how current this node's answers are.
	Coverage func() *clusterv1.Coverage
	// Describe returns the status of this node, or of other nodes of its region.
	Describe func(ctx context.Context, req *regionv1.StatusRequest) (*regionv1.StatusResponse, error)
	// AppHistory returns what this node has recorded of an app from a time on.
	AppHistory func(app fleet.App, fromMS int64) apphistory.Record
	// Contact applies a router's report of the hosts that it reaches.
	Contact func(context.Context, *regionv1.ReportContactRequest) error
	// Instruct sends instructions to this worker's daemon until ctx ends.
	Instruct func(ctx context.Context, send func(*regionv1.InstructionsResponse) error) error
	// AskForList makes Instruct ask the daemon for its list.
	AskForList func()

	routers routerQueue
}

// barrierTimeout limits how long a read waits for its points if the request sets no
// timeout.
const barrierTimeout = 5 * time.Second

// maxPoints limits the points of one request.
const maxPoints = 10_000

// WaitAfter waits until this node has received and indexed the points that a read must
// reflect.
func (s *Server) WaitAfter(ctx context.Context, after *regionv1.After) error {
	if err := s.waitLoaded(ctx); err != nil || len(after.GetPoints()) == 0 {
		return err
	}
	points, err := positionsFromProto(after.GetPoints())
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, timeout(after.GetTimeoutMs(), barrierTimeout))
	defer cancel()
	for _, p := range points {
		if err := s.Barrier.WaitPosition(ctx, p); err != nil {
			return &behindError{point: p, err: err}
		}
	}
	return s.Hub.CatchUp(ctx)
}

// indexWait limits how long a read without points waits for the index.
const indexWait = time.Second

// waitAfterIndexed is WaitAfter for reads that use the index. The index is slightly
// behind the store. Without points, the read waits up to indexWait for it, so that a
// client sees what it has just written here.
func (s *Server) waitAfterIndexed(ctx context.Context, after *regionv1.After) error {
	if err := s.WaitAfter(ctx, after); err != nil || len(after.GetPoints()) > 0 {
		return err
	}
	wait, cancel := context.WithTimeout(ctx, indexWait)
	defer cancel()
	if err := s.Hub.CatchUp(wait); err != nil && wait.Err() == nil {
		return err
	}
	return ctx.Err()
}

// waitLoaded waits until the index was read from the database. Before that, a node
// would report no machines although its disk has some.
func (s *Server) waitLoaded(ctx context.Context) error {
	select {
	case <-s.Hub.Ready():
		return nil
	case <-ctx.Done():
		return fmt.Errorf("this node is still loading its database: %w", ctx.Err())
	}
}

// timeout converts a timeout from milliseconds, with an upper limit of one hour. If ms
// is not positive, it returns `standard`.
func timeout(ms int64, standard time.Duration) time.Duration {
	if ms <= 0 {
		return standard
	}
	return min(time.Duration(ms), time.Duration(time.Hour/time.Millisecond)) * time.Millisecond
}

func positionsFromProto(ps []*clusterv1.Point) ([]record.Position, error) {
	if len(ps) > maxPoints {
		return nil, invalid("the request lists too many writes to wait for: %d are over the limit of %d", len(ps), maxPoints)
	}
	out := make([]record.Position, len(ps))
	for i, p := range ps {
		if p.GetNode() == "" || p.GetVersion() == 0 {
			return nil, invalid("entry %d in the list of writes to wait for (points) does not identify a write: want the fields 'node', 'boot' and 'bits', and a 'version' above 0", i+1)
		}
		out[i] = barrier.PositionFromProto(p)
	}
	return out, nil
}

// Status implements the service.
func (s *Server) Status(ctx context.Context, req *regionv1.StatusRequest) (*regionv1.StatusResponse, error) {
	st, err := s.Describe(ctx, req)
	return st, grpcError(err)
}

// ReportContact implements the service.
func (s *Server) ReportContact(ctx context.Context, req *regionv1.ReportContactRequest) (*regionv1.ReportContactResponse, error) {
	return &regionv1.ReportContactResponse{}, grpcError(s.Contact(ctx, req))
}

// Watch implements the service.
func (s *Server) Watch(stream regionv1.RegionService_WatchServer) error {
	if err := s.checkFence(stream.Context()); err != nil {
		return err
	}
	if err := s.waitLoaded(stream.Context()); err != nil {
		return grpcError(err)
	}
	err := s.Watches.Serve(stream)
	if errors.Is(err, watch.ErrHello) {
		err = invalid("%v", err)
	}
	return grpcError(err)
}
