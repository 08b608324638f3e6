package revocation_test

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/network"
	"github.com/firebreak-dev/firebreak/internal/serve/join/revocation"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/issuertest"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

// countingNetwork counts the connections that it makes.
type countingNetwork struct {
	network.Network
	made, open atomic.Int32
}

func (n *countingNetwork) Dial(ctx context.Context, address string) (net.Conn, error) {
	conn, err := n.Network.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	n.made.Add(1)
	n.open.Add(1)
	return countedConn{conn, sync.OnceFunc(func() { n.open.Add(-1) })}, nil
}

type countedConn struct {
	net.Conn
	closed func()
}

func (c countedConn) Close() error {
	c.closed()
	return c.Conn.Close()
}

// searchBriefly lets a follower search for 3 s. Its global node has no issuer, and its neighbour knows no other.
func searchBriefly(t *testing.T, f *issuertest.Fleet) *countingNetwork {
	t.Helper()
	global := &scripted{}
	f.Impersonate(global)
	const neighbour = "127.0.0.1:9"
	router := f.Authority.Source(identity.ID{Fleet: "acme", Role: identity.Router, Name: "r1"})
	server := rpc.NewServer(rpc.ServerConfig{Identity: router})
	issuerv1.RegisterFinderServiceServer(server, revocation.Open(revocation.Config{Identity: router}))
	listener, err := f.Network.Listen(neighbour)
	if err != nil {
		t.Fatal(err)
	}
	f.Go(func(ctx context.Context) error { return rpc.Serve(ctx, server, listener) })

	counts := &countingNetwork{Network: &f.Network}
	self := f.Authority.Source(identity.ID{Fleet: "acme", Role: identity.Client, Name: "e1"})
	follower := revocation.Open(revocation.Config{Identity: self, Globals: []string{issuertest.Address}, Network: counts})
	f.Go(func(ctx context.Context) error {
		follower.Run(ctx, func() []string { return []string{neighbour} })
		return nil
	})
	time.Sleep(3 * time.Second)
	synctest.Wait()
	if global.calls.Load() < 3 || counts.made.Load() != 2 {
		t.Fatalf("%d searches made %d connections, want at least 3 searches and 2 connections", global.calls.Load(), counts.made.Load())
	}
	return counts
}

func TestEarlySearchesShareConnectionsAndThenCloseThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		counts := searchBriefly(t, issuertest.New(t, time.Hour))
		time.Sleep(time.Minute)
		synctest.Wait()
		if open := counts.open.Load(); open != 0 {
			t.Errorf("%d connections are still open", open)
		}
	})
}

func TestAFollowerThatFindsAnIssuerKeepsOnlyThatConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := issuertest.New(t, time.Hour)
		counts := searchBriefly(t, f)
		f.StopGlobal()
		f.StartGlobal()
		time.Sleep(10 * time.Minute)
		if open := counts.open.Load(); open != 1 {
			t.Errorf("%d connections are open, want 1", open)
		}
	})
}
