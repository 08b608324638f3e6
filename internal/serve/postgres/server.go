// Package postgres serves PostgreSQL's wire protocol, so that its tools and drivers can read a
// fleet and write at a node. Statements are in SQLite's dialect: see package dialect.
//
// It guarantees:
//
//   - A client gets a value exactly, or an error. The whole result is computed before its first row
//     is sent: see [Result].
//   - A transaction holds nothing until its first write. From then on it holds the node's write
//     lock, at most for the node's write limit.
//   - An error ends a statement and its transaction. Only a broken protocol ends the session.
//   - Connections, messages, what a session holds, and every wait are bounded.
//
// The protocol: https://www.postgresql.org/docs/15/protocol.html
package postgres

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/subtle"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/network"
	"github.com/firebreak-dev/firebreak/internal/serve/access"
	"github.com/firebreak-dev/firebreak/internal/serve/httpd"
	"github.com/firebreak-dev/firebreak/internal/serve/postgres/sqlstate"
)

// Limits of a server. docs/reference/postgres.md lists them.
const (
	maxSessions    = 256
	maxStarting    = 256 // connections that have not logged in yet, beyond the sessions
	maxMessage     = 4 << 20
	sessionMemory  = 64 << 20 // for statements, their parameters and small results
	serverMemory   = 512 << 20
	sessionDisk    = 256 << 20 // for large results
	serverDisk     = 1 << 30
	startupTimeout = 10 * time.Second
	sendTimeout    = time.Minute // for a client that does not read
	idleTimeout    = time.Hour
	acceptPause    = 100 * time.Millisecond // after an error, such as a lack of file descriptors
)

// Port is the part of a server's configuration that operators set.
type Port struct {
	Listen string // host:port, of loopback unless TLS is set; empty means none
	TLS    bool   // require TLS, with the certificate of the process; clients may show one of the fleet
	Token  string // password of clients without a certificate. If empty, a port with TLS refuses them, and one without admits them
}

// Config configures a Server.
type Config struct {
	Port
	Name     string           // key of the port in the configuration file, for errors and metrics
	Identity *identity.Source // required with TLS
	Release  string           // version of the program
	Dir      string           // for the files of large results

	Reader Reader
	Router bool       // Reader asks regions
	Writer *sqlite.DB // nil makes the port read-only

	Network network.Network       // nil means the host's network
	Logger  *slog.Logger          // nil discards
	Metrics prometheus.Registerer // nil leaves metrics unregistered
}

// Server is an open listener. Safe for concurrent use.
type Server struct {
	// Set by Open, then constant.
	cfg          Config
	listener     net.Listener
	tls          *tls.Config // nil without TLS
	metrics      *metrics
	memory, disk *budget

	mu       sync.Mutex
	sessions map[uint32]*session // by the process id that the client was told
	lastID   uint32
}

// Open opens the listener. Call Run to serve it, or Close if it never runs.
func Open(cfg Config) (*Server, error) {
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	s := &Server{
		cfg: cfg, metrics: newMetrics(cfg.Metrics, cfg.Name), sessions: map[uint32]*session{},
		memory: &budget{what: "the statements and results of all sessions", limit: serverMemory},
		disk:   &budget{what: "the unread results of all sessions", limit: serverDisk},
	}
	var err error
	if cfg.TLS {
		s.tls = cfg.Identity.Optional(access.Accept(cfg.Identity.ID()), "postgresql")
	} else {
		err = httpd.CheckLoopback(cfg.Listen)
	}
	if err == nil {
		s.listener, err = network.OrHost(cfg.Network).Listen(cfg.Listen)
	}
	if err != nil {
		return nil, fmt.Errorf("%s.listen: %w", cfg.Name, err)
	}
	return s, nil
}

// Addr returns the address of the listener; empty if s is nil.
func (s *Server) Addr() string {
	if s == nil {
		return ""
	}
	return s.listener.Addr().String()
}

// Close closes the listener of a Server that never ran.
func (s *Server) Close() error { return s.listener.Close() }

// Run serves until ctx ends. It then ends all sessions, and rolls back their transactions.
func (s *Server) Run(ctx context.Context) error {
	defer context.AfterFunc(ctx, func() { _ = s.listener.Close() })()
	var all sync.WaitGroup
	defer all.Wait()
	open := make(chan struct{}, maxSessions+maxStarting) // one element for each connection
	for {
		conn, err := s.listener.Accept()
		switch {
		case errors.Is(err, net.ErrClosed) || err != nil && ctx.Err() != nil:
			return nil
		case err != nil:
			s.cfg.Logger.Warn("PostgreSQL port cannot accept a connection", "err", err)
			select {
			case <-time.After(acceptPause):
			case <-ctx.Done():
			}
			continue
		}
		select {
		case open <- struct{}{}:
			all.Go(func() {
				defer func() { <-open }()
				newSession(s, conn).serve(ctx)
			})
		default:
			s.metrics.refused.WithLabelValues("limit").Inc()
			_ = conn.Close()
		}
	}
}

// add gives a session its key, by which its client cancels a statement.
func (s *Server) add(session *session) error {
	secret := make([]byte, 4)
	_, _ = rand.Read(secret) // never fails
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.sessions) >= maxSessions {
		s.metrics.refused.WithLabelValues("limit").Inc()
		return sqlstate.TooManyConnections.Errorf("connection limit reached (%d)", maxSessions).WithHint("Close idle connections, or use a smaller pool.")
	}
	for s.lastID = s.lastID%(1<<31-1) + 1; s.sessions[s.lastID] != nil; {
		s.lastID++
	}
	session.key = pgproto3.BackendKeyData{ProcessID: s.lastID, SecretKey: secret}
	s.sessions[s.lastID] = session
	s.metrics.sessions.Inc()
	return nil
}

func (s *Server) remove(session *session) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.sessions, session.key.ProcessID)
	s.metrics.sessions.Dec()
}

// cancel cancels the statement that a session runs, if the request has its key.
func (s *Server) cancel(req *pgproto3.CancelRequest) {
	s.mu.Lock()
	session := s.sessions[req.ProcessID]
	s.mu.Unlock()
	if session != nil && subtle.ConstantTimeCompare(session.key.SecretKey, req.SecretKey) == 1 {
		if cancel := session.cancel.Load(); cancel != nil {
			(*cancel)()
		}
	}
}
