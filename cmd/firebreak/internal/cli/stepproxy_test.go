//go:build integration

package cli_test

import (
	"context"
	"errors"
	"io"
	"net"
	"regexp"
	"sync"
	"sync/atomic"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/loopback"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

// proxy starts a proxy whose home is the scene's region. It watches the app that has the region's name.
func (s *scene) proxy(name string, alive func(context.Context, *catalog.Client) error) (stop func()) {
	files := s.Files(identity.ID{Fleet: "acme", Role: identity.Client, Name: name})
	var c *catalog.Client
	c, err := catalog.New(catalog.Config{
		Routers: []string{s.router}, Cert: files.Cert, Key: files.Key, CA: files.CA, Home: s.region, AliveWithin: time.Second,
		Alive:  func(ctx context.Context) error { return alive(ctx, c) },
		OnHang: func() {}, // or else the test would exit
	})
	if err != nil {
		s.t.Fatal(err)
	}
	c.Watch(s.region)
	return s.Go(c.Run)
}

func passes(context.Context, *catalog.Client) error { return nil }

func hangs(ctx context.Context, _ *catalog.Client) error {
	<-ctx.Done()
	return ctx.Err()
}

// printsLine waits until a command prints a match of a pattern.
func (s *scene) printsLine(pattern string, command ...string) {
	s.t.Helper()
	want := regexp.MustCompile(pattern)
	s.polls(command, func(o outcome) bool { return want.MatchString(o.out) })
}

// serving starts a region of one node, with one machine of the app that has the region's name.
func (s *scene) serving() *host {
	w := s.one()
	w.does("publish " + s.region + "-m --app " + s.region + " --address 10.0.0.1")
	s.printsLine(s.region+"-m", "explain", s.region)
	return w
}

func proxiesHangAndRestart(s *scene) {
	w := s.one() // without a machine, which the proxies would blame
	stop1 := s.proxy("hung-p1", hangs)
	stop2 := s.proxy("hung-p2", hangs)
	s.printsLine(`Proxy hangs: hung-p1 and hung-p2 \(critical`, "status")
	t := s.shows(alarm.ProxyHangs)
	s.printsLine(`edge +hung +hung-p1, hung-p2 +not ready`, "status")
	s.printsLine(`hung-p1 .* unready`, "host", "list")
	s.printsLine(`hung-p1 +late +1 `, "canary", "list")
	w.does("publish hung-m --app hung --address 10.0.0.1")
	s.printsLine(`(?s)are ready for traffic from edge hung-p1; the check of hung-p1 hangs.*Proxy hangs`, "explain", "hung", "--edge", "hung-p1")

	stop1()
	stop2()
	s.proxy("hung-p1", passes)
	s.proxy("hung-p2", passes)
	t.ends()
	s.printsLine(`hung-p1 .* ready`, "host", "list")
}

func proxyFailsUntilAWithdrawal(s *scene) {
	w := s.serving()
	// The check has never passed. Otherwise the proxy would withhold the machine, and recover by itself.
	var hadMachine atomic.Bool
	s.proxy("failing-p1", func(_ context.Context, c *catalog.Client) error {
		view, _ := c.Lookup("failing")
		hasMachine := len(view.Endpoints) > 0
		if hasMachine {
			hadMachine.Store(true)
		}
		if hasMachine || !hadMachine.Load() {
			return errors.New("the request timed out")
		}
		return nil
	})
	t := s.showsWith(alarm.ProxyFails, "the request timed out", "status")
	w.does("withdraw failing-m")
	t.ends()
}

// homePortIsClosed closes a node's port for new connections, so that only the router still reaches it.
func homePortIsClosed(s *scene) {
	s.list()
	w := s.host("w1")
	behind, err := loopback.Free()
	if err != nil {
		s.t.Fatal(err)
	}
	port := s.listen(loopback.Host() + ":0")
	w.cfg.GRPC = behind
	w.cfg.GRPCAdvertise = port.Addr().String()
	w.start().listed()
	s.Go(func(ctx context.Context) error { return forward(ctx, port, behind) })
	s.printsLine(`region +closed +w1 .* ready`, "status")
	_ = port.Close()

	s.proxy("closed-p1", passes)
	t := s.showsWith(alarm.HomeNotReached, "gRPC port", "status")
	reopened := s.listen(w.cfg.GRPCAdvertise)
	s.Go(func(ctx context.Context) error { return forward(ctx, reopened, behind) })
	t.ends()
}

func (s *scene) listen(address string) net.Listener {
	l, err := net.Listen("tcp", address)
	if err != nil {
		s.t.Fatal(err)
	}
	return l
}

// forward passes the connections of a listener on to an address. They outlast the listener, until ctx ends.
func forward(ctx context.Context, l net.Listener, to string) error {
	var copies sync.WaitGroup
	defer copies.Wait()
	context.AfterFunc(ctx, func() { _ = l.Close() })
	for {
		in, err := l.Accept()
		if err != nil {
			return nil
		}
		out, err := net.Dial("tcp", to)
		if err != nil {
			_ = in.Close()
			continue
		}
		context.AfterFunc(ctx, func() { _ = in.Close() })
		for _, ends := range [][2]net.Conn{{in, out}, {out, in}} {
			copies.Go(func() {
				_, _ = io.Copy(ends[0], ends[1])
				_ = ends[0].Close()
			})
		}
	}
}
