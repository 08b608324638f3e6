package edge

import (
	"context"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	endpointservice "github.com/envoyproxy/go-control-plane/envoy/service/endpoint/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
)

func TestOnlyALastingAbsenceOfTheProxyIsAnAlarm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var absence proxyAbsence
		var runs atomic.Bool
		routertest.Run(t, func(ctx context.Context) error {
			return absence.run(ctx, func(context.Context) *alarm.Finding {
				if runs.Load() {
					return nil
				}
				return &alarm.Finding{Text: "it is gone"}
			})
		})
		for i, step := range []struct {
			runs   bool
			lasts  time.Duration
			alarms int
		}{{false, 21 * time.Second, 0}, {true, 10 * time.Second, 0}, {false, 20 * time.Second, 0}, {false, 20 * time.Second, 1}, {true, 10 * time.Second, 0}} {
			runs.Store(step.runs)
			time.Sleep(step.lasts)
			synctest.Wait()
			if got := absence.alarms(); len(got) != step.alarms {
				t.Errorf("step %d: %v", i, got.Texts())
			}
		}
	})
}

func TestAClosedPortCountsOnlyIfItWasOpen(t *testing.T) {
	proxy, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	early := listenerWatch{address: proxy.Addr().String()}
	late := early
	if err := early.closed(t.Context()); err != nil {
		t.Errorf("while it listens: %v", err)
	}
	proxy.Close()
	if early.closed(t.Context()) == nil {
		t.Error("the end of the proxy is not noticed")
	}
	if err := late.closed(t.Context()); err != nil {
		t.Errorf("a port that was never open: %v", err)
	}
}

func TestAnEnvoyIsAbsentUnlessItHasAStream(t *testing.T) {
	r := routertest.Start(t)
	r.Set("web", routertest.Healthy("iad", "a", "10.0.0.1"))
	running, err := New(Config{Identity: r.Client, Routers: []string{r.Addr}, Data: t.TempDir(), XDS: "127.0.0.1:0"})
	if err != nil {
		t.Fatal(err)
	}
	routertest.Run(t, running.Run)
	e := &Edge{xds: running.xds}
	e.cfg.Proxy.Kind = "envoy"
	isAbsent := func() bool { return e.proxyFinder()(t.Context()) != nil }
	if !isAbsent() {
		t.Error("an Envoy that has never connected is not missed")
	}
	conn, err := grpc.NewClient(running.Addresses().XDS, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	stream, err := endpointservice.NewEndpointDiscoveryServiceClient(conn).StreamEndpoints(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if err := stream.Send(&discoveryv3.DiscoveryRequest{ResourceNames: []string{"web"}}); err != nil {
		t.Fatal(err)
	}
	routertest.Eventually(t, false, isAbsent)
	conn.Close()
	routertest.Eventually(t, true, isAbsent)
}

func TestReadyzRemarksOnAReloadThatHangs(t *testing.T) {
	r := routertest.Start(t)
	e, err := New(Config{Identity: r.Client, Routers: []string{r.Addr}, Data: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) { // its clock stands still
		for age, want := range map[time.Duration]bool{14 * time.Second: false, 15 * time.Second: true} {
			e.lag.since.Store(new(time.Now().Add(-age)))
			got := strings.Join(e.AdminConfig().Alarms(), "\n")
			if strings.Contains(got, "The proxy has taken no change for "+age.String()) != want {
				t.Errorf("after %v: %q", age, got)
			}
		}
	})
}
