package rpc

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/network"
)

// reconnect sets the waits between attempts to connect to one address.
var reconnect = grpc.ConnectParams{
	Backoff:           backoff.Config{BaseDelay: 100 * time.Millisecond, Multiplier: 1.6, Jitter: 0.5, MaxDelay: 5 * time.Second},
	MinConnectTimeout: 3 * time.Second,
}

// Patient gives a handshake 20 s instead of 3. It suits a caller that has no other server to
// try, and knows that this one answers: an overloaded host needs that time.
func Patient() grpc.DialOption {
	return grpc.WithConnectParams(grpc.ConnectParams{Backoff: reconnect.Backoff, MinConnectTimeout: 20 * time.Second})
}

// Dial returns a connection to host:port. expect decides on the server's
// identity. Dial does not connect yet.
func Dial(addr string, id *identity.Source, expect func(identity.ID) error, more ...grpc.DialOption) (*grpc.ClientConn, error) {
	if _, _, err := net.SplitHostPort(addr); err != nil {
		return nil, fmt.Errorf("dial: %w", err)
	}
	return dial("dns:///"+addr, addr, guardedTLS{credentials.NewTLS(id.Client(expect)), id}, more...)
}

// DialVia does the same over the network via.
func DialVia(via network.Network, addr string, id *identity.Source, expect func(identity.ID) error) (*grpc.ClientConn, error) {
	return Dial(addr, id, expect, grpc.WithContextDialer(via.Dial))
}

// DialUnresolved is DialVia for a network that resolves names itself, perhaps on another host.
func DialUnresolved(via network.Network, addr string, id *identity.Source, expect func(identity.ID) error, more ...grpc.DialOption) (*grpc.ClientConn, error) {
	return dial("passthrough:///"+addr, addr, guardedTLS{credentials.NewTLS(id.Client(expect)), id}, append(more, grpc.WithContextDialer(via.Dial))...)
}

// DialSocket returns a connection to a unix socket of this host.
func DialSocket(path string, more ...grpc.DialOption) (*grpc.ClientConn, error) {
	return dial("unix:"+path, path, insecure.NewCredentials(), more...)
}

// Over returns a gRPC connection over one that is open and authenticated. It cannot connect again.
func Over(conn net.Conn) (*grpc.ClientConn, error) {
	var used atomic.Bool
	return dial("passthrough:///firebreak", conn.RemoteAddr().String(), insecure.NewCredentials(), grpc.WithContextDialer(func(context.Context, string) (net.Conn, error) {
		if used.Swap(true) {
			return nil, net.ErrClosed
		}
		return conn, nil
	}))
}

// dial returns a connection to a target of gRPC. Its errors name the server by address.
func dial(target, address string, creds credentials.TransportCredentials, more ...grpc.DialOption) (*grpc.ClientConn, error) {
	options := slices.Concat([]grpc.DialOption{
		grpc.WithTransportCredentials(creds),
		grpc.WithConnectParams(reconnect),
		grpc.WithStaticStreamWindowSize(streamWindow),
		grpc.WithStaticConnWindowSize(connWindow),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(MaxMessage), grpc.MaxCallSendMsgSize(MaxMessage)),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: pingAfter, Timeout: pingTimeout, PermitWithoutStream: true}),
		grpc.WithDisableServiceConfig(), // a DNS record must not configure our clients
		grpc.WithNoProxy(),              // HTTPS_PROXY is for destinations outside the fleet
	}, UpgradeHint(address), more)
	conn, err := grpc.NewClient(target, options...)
	if err != nil {
		return nil, fmt.Errorf("dial %s: %w", target, err)
	}
	return conn, nil
}

// guardedTLS is the TLS transport of a client. It closes a connection when the server is revoked.
type guardedTLS struct {
	credentials.TransportCredentials
	source *identity.Source
}

func (c guardedTLS) ClientHandshake(ctx context.Context, to string, raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	conn, info, err := c.TransportCredentials.ClientHandshake(ctx, to, raw)
	if err != nil {
		return nil, nil, err
	}
	return c.source.GuardConn(conn, raw, info.(credentials.TLSInfo).State.PeerCertificates), info, nil
}

func (c guardedTLS) Clone() credentials.TransportCredentials {
	return guardedTLS{c.TransportCredentials.Clone(), c.source}
}

// hostOnly is a server's transport on a unix socket. It refuses connections over IP,
// so that a server without TLS is never open to a network.
type hostOnly struct {
	credentials.TransportCredentials
}

var errNotLocal = errors.New("a server without TLS does not accept connections over IP")

type hostInfo struct {
	credentials.CommonAuthInfo
	process string // at the other end; empty if it is unknown
}

func (hostInfo) AuthType() string { return "host" }

func (hostOnly) ServerHandshake(conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	if _, isTCP := conn.LocalAddr().(*net.TCPAddr); isTCP {
		return nil, nil, errNotLocal
	}
	return conn, hostInfo{credentials.CommonAuthInfo{SecurityLevel: credentials.PrivacyAndIntegrity}, peerProcess(conn)}, nil
}

func (c hostOnly) Clone() credentials.TransportCredentials { return c }
