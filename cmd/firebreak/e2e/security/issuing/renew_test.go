//go:build integration

package issuing

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// traffic repeats requests until stop is called. Each that fails is an error of the test.
func traffic(t *testing.T, requests map[string]func(context.Context) error) (stop func()) {
	running, cancel := context.WithCancel(t.Context())
	var group sync.WaitGroup
	for name, request := range requests {
		group.Go(func() {
			n := 0
			for ; backoff.Wait(running, 400*time.Millisecond) == nil; n++ {
				ctx, done := context.WithTimeout(context.Background(), time.Minute)
				if err := request(ctx); err != nil {
					t.Errorf("%s, request %d: %v", name, n, err)
				}
				done()
			}
			if t.Logf("%d times: %s", n, name); n < 10 {
				t.Errorf("that is no traffic")
			}
		})
	}
	stop = sync.OnceFunc(func() { cancel(); group.Wait() })
	t.Cleanup(stop)
	return stop
}

// resolve returns the addresses of an app from the name server of an edge.
func resolve(ctx context.Context, edge process, app string) ([]string, error) {
	r := net.Resolver{PreferGo: true, Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", edge.IP+":7753")
	}}
	return r.LookupHost(ctx, app+".firebreak.internal.")
}

func TestTenRenewalsUnderTrafficWithGlobalDownDuringOne(t *testing.T) {
	f := newFleet(t, "--ttl", "1m")
	token := f.Operator.Token(t, "--region", "iad")
	a, b := f.container(token, "region", "a"), f.container(token, "region", "b")
	x, edge := f.container(f.Operator.Token(t, "--region", "fra"), "region", "x"), f.container(f.Operator.Token(t, "--role", "edge"), "edge", "e")
	proxy := f.goProxy("p") // with the others: a late renewal would keep the global node down while their certificates expire
	f.logs("joined and ready", a, b, x, edge, proxy.process)
	f.publish(a, "m-1", "web", "192.0.2.1")
	f.publish(x, "m-2", "web", "192.0.2.2")
	serves := func(ctx context.Context, address string) error {
		got, err := resolve(ctx, edge, "web")
		if err == nil && !slices.Contains(got, address) {
			err = fmt.Errorf("the edge has %v, without %s", got, address)
		}
		return err
	}
	both := func(ctx context.Context) error {
		return errors.Join(serves(ctx, "192.0.2.1"), serves(ctx, "192.0.2.2"))
	}
	harness.Await(t, "the edge has both regions", func() error { return both(t.Context()) })

	proxy.start()
	proxy.awaitNewMachine(a, "early")

	router, moves := f.routerClient(), 0
	peer := f.client(b.Files("region"), client.Settings{Node: a.IP + ":7401"}) // each call has the newest certificates of both
	writer := f.client(f.operator, client.Settings{Node: b.IP + ":7401"})
	stop := traffic(t, map[string]func(context.Context) error{
		"the edge resolves the app":       both,
		"the Go proxy forwards a request": func(ctx context.Context) error { return proxy.get(ctx, "early") },
		"the router reads both regions": func(ctx context.Context) error {
			return router.AskRouter(ctx, func(ctx context.Context, conn *client.Conn) error {
				got, err := conn.Router().Lookup(ctx, &routerv1.LookupRequest{App: "web"})
				if err == nil && len(got.GetRegions()) != 2 {
					err = fmt.Errorf("%v", got)
				}
				return err
			})
		},
		"one node calls another": func(ctx context.Context) error {
			return peer.AskNode(ctx, client.Region, func(ctx context.Context, conn *client.Conn) error {
				_, err := conn.Region().Status(ctx, &regionv1.StatusRequest{})
				return err
			})
		},
		"a write reaches the edge": func(ctx context.Context) error {
			moves++
			address := fmt.Sprintf("198.51.100.%d", 1+moves%250)
			err := writer.AskNode(ctx, client.Region, func(ctx context.Context, conn *client.Conn) error {
				_, err := conn.Region().Publish(ctx, &regionv1.PublishRequest{Machines: []*regionv1.Machine{{
					Id: "m-3", App: "web", State: regionv1.MachineState_MACHINE_STATE_STARTED,
					Addresses: []string{address}, Services: []*regionv1.Service{{Name: "http", Port: 80}},
				}}})
				return err
			})
			for err == nil && serves(ctx, address) != nil {
				err = backoff.Wait(ctx, 50*time.Millisecond)
			}
			return err
		},
	})

	others := []process{{f.first, "router"}, a, b, x, edge, proxy.process}
	renewed := func(times int) {
		for n := 1; n <= times; n++ { // all of them together take longer than one wait may
			harness.AwaitCommands(t, fmt.Sprint(n, " renewals"), func() error {
				for _, p := range append(others, process{f.first, "global"}) {
					if got := strings.Count(p.Log(p.role), "certificate renewed"); got < n {
						return fmt.Errorf("%s %s has renewed %d times", p.role, p.Name, got)
					}
				}
				return nil
			})
		}
	}
	renewed(4)
	f.first.Kill("global")
	f.logs("certificate renewal failed", others...)
	f.first.Start(t, "global")
	renewed(10)
	proxy.awaitNewMachine(b, "late") // its first certificate has long expired
	proxy.awaitCanary()
	f.settled(len(others) + 1)
	stop()
	proxy.leave()
	f.settled(len(others))
}
