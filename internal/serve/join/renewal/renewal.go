// Package renewal keeps a process's certificate current, as the client of the issuer. Join gets the
// first certificate with a token. An Agent then runs beside the role: it renews the certificate, and
// learns addresses, authorities and revocations, which it saves for a start with all global nodes
// down.
//
// The agent does not rely on the issuer to be right:
//   - It checks the signature of each revocation and list of authorities, and forgets no revocation
//     because a list lacks it.
//   - It rejects a list of CAs that is missing the CA of its own certificate.
//   - It rejects a certificate that is worse than the one in use, by its own clock.
//   - It keeps a global node that answers, and a list of addresses never becomes empty.
//
// # Files
//
// Beside the certificate X.pem are the host key X.host.key, the previous certificate X.previous.pem,
// and X.learned.json. X.key gets a new key at each renewal, and keeps the previous key after it, so the
// files match even after a crash between the two writes.
//
// # Renewal
//
// A certificate is valid for 90 days, unless --ttl said otherwise. A process renews it after a third of
// that time plus up to a fifteenth, so a fleet runs for at least 54 days without any global node. It also
// renews when the issuing key was replaced, or its address or granted DNS names have changed. After a
// failure it backs off, up to a minute.
//
// It accepts the new certificate only if all of this holds:
//   - It has the same identity and host key, and comes from a CA that the process trusts.
//   - By the process's own clock it is valid, and not yet due for renewal.
//   - It is from a later issuing key, or from the same one and expires no sooner than the one in use.
//
// If a clock is corrected and the certificate is then not valid yet, the process returns to the previous
// one. A global node whose own certificate is not valid signs a new one for itself. Any other process with
// an expired certificate needs a token.
//
// # What a process learns
//
// Each process follows one global node, and switches to another within an hour; a global node follows
// itself. The process saves what it receives in X.learned.json:
//   - Addresses of global nodes, routers and seeds. It uses the configured addresses, minus those that
//     were removed from the fleet, plus the learned ones. An empty list changes nothing. To reach the
//     issuer it always tries the configured addresses too.
//   - Revocations. It checks the signature, keeps the revocation, and closes that peer's connections. A
//     region receives the revocations of its own nodes, and of global nodes, routers, edges and operators.
//     It keeps an operator's signature too, and returns it to global nodes that have lost their data.
//   - The list of CAs. It replaces its file tls.ca if the list is newer, is signed by a CA in that file,
//     and has the CA of its own certificate. It then closes connections that rely on a removed CA.
//
// A revocation names an identity and a host key. For a certificate that the issuer did not create, it
// names only the identity, and applies to every such certificate of that name, including later ones.
//
// # Global nodes with a new address
//
// A process that reaches no global node also tries hints. It accepts only a global node's certificate
// there, and learns all addresses from that node, so a false hint costs one handshake. Hints travel
// only over ports that are open anyway:
//   - A global node tells the routers.
//   - A router tells the gateways of each region whose reports are missing.
//   - A region node asks the gateways of its region. An edge asks its routers and the nodes of its home.
//   - Every process tries a global node on its own host, and the addresses in X.given.json: see [Given].
package renewal

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/host/file/statefile"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/network"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

// Config configures an Agent.
type Config struct {
	Identity  *identity.Source    // required; somebody else runs it
	Addresses *issuerv1.Addresses // where others dial this process
	Home      string              // of an edge; a renewal certifies it if the certificate leaves the home open

	// The addresses of the configuration file. For a global node, Globals is its own address: it
	// follows only itself, so it refuses a peer as soon as it has the revocation.
	Globals, Routers, Seeds []string

	Revoked []Revoked // saved before the process joined; may be nil

	// LocalGlobal returns the address of a global node on this host, or "". It may be nil.
	LocalGlobal func() string

	Network network.Network       // nil means the host's network
	Logger  *slog.Logger          // nil discards
	Metrics prometheus.Registerer // nil leaves metrics unregistered
}

// dial connects to a process of the fleet that has one of the roles.
func (cfg Config) dial(address string, roles ...identity.Role) (*grpc.ClientConn, error) {
	return rpc.DialVia(cfg.Network, address, cfg.Identity, identity.HasRole(cfg.Identity.ID().Fleet, roles...))
}

// Agent keeps one process in its fleet. Safe for concurrent use.
type Agent struct {
	book     *book
	finder   *finder
	follower *follower
	renewer  *renewer
	saver    *statefile.Saver
}

// HasJoined reports whether a certificate is from the issuer. Only such a process runs an Agent.
// Any other runs a revocation.Follower.
func HasJoined(s *identity.Source) bool { return s.Holder().Host != "" }

// Open reads what the process has learned, and makes its identity refuse the revoked. If the file
// cannot be read, the process begins with its configuration.
func Open(cfg Config) *Agent {
	cfg.Logger, cfg.Network = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler)), network.OrHost(cfg.Network)
	m := newMetrics(cfg.Metrics)
	b := openBook(cfg, m)
	r := newRenewer(cfg, b, m)
	find := &finder{cfg: cfg}
	return &Agent{
		book: b, finder: find, renewer: r,
		follower: &follower{cfg: cfg, finder: find, book: b, announce: r.announce, metrics: m, failed: make(chan struct{}, 1)},
		saver: &statefile.Saver{
			File:    statefile.File{Path: LearnedFile(cfg.Identity.Files()), Report: logChanges(cfg.Logger)},
			Content: func(bool) []byte { return b.unsaved() }, Every: 30 * time.Second, Wake: b.changed,
		},
	}
}

// logChanges returns a function that logs a failed save, unless the one before failed too.
func logChanges(log *slog.Logger) func(error) {
	var failing atomic.Bool
	return func(err error) {
		if !failing.Swap(err != nil) && err != nil {
			log.Error("cannot save the learned addresses and revocations: a restart would lose them", "err", err)
		}
	}
}

// Run works until ctx ends. It returns nil: the process goes on, whatever the issuer does.
func (a *Agent) Run(ctx context.Context) error {
	var group sync.WaitGroup
	group.Go(func() { a.follower.run(ctx) })
	group.Go(func() { a.follower.explainRefusals(ctx) })
	group.Go(func() { a.renewer.run(ctx) })
	group.Go(func() { _ = a.saver.Run(ctx) }) // it returns nil
	group.Wait()
	return nil
}

// Find exchanges the addresses of the global nodes with neighbours until ctx ends. Call it beside Run.
func (a *Agent) Find(ctx context.Context, n Neighbours) { a.finder.run(ctx, n) }

// Finder returns the service that answers the neighbours.
func (a *Agent) Finder() issuerv1.FinderServiceServer { return a.finder }

// SeedsToTry is Seeds with those of [Given]. A change of the latter does not close the channel.
func (a *Agent) SeedsToTry() ([]string, <-chan struct{}) {
	seeds, changed := a.Seeds()
	return network.Distinct(seeds, ReadGiven(a.book.cfg.Identity.Files()).Seeds), changed
}

// Globals implements network.Addresses for the gRPC ports of the global nodes.
func (a *Agent) Globals() ([]string, <-chan struct{}) { return a.book.globals.get() }

// Routers implements network.Addresses for the gRPC ports of the routers.
func (a *Agent) Routers() ([]string, <-chan struct{}) { return a.book.routers.get() }

// Seeds implements network.Addresses for the gossip ports of some nodes of this process's cluster.
// For an edge, see Learned.Seeds.
func (a *Agent) Seeds() ([]string, <-chan struct{}) { return a.book.seeds.get() }
