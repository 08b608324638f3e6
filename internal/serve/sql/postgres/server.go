// Package postgres serves PostgreSQL's wire protocol, so that its tools and drivers can read a
// fleet and write at a node. Statements are in SQLite's dialect: see package pgrewrite.
//
// It guarantees:
//
//   - A client gets a value exactly, or an error. The whole result is computed before its first row
//     is sent: see [Result].
//   - A transaction holds nothing until its first write. From then on it holds the node's write
//     lock, at most for the node's write limit.
//   - An error ends a statement, and its transaction up to a savepoint. Only a broken protocol ends
//     the session.
//   - Connections, messages, what a session holds, and every wait are bounded.
//
// The subpackages translate between PostgreSQL and SQLite:
//
//	pgrewrite  prepares a client's statement for SQLite, and infers its types
//	pgvalue    converts values to and from PostgreSQL's text and binary forms
//	pgcatalog  answers what clients ask about the server and its tables
//	sqlstate   gives errors PostgreSQL's codes
//
// # Login
//
// User names are ignored. A port without TLS listens only on loopback. Without a password, it admits
// those whom the node's socket admits. A client with a certificate of the fleet has the rights of its role,
// so only an operator writes. Its sessions end when the certificate expires or is revoked. Other clients
// prove that they know the password with SCRAM-SHA-256, which they may bind to the server's certificate.
// Failed logins are logged. The password allows everything that its port allows, and is read once, when the process starts.
//
// # On a router
//
// In the database merged, a SELECT runs once over the rows of all regions, and its result gets no added
// column. PRAGMA and EXPLAIN still run in each region. The only other database is regions:
//
// Each region runs the whole SELECT, with its GROUP BY, ORDER BY and LIMIT. The router adds the column
// region in front of each row, or fleet_region if the result has that name already, and sends the regions
// in the order of their names. The SELECT cannot refer to that column; the setting firebreak.reduce can. The
// router alone answers a statement without FROM.
//
// A partial answer is the error 58000, before any row. With firebreak.partial on, the client gets the
// rows, also those of a stale region, and a warning. If no region answers, that is still an error. A region
// runs a SELECT for at most 5 s, and is left out of the answer if it has more than 100,000 rows or 32 MiB.
// A router runs at most 64 SELECTs in one region, including those over gRPC and HTTP.
//
// # On a node
//
// Statements of one query commit together, and an error rolls the whole transaction back. Until its first
// write, each SELECT of a transaction sees the latest rows (READ COMMITTED). BEGIN IMMEDIATE takes the write
// lock immediately; it locks no other node.
//
// ROLLBACK TO fails if the writes before the savepoint are gone: after the time limit, a canceled
// statement or INSERT OR ROLLBACK. COMMIT is then an error too. Ownership and the size of rows are checked
// at the commit, so no savepoint catches these errors.
//
// A transaction that holds the lock for more than a second is rolled back, and its next statement fails with
// 25P04. One that writes many replicated rows gets more time, until it pauses for a second. However many
// clients sleep in transactions, the node's other writes wait for only one of them. A node that has not
// caught up with its region answers with a warning.
//
// # Cursors and COPY
//
// DECLARE and COPY TO STDOUT run their query as any SELECT, with its coverage and limits. A cursor holds the
// result, so it sees no later write and occupies no connection to the database. It moves only forward.
// Binary COPY has the types that Describe reports for its query.
//
// # Types
//
// A column's expected type comes from the declared types and from the functions in the statement. If a value
// does not fit it, the column gets the first of these that holds all values exactly: bigint, double
// precision (integers up to 2^53), numeric, bytea, text. A column is boolean only if that was expected.
// Some drivers ask for the types before a prepared statement runs. An expression of unknown type is then
// text, and a value that does not fit is the error 42804. Text that is not UTF-8, or has a NUL byte, is 22021.
//
// A parameter without a type gets the type of the value that it is compared with or assigned to. So does a
// quoted string that is a number, a boolean or a bytea, because some drivers quote all values. If that type
// is unknown too, pgx and asyncpg send text, and node-postgres a number if it looks like one; = with a JSON
// value matches both 80 and "80". A timestamp becomes text in UTC, as datetime() writes it, and is rejected
// for an integer column. An array outside of ANY and ALL becomes a JSON list.
//
// # Catalog
//
// All tables are in the schema public, and the server reports version 15.0. A router lists the tables of
// all regions that answer, and warns of the others. If regions differ about a table, it shows the definition
// with the most columns.
//
// # Limits
//
// Beyond its first 256 KiB, a result waits in a temporary file in the data directory, so a slow reader delays no
// one. A node's result has at most 1,000,000 rows and 256 MiB, and RETURNING 64 MiB. SQL text has at most
// 1 MiB on a node and 64 KiB on a router. A SELECT, or the wait for the write lock, may take 5 s;
// statement_timeout allows up to a minute. The limits of sessions and ports are the constants below.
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
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/xdg-go/scram"
	"golang.org/x/time/rate"

	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite/mergedsql"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/network"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/serve/accesstable"
	"github.com/firebreak-dev/firebreak/internal/serve/httpd"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/sqlstate"
)

// Limits of a server.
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
	loginLogBurst  = 20                     // failed logins in the log; after these, one each second
)

// Port is the part of a server's configuration that operators set.
type Port struct {
	Listen string // host:port, of loopback unless TLS is set; empty means none
	TLS    bool   // require TLS, with the certificate of the process; clients may show one of the fleet
	Token  string // password of clients without a certificate. If empty, a port with TLS refuses them, and one without admits the users of Socket
}

// Config configures a Server.
type Config struct {
	Port
	Name     string           // key of the port in the configuration file, for errors and metrics
	Identity *identity.Source // required with TLS
	Release  string           // version of the program
	Dir      string           // for the files of large results
	Socket   string           // of the node; may be empty

	Reader Reader
	Router bool       // Reader asks regions
	Writer *sqlite.DB // nil makes the port read-only

	// Statements runs the statements that need no Reader. Nil means an engine for this port alone.
	Statements *mergedsql.Engine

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
	verifier     *scram.Server // nil without a token
	loginLog     *rate.Limiter

	unlogged atomic.Int64 // failed logins since the last one in the log

	mu       sync.Mutex
	sessions map[uint32]*session // by the process id that the client was told
	lastID   uint32
}

// Open opens the listener. Call Run to serve it, or Close if it never runs.
func Open(cfg Config) (*Server, error) {
	if cfg.Statements == nil {
		cfg.Statements = mergedsql.New(cfg.Dir)
	}
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	s := &Server{
		cfg: cfg, metrics: newMetrics(cfg.Metrics, cfg.Name), sessions: map[uint32]*session{},
		memory: &budget{what: "the statements and results of all sessions", limit: serverMemory},
		disk:   &budget{what: "the unread results of all sessions", limit: serverDisk},

		loginLog: rate.NewLimiter(1, loginLogBurst),
	}
	var err error
	if cfg.Token != "" {
		if s.verifier, err = newVerifier(cfg.Token); err != nil {
			return nil, fmt.Errorf("%s.token_file: %w", cfg.Name, err)
		}
	}
	if cfg.TLS {
		s.tls = cfg.Identity.Optional(accesstable.Accept(cfg.Identity.ID()), "postgresql")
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
	loopback := &accesstable.Loopback{File: cmp.Or(s.cfg.Socket, s.cfg.Dir), Table: s.cfg.Name}
	for {
		conn, err := s.listener.Accept()
		switch {
		case errors.Is(err, net.ErrClosed) || err != nil && ctx.Err() != nil:
			return nil
		case err != nil:
			s.cfg.Logger.Warn("PostgreSQL port cannot accept a connection", "err", err)
			_ = backoff.Wait(ctx, acceptPause) // the next Accept fails if ctx has ended
			continue
		}
		select {
		case open <- struct{}{}:
			session := newSession(s, conn)
			session.checkUser = loopback.Accepted(conn)
			all.Go(func() {
				defer func() { <-open }()
				session.serve(ctx)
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
