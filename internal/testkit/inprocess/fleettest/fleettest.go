// Package fleettest starts single processes of a fleet inside a test: real nodes and routers, or
// gRPC servers that the test implements. All of them have real certificates and sockets, and stop
// when the test ends. For a whole fleet, see package real.
package fleettest

import (
	"context"
	"net"
	"sync"
	"testing"

	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/dev/loopback"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	"github.com/firebreak-dev/firebreak/internal/testkit/certtest"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerpb "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// Name is the name of the fleet.
const Name = "acme"

// Fleet is a certificate authority with the processes that a test starts. Its methods fail the test
// on an error.
type Fleet struct {
	CA  *certtest.Authority
	Dir string // for the files of the test

	t testing.TB
}

// New returns a fleet without processes.
func New(t testing.TB) *Fleet {
	t.Helper()
	return &Fleet{CA: certtest.New(t, Name), Dir: t.TempDir(), t: t}
}

// Files issues a certificate for a process on 127.0.0.1.
func (f *Fleet) Files(id identity.ID) identity.Files {
	f.t.Helper()
	return f.CA.Files(id, hostsOf(id)...)
}

// Source issues a certificate like Files, and loads it.
func (f *Fleet) Source(id identity.ID) *identity.Source {
	f.t.Helper()
	return f.CA.Source(id, hostsOf(id)...)
}

func hostsOf(id identity.ID) []string {
	if id.Role == identity.Global {
		return nil // they listen at other addresses, and a certificate for another host is an alarm
	}
	return []string{"127.0.0.1"}
}

// Client returns a client that asks the addresses in settings, with the certificate of a role.
func (f *Fleet) Client(role identity.Role, settings client.Settings) *client.Client {
	f.t.Helper()
	files := f.Files(identity.ID{Role: role, Name: "me"})
	settings.Cert, settings.Key, settings.CA = files.Cert, files.Key, files.CA
	c, err := client.New(client.Config{Settings: settings, Context: client.DevContext}) // not the user's variables
	f.check(err)
	return c
}

// Go runs a process until the test ends or stop is called.
func (f *Fleet) Go(run func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(f.t.Context()))
	done := make(chan error, 1)
	go func() { done <- run(ctx) }()
	stop = sync.OnceFunc(func() {
		cancel()
		if err := <-done; err != nil {
			f.t.Errorf("process: %v", err)
		}
	})
	f.t.Cleanup(stop)
	return stop
}

// Serve starts a gRPC server with an identity, and returns its address.
func (f *Fleet) Serve(id identity.ID, register func(grpc.ServiceRegistrar)) string {
	f.t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	f.check(err)
	server := rpc.NewServer(rpc.ServerConfig{Identity: f.Source(id)})
	register(server)
	f.Go(func(ctx context.Context) error { return rpc.Serve(ctx, server, listener) })
	return listener.Addr().String()
}

// ServeRouter serves a test's own router as r1, and returns its address.
func (f *Fleet) ServeRouter(server routerpb.RouterServiceServer) string {
	f.t.Helper()
	return f.Serve(identity.ID{Role: identity.Router, Name: "r1"}, func(s grpc.ServiceRegistrar) {
		routerpb.RegisterRouterServiceServer(s, server)
	})
}

// ServeRegion serves a test's own region node as iad/w1, and returns its address.
func (f *Fleet) ServeRegion(server regionpb.RegionServiceServer) string {
	f.t.Helper()
	return f.Serve(identity.ID{Role: identity.Node, Region: "iad", Name: "w1"}, func(s grpc.ServiceRegistrar) {
		regionpb.RegisterRegionServiceServer(s, server)
	})
}

// Nowhere returns an address at which no process listens.
func Nowhere(t testing.TB) string {
	t.Helper()
	address, err := loopback.Free()
	if err != nil {
		t.Fatal(err)
	}
	return address
}

func (f *Fleet) check(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}
