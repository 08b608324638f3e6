package health

import (
	"context"
	"crypto/tls"
	"errors"
	"io/fs"
	"net"
	"sync/atomic"
	"syscall"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/network"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// errStalled comes from a process that hangs, or from a link that drops large packets: those that open a
// connection are small, and those of a handshake are not.
var errStalled = errors.New("the connection opened, but the TLS handshake timed out")

// Dialer asks processes at their addresses. Each request gets a new connection, because an old one
// outlives an expired certificate and a new firewall rule. Safe for concurrent use.
type Dialer struct {
	Network  network.Network  // nil means the host's
	Identity *identity.Source // nil for a command that asks only a unix socket
	Timeout  time.Duration    // of one request; required
}

// Ask is for Config.Ask. If ctx leaves it less than half of its timeout, a timeout proves nothing.
func (d Dialer) Ask(ctx context.Context, t Target, r Request) Answer {
	if d.Identity == nil && !t.Socket {
		return Answer{}
	}
	begun := time.Now()
	ctx, cancel := context.WithTimeout(ctx, d.Timeout)
	defer cancel()
	var a Answer
	err := d.ask(ctx, t, r, &a)
	a.Reach, a.Error = classify(err)
	switch {
	case a.Reach != alarm.NoAnswer || ctx.Err() == nil && status.Code(err) != codes.DeadlineExceeded:
	case time.Since(begun) < d.Timeout/2:
		return Answer{}
	case errors.Is(err, errStalled):
		a.Reach = alarm.Stalled
	default:
		a.Error = "the request timed out"
	}
	return a
}

func (d Dialer) ask(ctx context.Context, t Target, r Request, a *Answer) error {
	conn, err := d.connect(ctx, t, a)
	if err != nil {
		return err
	}
	defer conn.Close()
	if r == Handshake || t.Role != "" && t.Role != a.From.Role && t.Name != "" {
		return nil
	}
	watched := &watchedConn{Conn: conn}
	client, err := rpc.Over(watched)
	if err != nil {
		return err
	}
	defer client.Close()
	err = askStatus(ctx, client, t, r, a)
	if refusal := watched.refusal.Load(); err != nil && refusal != nil {
		return refusal
	}
	return err
}

// connect opens a connection, and puts into a who is at its other end.
func (d Dialer) connect(ctx context.Context, t Target, a *Answer) (net.Conn, error) {
	if t.Socket {
		a.From.Role = alarm.RoleRegion
		return (&net.Dialer{}).DialContext(ctx, "unix", t.Address)
	}
	conn, err := network.OrHost(d.Network).Dial(ctx, t.Address)
	if err != nil {
		return nil, err
	}
	cfg := d.Identity.Client(func(id identity.ID) (err error) {
		a.From, err = TargetOf(id)
		return err
	})
	verify := cfg.VerifyConnection
	cfg.VerifyConnection = func(cs tls.ConnectionState) error {
		err := verify(cs)
		if err != nil && len(cs.PeerCertificates) > 0 && time.Now().After(cs.PeerCertificates[0].NotAfter) {
			a.CertificateEnds = cs.PeerCertificates[0].NotAfter
		}
		return err
	}
	secure := tls.Client(conn, cfg)
	if err := secure.HandshakeContext(ctx); err != nil {
		conn.Close()
		if ctx.Err() != nil {
			return nil, errStalled
		}
		return nil, err
	}
	return secure, nil
}

// TargetOf returns the role, region and name of the process that has an identity.
func TargetOf(id identity.ID) (Target, error) {
	switch id.Role {
	case identity.Node, identity.Gateway:
		return Target{Role: alarm.RoleRegion, Region: id.Region, Name: id.Name}, nil
	case identity.Global:
		return Target{Role: alarm.RoleGlobal, Name: id.Name}, nil
	case identity.Router:
		return Target{Role: alarm.RoleRouter, Name: id.Name}, nil
	}
	return Target{}, errors.New("the process at this address is not a Firebreak node or router")
}

func askStatus(ctx context.Context, conn *grpc.ClientConn, t Target, r Request, a *Answer) (err error) {
	switch a.From.Role {
	case alarm.RoleGlobal:
		directory := globalv1.NewDirectoryServiceClient(conn)
		if a.Status, err = directory.Status(ctx, &globalv1.StatusRequest{KnownHosts: []byte(t.KnownHosts)}); err == nil && r == WithRegions {
			list, _ := directory.ListRegions(ctx, &globalv1.ListRegionsRequest{}) // a node that does not serve refuses this
			a.Regions = list.GetRegions()
		}
	case alarm.RoleRouter:
		a.Status, err = routerv1.NewRouterServiceClient(conn).Status(ctx, &routerv1.StatusRequest{})
	default:
		var s *regionv1.StatusResponse
		s, err = regionv1.NewRegionServiceClient(conn).Status(ctx, &regionv1.StatusRequest{Nodes: r == WithPeers})
		if a.Status = s; a.From.Region == "" { // a unix socket has no certificate
			a.From.Region = s.GetRegion()
		}
	}
	return err
}

// watchedConn remembers that the server has refused our certificate. In TLS 1.3 it says so only after
// the handshake, and gRPC hides that.
type watchedConn struct {
	net.Conn
	refusal atomic.Pointer[net.OpError]
}

func (c *watchedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if alert, ok := errors.AsType[*net.OpError](err); ok && rpc.IsAlert(alert) {
		c.refusal.Store(alert)
	}
	return n, err
}

// Write looks for a refusal if the server has closed the connection already.
func (c *watchedConn) Write(b []byte) (int, error) {
	n, err := c.Conn.Write(b)
	if err != nil {
		_, _ = c.Read(make([]byte, 1))
	}
	return n, err
}

// classify returns what an error shows, and its text without the address.
func classify(err error) (alarm.Reach, string) {
	if err == nil {
		return alarm.Answered, ""
	}
	if errors.Is(err, identity.ErrRevoked) {
		return alarm.Revoked, "its certificate was revoked"
	}
	refused, plain := rpc.Explain(err)
	text := status.Convert(plain).Message()
	switch code := status.Code(err); {
	case refused, code == codes.PermissionDenied, code == codes.Unauthenticated:
		return alarm.Denied, text
	case errors.Is(err, syscall.ECONNREFUSED), errors.Is(err, fs.ErrNotExist):
		return alarm.Closed, text
	}
	return alarm.NoAnswer, text
}
