package postgres

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"strings"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/accesstable"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/sqlstate"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

const (
	maxPassword  = 16 << 10
	tlsHandshake = 0x16 // the first byte of TLS
)

// errHangUp ends a connection without a message.
var errHangUp = errors.New("connection closed")

// start reads the first messages of a connection, and logs the client in.
func (s *session) start() error {
	hello, err := s.readStartup()
	if err != nil {
		return err
	}
	var unknown []string
	for name := range hello.Parameters {
		if strings.HasPrefix(name, "_pq_.") {
			unknown = append(unknown, name)
		}
	}
	if hello.ProtocolVersion != pgproto3.ProtocolVersion30 || len(unknown) > 0 {
		s.send(&pgproto3.NegotiateProtocolVersion{NewestMinorProtocol: pgproto3.ProtocolVersion30, UnrecognizedOptions: unknown})
	}
	s.user = cmp.Or(hello.Parameters["user"], "firebreak")
	s.database = cmp.Or(hello.Parameters["database"], s.user)
	if err := s.logIn(); err != nil {
		s.server.recordFailedLogin(s.raw.RemoteAddr(), err)
		return err
	}
	if err := s.checkDatabase(); err != nil {
		return err
	}
	s.in.SetMaxBodyLen(maxMessage)
	s.settings, err = newSettings(s.server.cfg.Router, s.readOnly != "", s.database, hello.Parameters)
	return err
}

// readStartup returns the startup message. A client may first ask for encryption, or begin with TLS
// at once, or only cancel a statement.
func (s *session) readStartup() (*pgproto3.StartupMessage, error) {
	var first [1]byte
	if _, err := io.ReadFull(s.conn, first[:]); err != nil {
		return nil, errHangUp
	}
	s.use(replayedConn{s.conn, io.MultiReader(bytes.NewReader(first[:]), s.conn)})
	if first[0] == tlsHandshake {
		if err := s.startTLS(); err != nil {
			return nil, err
		}
	}
	for range 3 { // GSS, TLS, and the message itself
		message, err := receiveStartup(s.conn)
		if err != nil {
			return nil, sqlstate.ProtocolViolation.Errorf("this port supports only version 3 of the PostgreSQL protocol: %v", err)
		}
		switch m := message.(type) {
		case *pgproto3.StartupMessage:
			return m, nil
		case *pgproto3.CancelRequest:
			s.server.cancel(m)
			return nil, errHangUp
		}
		answer := "N"
		if _, ok := message.(*pgproto3.SSLRequest); ok && s.server.tls != nil && s.secure == nil {
			answer = "S"
		}
		s.out = append(s.out, answer...)
		if err = s.flush(); err == nil && answer == "S" {
			err = s.startTLS()
		}
		if err != nil {
			return nil, err
		}
	}
	return nil, errHangUp
}

// receiveStartup reads exactly one of the messages that can begin a connection. All minor versions of
// protocol 3 have the same startup message, but pgproto3 decodes only those that it knows.
func receiveStartup(conn io.Reader) (pgproto3.FrontendMessage, error) {
	var head [8]byte
	if _, err := io.ReadFull(conn, head[:]); err != nil {
		return nil, err
	}
	size := int64(binary.BigEndian.Uint32(head[:]))
	version := binary.BigEndian.Uint32(head[4:])
	if version>>16 == 3 {
		binary.BigEndian.PutUint32(head[4:], pgproto3.ProtocolVersion30)
	}
	whole := io.LimitReader(io.MultiReader(bytes.NewReader(head[:]), conn), size)
	message, err := pgproto3.NewBackend(whole, nil).ReceiveStartupMessage()
	if hello, ok := message.(*pgproto3.StartupMessage); ok {
		hello.ProtocolVersion = version
	}
	return message, err
}

// replayedConn is a connection whose first byte is read again.
type replayedConn struct {
	net.Conn
	reader io.Reader
}

func (c replayedConn) Read(b []byte) (int, error) { return c.reader.Read(b) }

// use makes the session read and write conn. Nothing was read ahead, so plain text that someone has
// added before the handshake never counts as encrypted.
func (s *session) use(conn net.Conn) {
	s.conn, s.in = conn, pgproto3.NewBackend(conn, nil)
	s.in.SetMaxBodyLen(maxPassword)
}

func (s *session) startTLS() error {
	if s.server.tls == nil {
		return errHangUp
	}
	conn := tls.Server(s.conn, s.tlsConfig())
	if conn.Handshake() != nil {
		s.server.metrics.refused.WithLabelValues("login").Inc()
		return errHangUp // the identity logs a refused certificate
	}
	s.secure = new(conn.ConnectionState())
	if chain := s.secure.PeerCertificates; len(chain) > 0 {
		s.use(s.server.cfg.Identity.GuardConn(conn, s.raw, chain))
	} else {
		s.use(conn)
	}
	return nil
}

// logIn checks the client's certificate or password, and decides whether it may write.
func (s *session) logIn() error {
	cfg := s.server.cfg
	s.caller = "postgres:" + s.raw.RemoteAddr().String()
	switch {
	case cfg.Router:
		s.readOnly = "A router is read-only. Write to the PostgreSQL port of a region node."
	case cfg.Writer == nil:
		s.readOnly = "This port is read-only. Write to the port set in postgres.listen."
	}
	switch {
	case cfg.TLS && s.secure == nil:
		return sqlstate.NotAuthorized.Errorf("this port requires TLS").WithHint("Connect with sslmode=verify-full, and the fleet's ca.pem as sslrootcert.")
	case cfg.TLS && len(s.secure.PeerCertificates) > 0:
		return s.checkRole()
	case cfg.Token != "":
		return s.checkPassword()
	case cfg.TLS:
		return sqlstate.NotAuthorized.Errorf("this port requires a client certificate of the fleet").
			WithHint("Connect with sslcert and sslkey, or set %s.token_file to allow a password.", cfg.Name)
	}
	if err := s.checkUser(); err != nil {
		return sqlstate.NotAuthorized.Errorf("%v", err)
	}
	return nil
}

// checkRole gives a certificate the rights that it has over gRPC.
func (s *session) checkRole() error {
	id, err := identity.FromCertificate(s.secure.PeerCertificates[0])
	read := regionv1.RegionService_Query_FullMethodName
	if s.server.cfg.Router {
		read = routerv1.RouterService_Query_FullMethodName
	}
	if err != nil || !accesstable.Allowed(id.Role, read) {
		return sqlstate.NotAuthorized.Errorf("role %v may not read rows", id.Role).WithHint("Use the certificate of a reader or an operator.")
	}
	if err := accesstable.CheckTables(s.secure.PeerCertificates[0]); err != nil {
		return sqlstate.NotAuthorized.Errorf("%v", err)
	}
	if !accesstable.Allowed(id.Role, regionv1.RegionService_Exec_FullMethodName) {
		s.readOnly = cmp.Or(s.readOnly, "Role "+id.Role.String()+" is read-only. Write with an operator's certificate.")
	}
	s.caller = id.String()
	s.expires = s.secure.PeerCertificates[0].NotAfter
	return nil
}

// recordFailedLogin counts a login that failed, and logs it unless the client has only hung up.
func (s *Server) recordFailedLogin(peer net.Addr, err error) {
	s.metrics.refused.WithLabelValues("login").Inc()
	switch {
	case errors.Is(err, errHangUp):
	case s.loginLog.Allow():
		s.cfg.Logger.Warn("PostgreSQL login failed", "port", s.cfg.Name, "peer", peer.String(), "err", err, "unlogged", s.unlogged.Swap(0))
	default:
		s.unlogged.Add(1)
	}
}
