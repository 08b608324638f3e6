package issuer

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

// Config configures an Issuer. All fields are required, unless they say what nil means.
type Config struct {
	Identity  *identity.Source // of this global node
	Directory Directory
	// Put stores or deletes rows in one transaction, each above its earlier version, and passes them to Apply.
	Put    func(context.Context, ...Row) error
	Ready  func() error     // returns a gRPC status until this node has caught up with its peers
	Now    func() time.Time // nil means time.Now
	Logger *slog.Logger     // nil discards
}

// Directory is what a global node knows of the fleet, also of processes that have not joined.
type Directory interface {
	// Globals returns the global nodes that this one has met, itself first, and the names of the evicted.
	Globals() (met []Process, evicted []string)
	// Routers returns the routers that follow this node.
	Routers() []Process
	// Region describes a region. The result is zero for one that has never been in the list.
	Region(name string) Region
	// AddRegion adds a region to the list, unless it is there.
	AddRegion(ctx context.Context, name string) error
}

// Region is a region of the directory.
type Region struct {
	Generation appreport.Generation
	Listed     bool      // false once it was removed
	Gateways   []Process // as it has reported them
}

// Process is a global node, a router or a gateway.
type Process struct{ Name, GRPC, Gossip string }

// Issuer implements issuerv1.IssuerServiceServer, and answers the join endpoint. Safe for concurrent use.
type Issuer struct {
	issuerv1.UnimplementedIssuerServiceServer
	cfg      Config
	registry *registry
	views    *views
	quotas   *quotas
	guests   *quotas       // of callers that follow only revocations
	turn     chan struct{} // of size 1; full while a call checks rows and then writes
}

// New returns an issuer without rows.
func New(cfg Config) *Issuer {
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	r := newRegistry(cfg.Identity.Authorities)
	q := newQuotas()
	s := &Issuer{cfg: cfg, registry: r, quotas: q, guests: newQuotas(), turn: make(chan struct{}, 1)}
	s.views = newViews(cfg, r, q, s.IsRebuilding)
	return s
}

// Apply takes a stored row. rank orders the versions of one row.
func (s *Issuer) Apply(row Row, rank string) error {
	if row.Kind == kindRevocation && !row.Deleted {
		if err := s.checkRevocationRow(row); err != nil {
			return fmt.Errorf("revocation of %.200s: %w", row.Key, err)
		}
	}
	err := s.registry.apply(row, rank)
	s.views.rowChanged(row)
	return err
}

// Run keeps what followers are told up to date, and this node's certificate valid, until ctx ends.
// It also drops members that have long expired. It returns nil.
func (s *Issuer) Run(ctx context.Context) error {
	var group sync.WaitGroup
	group.Go(func() { s.views.run(ctx) })
	group.Go(func() { s.recheckTrust(ctx) })
	group.Go(func() { s.keepOwnValid(ctx) })
	group.Go(func() { s.dropExpired(ctx) })
	group.Wait()
	return nil
}

// takeTurn locks out the other calls of this node that check rows and then write. Its error is a gRPC status.
func (s *Issuer) takeTurn(ctx context.Context) (release func(), err error) {
	if err := s.cfg.Ready(); err != nil {
		return nil, err
	}
	select {
	case s.turn <- struct{}{}:
		return func() { <-s.turn }, nil
	case <-ctx.Done():
		return nil, status.Error(codes.Unavailable, "this global node is busy with other certificate requests: try again")
	}
}

// put stores rows. Its error is a gRPC status.
func (s *Issuer) put(ctx context.Context, rows ...Row) error {
	if err := s.cfg.Put(ctx, rows...); err != nil {
		return status.Errorf(codes.Unavailable, "this global node cannot write to its database: %v", err)
	}
	return nil
}

func (s *Issuer) fleet() string { return s.cfg.Identity.ID().Fleet }
