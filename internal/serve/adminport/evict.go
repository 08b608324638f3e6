package adminport

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	adminv1 "github.com/firebreak-dev/firebreak/proto/firebreak/admin/v1"
)

// Evict declares that a worker will never come back; operator is the name of
// the person who says so. It returns the last boot of the worker and the number
// of machines that it removes with the worker.
type Evict func(ctx context.Context, worker, who string, allowShrink bool) (boot uint64, machines int, err error)

// ErrNoWorker says that the region does not know a worker.
var ErrNoWorker = errors.New("no such worker")

// ErrInUse says that a worker cannot be evicted in its current state.
var ErrInUse = errors.New("not evicted")

// OwnsRows refuses to remove a worker that has rows in users' tables. rows counts them by table.
func OwnsRows(worker string, machines int, rows string) error {
	return fmt.Errorf("%s has %d machines, and owns rows that would be deleted with it (%s): "+
		"copy the rows that you need, and add --allow-shrink to remove all that it has", worker, machines, rows)
}

// IsolatedError says that a node which its peers miss answers at its gRPC address.
type IsolatedError struct {
	GRPC   string // host:port at which it answered
	Gossip string // host:port of its UDP port; empty if unknown
}

func (e *IsolatedError) Error() string {
	port := strings.TrimSpace("UDP port " + e.Gossip)
	return fmt.Sprintf("it is running (it answers at %s) but cannot reach any peer; check its %s, or stop it first", e.GRPC, port)
}

// WithWorkers lets s evict workers. Only region nodes do that.
func (s *Service) WithWorkers(evict Evict) *Service {
	s.evict = evict
	return s
}

// EvictWorker implements the service. A node that leaves evicts itself after it has stopped.
func (s *Service) EvictWorker(ctx context.Context, r *adminv1.EvictWorkerRequest) (*adminv1.EvictWorkerResponse, error) {
	who, _ := rpc.PeerID(ctx)
	itself := identity.Named(r.GetWorker(), identity.SameCluster(s.info.Fleet, s.info.Cluster))
	if who.Cluster() != "" && itself(who) != nil {
		return nil, status.Errorf(codes.PermissionDenied,
			"%v may evict only itself, and must send that request to a node of its own cluster: for any other eviction, use an operator's certificate", who)
	}
	if s.evict == nil {
		return nil, status.Error(codes.FailedPrecondition, "a worker can be evicted only by a node of its region")
	}
	boot, machines, err := s.evict(ctx, r.GetWorker(), who.Name, r.GetAllowShrink())
	if err != nil {
		return nil, grpcError(err)
	}
	return &adminv1.EvictWorkerResponse{Boot: boot, Machines: uint64(machines)}, nil
}
