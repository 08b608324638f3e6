package postgres

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"os"
	"runtime/debug"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/xdg-go/scram"

	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/sqlstate"
)

const (
	sendBuffer  = 64 << 10
	stopTimeout = time.Second // for a session to tell its client that the server stops
)

// session is one connection. One goroutine owns it.
type session struct {
	// Constant once the client has logged in.
	server         *Server
	raw, conn      net.Conn             // conn is raw, or TLS over it
	secure         *tls.ConnectionState // nil without TLS
	binding        scram.ChannelBinding // to the server's certificate; zero if there is none
	expires        time.Time            // of the client's certificate; zero without one
	checkUser      func() error         // for a port without TLS and token
	in             *pgproto3.Backend
	key            pgproto3.BackendKeyData
	user, database string
	caller         string
	readOnly       string // why the client may not write; empty if it may
	memory, disk   *budget

	cancel atomic.Pointer[context.CancelFunc] // of the current message; the server calls it

	out      []byte // messages that are not sent yet
	broken   error  // why nothing can be sent any more
	skipping bool   // after an error in the extended protocol, until Sync

	settings    *settings
	transaction transaction
	tables      tables
	statements  map[string]*statement
	portals     map[string]*portal // including cursors

	lastPortal      int64 // number of the latest portal
	committedPortal int64 // lastPortal at the latest commit
}

func newSession(server *Server, conn net.Conn) *session {
	return &session{
		server: server, raw: conn, conn: conn, statements: map[string]*statement{}, portals: map[string]*portal{},
		memory: &budget{what: "the statements and results of this session", limit: sessionMemory, whole: server.memory},
		disk:   &budget{what: "the unread results of this session", limit: sessionDisk, whole: server.disk},
	}
}

// serve runs the session until its client leaves or ctx ends.
func (s *session) serve(ctx context.Context) {
	defer func() { _ = s.conn.Close() }()
	defer context.AfterFunc(ctx, func() {
		_ = s.raw.SetReadDeadline(time.Now())
		time.AfterFunc(stopTimeout, func() { _ = s.raw.Close() })
	})()
	err := s.run(ctx)
	if ctx.Err() != nil && s.settings != nil {
		err = sqlstate.ShuttingDown.Errorf("the server is stopping")
	}
	if e, ok := errors.AsType[*sqlstate.Error](err); ok {
		s.sendError("FATAL", e)
		_ = s.flush() // the connection ends anyway
	}
}

// run returns why the session has ended.
func (s *session) run(ctx context.Context) (err error) {
	defer func() {
		if p := recover(); p != nil {
			s.server.cfg.Logger.Error("PostgreSQL session panicked", "panic", p, "stack", string(debug.Stack()))
			err = sqlstate.Internal.Errorf("internal error, see the server's log")
		}
	}()
	_ = s.raw.SetDeadline(time.Now().Add(startupTimeout))
	if ctx.Err() != nil {
		return errHangUp
	}
	if err := s.start(); err != nil {
		return err
	}
	if err := s.server.add(s); err != nil {
		return err
	}
	defer s.server.remove(s)
	defer s.release()
	s.send(&pgproto3.AuthenticationOk{})
	s.send(&s.key)
	for err = s.ready(); err == nil; {
		var message pgproto3.FrontendMessage
		if message, err = s.receive(ctx); err == nil {
			err = s.handle(ctx, message)
		}
	}
	return err
}

// release frees all that the session holds.
func (s *session) release() {
	s.rollback()
	s.closePortalsAfter(0)
	s.closeStatements()
}

func (s *session) receive(ctx context.Context) (pgproto3.FrontendMessage, error) {
	deadline := time.Now().Add(idleTimeout)
	if s.isExpiredAt(deadline) {
		deadline = s.expires
	}
	_ = s.raw.SetReadDeadline(deadline)
	if ctx.Err() != nil { // the deadline above may have replaced that of the stop
		return nil, errHangUp
	}
	message, err := s.in.Receive()
	if large, ok := errors.AsType[*pgproto3.ExceededMaxBodyLenErr](err); ok {
		return nil, sqlstate.OverLimit.Errorf("a message of %d bytes is over the limit of %d", large.ActualBodyLen, maxMessage).
			WithHint("Send the rows in several statements.")
	}
	switch {
	case s.isExpiredAt(time.Now()):
		return nil, sqlstate.NotAuthorized.Errorf("the certificate of this session expired at %s", s.expires.UTC().Format(time.RFC3339)).
			WithHint("Connect again with a renewed certificate.")
	case errors.Is(err, os.ErrDeadlineExceeded):
		return nil, sqlstate.IdleTimeout.Errorf("the session was idle for %v", idleTimeout)
	case err != nil:
		return nil, sqlstate.ProtocolViolation.Errorf("invalid message: %v", err)
	}
	return message, nil
}

func (s *session) isExpiredAt(t time.Time) bool { return !s.expires.IsZero() && !t.Before(s.expires) }

// handle answers one message. An error ends the session.
func (s *session) handle(ctx context.Context, message pgproto3.FrontendMessage) error {
	switch message.(type) {
	case *pgproto3.Terminate:
		return errHangUp
	case *pgproto3.Flush:
		return s.flush()
	case *pgproto3.Sync:
		s.skipping = false
		s.report(s.endImplicit(ctx))
		return s.ready()
	case *pgproto3.CopyData, *pgproto3.CopyDone, *pgproto3.CopyFail:
		return nil // some clients send these before they learn that COPY FROM was refused
	}
	if s.skipping {
		return nil
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	s.cancel.Store(&cancel)
	switch m := message.(type) {
	case *pgproto3.Query:
		s.report(s.simpleQuery(ctx, m.String))
		return s.ready()
	case *pgproto3.FunctionCall:
		s.report(sqlstate.NotSupported.Errorf("function calls and large objects are not supported"))
		return s.ready()
	}
	if err := s.extended(ctx, message); err != nil {
		s.skipping = true
		s.report(err)
		return s.flush()
	}
	return s.broken
}

// report sends the error of a statement, and aborts the transaction. Err may be nil.
func (s *session) report(err error) {
	if err != nil {
		s.abort()
		s.sendError("ERROR", errorOf(err))
	}
}

func (s *session) sendError(severity string, e *sqlstate.Error) {
	s.server.metrics.errors.WithLabelValues(string(e.Code)).Inc()
	s.send(new(response(severity, e)))
}

func (s *session) warn(w *sqlstate.Error) {
	s.send(new(pgproto3.NoticeResponse(response("WARNING", w))))
}

// ready tells the client that it may send the next statement.
func (s *session) ready() error {
	for name, value := range s.settings.unreported() {
		s.send(&pgproto3.ParameterStatus{Name: name, Value: value})
	}
	s.send(&pgproto3.ReadyForQuery{TxStatus: s.transaction.status()})
	return s.flush()
}

// send queues a message. If it cannot be sent, the next flush fails.
func (s *session) send(message pgproto3.BackendMessage) {
	if s.broken == nil {
		s.out, s.broken = message.Encode(s.out)
	}
	if len(s.out) >= sendBuffer {
		_ = s.flush() // broken keeps the error
	}
}

func (s *session) flush() error {
	if s.broken == nil && len(s.out) > 0 {
		_ = s.raw.SetWriteDeadline(time.Now().Add(sendTimeout))
		_, s.broken = s.conn.Write(s.out)
	}
	if s.out = s.out[:0]; cap(s.out) > 2*sendBuffer {
		s.out = nil
	}
	return s.broken
}
