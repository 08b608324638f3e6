package joinendpoint_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/health/grpc_health_v1"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/join/joinendpoint"
	"github.com/firebreak-dev/firebreak/internal/serve/join/token"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	"github.com/firebreak-dev/firebreak/internal/testkit/certtest"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/issuertest"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// counting returns a join endpoint that counts its requests.
func counting(n *atomic.Int32) *joinendpoint.Server {
	return joinendpoint.NewServer(func(context.Context, *issuerv1.JoinRequest) *issuerv1.JoinResponse {
		n.Add(1)
		return &issuerv1.JoinResponse{}
	}, nil)
}

func TestTheSecretGoesOnlyToAGlobalNodeOfThePinnedAuthority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := issuertest.New(t, time.Hour)
		pinned := token.Token{Fleet: "acme", Pins: []string{identity.Fingerprint(f.Authority.Certificate())}}
		node := f.Add("iad", "a")
		node.Stop()
		global := identity.ID{Role: identity.Global, Name: "g2"}
		for _, c := range []struct {
			server *identity.Source
			later  time.Duration
			want   string
		}{
			{f.Global.Source, 0, ""},
			{f.Authority.Source(global), 0, ""},
			{certtest.New(t, "acme").Source(global), 0, "not signed by the CA"},
			{node.Source, 0, "not a global node"},
			{f.Authority.Source(global), 61 * time.Minute, "set the clock"},
		} {
			var requests atomic.Int32
			server, listener := rpc.NewServer(rpc.ServerConfig{Identity: c.server, JoinEndpoint: counting(&requests)}),
				must(f.Network.Listen("join:1"))
			stop := f.Go(func(ctx context.Context) error { return rpc.Serve(ctx, server, listener) })
			if c.later > 0 {
				f.StopGlobal()
				time.Sleep(c.later)
			}
			_, err := joinendpoint.Call(t.Context(), &f.Network, "join:1", pinned, &issuerv1.JoinRequest{})
			stop()
			_, untrusted := errors.AsType[*joinendpoint.UntrustedError](err)
			if c.want == "" && (err != nil || requests.Load() != 1) || c.want != "" &&
				(!untrusted || requests.Load() != 0 || !strings.Contains(err.Error(), c.want)) {
				t.Errorf("%v: %d requests, %v, want %q", c.server.ID(), requests.Load(), err, c.want)
			}
		}
	})
}

func TestACallerWithoutACertificateReachesOnlyTheJoinEndpointAndNotForLong(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := issuertest.New(t, time.Hour)
		open := func(protocols ...string) *tls.Conn {
			raw := must(f.Network.Dial(t.Context(), issuertest.Address))
			t.Cleanup(func() { raw.Close() })
			return tls.Client(raw, &tls.Config{InsecureSkipVerify: true, NextProtos: protocols})
		}
		for _, protocols := range [][]string{{"h2"}, {"h2", rpc.JoinProtocol}, {rpc.JoinProtocol}, nil} {
			_, err := grpc_health_v1.NewHealthClient(closing(t, must(rpc.Over(open(protocols...))))).Check(t.Context(),
				&grpc_health_v1.HealthCheckRequest{})
			if err == nil {
				t.Errorf("%v: a gRPC call was answered", protocols)
			}
		}
		silent, begun := open(rpc.JoinProtocol), time.Now()
		if answer, err := io.ReadAll(silent); len(answer) > 0 || err != nil || time.Since(begun) > 5*time.Second {
			t.Errorf("a silent caller got %q and %v after %v", answer, err, time.Since(begun))
		}
	})
}

func closing[T io.Closer](t *testing.T, c T) T {
	t.Cleanup(func() { _ = c.Close() })
	return c
}

func TestOneSourceCannotUseUpTheJoinEndpoint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := counting(new(atomic.Int32))
		admitted := func(n int, ip func(i int) net.IP) (count int) {
			for i := range n {
				if server.Admit(&net.TCPAddr{IP: ip(i), Port: i}) {
					count++
				}
			}
			return count
		}
		one := admitted(1000, func(int) net.IP { return net.IPv4(192, 0, 2, 1) })
		network := admitted(1000, func(i int) net.IP { return append(net.ParseIP("2001:db8::")[:14], byte(i>>8), byte(i)) })
		other := admitted(50, func(int) net.IP { return net.IPv4(192, 0, 2, 2) })
		many := admitted(10_000, func(i int) net.IP { return net.IPv4(10, 0, byte(i>>8), byte(i)) })
		if one != 64 || network != 64 || other != 50 || one+network+other+many != 512 {
			t.Errorf("admitted: %d of one address, %d of one /64, %d of 50 behind one NAT, %d of many", one, network,
				other, many)
		}
	})
}

func TestABusyJoinEndpointTurnsCallersAwayWhileMembersAreServed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := issuertest.New(t, time.Hour)
		good := f.Token(&issuerv1.CreateTokenRequest{Role: "router"})
		var err error
		for range 65 {
			_, err = joinendpoint.Call(t.Context(), &f.Network, issuertest.Address, good, &issuerv1.JoinRequest{})
		}
		if err == nil || !strings.Contains(err.Error(), "busy") {
			t.Errorf("the 65th caller: %v", err)
		}
		must(f.As(f.Operator).ListTokens(t.Context(), &issuerv1.ListTokensRequest{}))
		must(f.NewHost("r1").Join(good)) // it tries again
	})
}

func FuzzServe(f *testing.F) {
	f.Add([]byte("\x00\x00\x00\x03\x12\x01a"))
	f.Add([]byte("\xff\xff\xff\xff"))
	f.Add(append([]byte("\x00\x00\x10\x03\x0a\x80\x20"), make([]byte, 4096)...))
	f.Fuzz(func(t *testing.T, data []byte) {
		var requests atomic.Int32
		conn := &script{in: bytes.NewReader(data)}
		counting(&requests).Serve(conn)
		if read := len(data) - conn.in.Len(); read > 4+2048 || (conn.written > 0) != (requests.Load() == 1) {
			t.Errorf("it read %d bytes, and wrote %d for %d requests", read, conn.written, requests.Load())
		}
	})
}

// script is a connection with a fixed input.
type script struct {
	net.Conn
	in      *bytes.Reader
	written int
}

func (s *script) Read(b []byte) (int, error) { return s.in.Read(b) }

func (s *script) Write(b []byte) (int, error) {
	s.written += len(b)
	return len(b), nil
}

func (s *script) SetDeadline(time.Time) error { return nil }
