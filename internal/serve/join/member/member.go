// Package member is a process's side of the issuer. Join gets the first certificate with a token.
// An Agent then runs beside the role: it renews the certificate, and learns addresses, authorities
// and revocations, which it saves for a start with all global nodes down.
//
// The agent does not rely on the issuer to be right:
//   - It checks the signature of each revocation and list of authorities, and forgets no revocation
//     because a list lacks it.
//   - It takes no list of authorities without that of its own certificate.
//   - It takes no certificate that is worse than the one in use, by its own clock.
//   - It keeps a global node that answers, and a list of addresses never becomes empty.
package member

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/network"
	"github.com/firebreak-dev/firebreak/internal/host/statefile"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

// Config configures an Agent.
type Config struct {
	Identity  *identity.Source    // required; somebody else runs it
	Addresses *issuerv1.Addresses // where others dial this process

	// The addresses of the configuration file. For a global node, Globals is its own address: it
	// follows only itself, so it refuses a peer as soon as it has the revocation.
	Globals, Routers, Seeds []string

	Network network.Network       // nil means the host's network
	Logger  *slog.Logger          // nil discards
	Metrics prometheus.Registerer // nil leaves metrics unregistered
}

// Agent keeps one process in its fleet. Safe for concurrent use.
type Agent struct {
	book     *book
	follower *follower
	renewer  *renewer
	saver    *statefile.Saver
}

// HasJoined reports whether a certificate is from the issuer. Only such a process runs an Agent.
func HasJoined(s *identity.Source) bool { return s.Holder().Host != "" }

// Open reads what the process has learned, and makes its identity refuse the revoked. If the file
// cannot be read, the process begins with its configuration.
func Open(cfg Config) *Agent {
	cfg.Logger, cfg.Network = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler)), network.OrHost(cfg.Network)
	m := newMetrics(cfg.Metrics)
	b := openBook(cfg, m)
	client := &issuerClient{cfg: cfg, globals: b.globals.get, routers: b.routers.get}
	r := newRenewer(cfg, client, m)
	return &Agent{
		book: b, renewer: r,
		follower: &follower{cfg: cfg, issuer: client, book: b, announce: r.announce, metrics: m},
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
			log.Error("learned addresses and revocations not saved: a restart would forget them", "err", err)
		}
	}
}

// Run works until ctx ends. It returns nil: the process goes on, whatever the issuer does.
func (a *Agent) Run(ctx context.Context) error {
	var group sync.WaitGroup
	group.Go(func() { a.follower.run(ctx) })
	group.Go(func() { a.renewer.run(ctx) })
	group.Go(func() { _ = a.saver.Run(ctx) }) // it returns nil
	group.Wait()
	return nil
}

// Globals implements network.Addresses for the gRPC ports of the global nodes.
func (a *Agent) Globals() ([]string, <-chan struct{}) { return a.book.globals.get() }

// Routers implements network.Addresses for the gRPC ports of the routers.
func (a *Agent) Routers() ([]string, <-chan struct{}) { return a.book.routers.get() }

// Seeds implements network.Addresses for the gossip ports of some nodes of this process's cluster.
func (a *Agent) Seeds() ([]string, <-chan struct{}) { return a.book.seeds.get() }
