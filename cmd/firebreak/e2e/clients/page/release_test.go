//go:build idle

package page

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/real"
	"github.com/firebreak-dev/firebreak/internal/dev/realproxy"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	"github.com/firebreak-dev/firebreak/internal/testkit/need"
	"github.com/firebreak-dev/firebreak/internal/testkit/shortdir"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

const (
	shopHost    = "shop.test"
	badRelease  = "Requests fail: shop (release shop:v2) in iad"
	shopWorkers = 3
)

// TestABadReleaseBehindNginxIsNamed also writes the README's picture, bad-deploy.png.
//
//	go test -tags integration,idle ./cmd/firebreak/e2e/clients/page -run BehindNginx -shots DIR
func TestABadReleaseBehindNginxIsNamed(t *testing.T) {
	if _, err := realproxy.Nginx.Program(); err != nil {
		need.Missing(t, "%v", err)
	}
	b := openBrowser(t)
	s := startShop(t, "ams", "iad", "nrt")
	url := "http://" + s.Plan().Of(devfleet.Router)[0].HTTP
	shoot := func(name string, width, height int, scheme string) {
		b.look(width, height, scheme)
		b.wait(time.Second)
		b.shoot(filepath.Join(cmp.Or(*shots, t.TempDir()), name+".png"), false)
	}
	b.open(url)
	b.hasTexts(".region.green .requests", "none fail", "none fail", "none fail")

	began := time.Now()
	s.deploy(t, "iad", 0, "shop:v2", http.StatusInternalServerError)
	harness.Await(t, "the first line of status", func() error {
		if out, _ := command(t.Context(), "status", "--dev", s.Dir()); !strings.HasPrefix(out, badRelease) {
			return fmt.Errorf("status says:\n%s", out)
		}
		return nil
	})
	t.Logf("status named the release after %v", time.Since(began))
	b.hasTexts(".region.red .heading", "iadRequests fail")
	b.wait(15 * time.Second)
	b.hasTexts(".region.green .requests", "none fail", "none fail")
	shoot("bad-deploy", 1240, 780, "light")
	shoot("bad-deploy-phone", 390, 1100, "dark")
	for _, args := range [][]string{{"status"}, {"explain", "shop"}} {
		t.Log(succeeds(t, append(args, "--dev", s.Dir())...))
	}

	b.open(url + "/apps")
	b.hasTexts(".apps tbody tr", "shoprequests fail")
	b.open(url + "/app/shop")
	b.hasTexts(".alarm h2", badRelease)
	b.shows("Its requests fail in iad.")
	b.shows("Errors/s in iad")
	shoot("bad-deploy-app", 1240, 1400, "light")

	s.deploy(t, "iad", 0, "shop:v1", http.StatusOK)
	b.open(url)
	b.wait(10 * time.Second)
	b.shows(alarm.Calm)
	b.shows(badRelease) // in the timeline
	b.shows("The last warning cleared")
}

// shop is a fleet in which each region has an nginx with visitors, and each worker a machine of one app.
type shop struct{ *real.Fleet }

func startShop(t *testing.T, regions ...fleet.Region) shop {
	binary := harness.Build(t, "cmd/firebreak")
	f, err := real.Start(t.Context(), real.Config{Spec: devfleet.Spec{Regions: regions, Workers: shopWorkers, Globals: 1, Routers: 1}})
	harness.Check(t, err)
	t.Cleanup(func() { harness.Check(t, f.Close()) })
	s := shop{f}
	for _, region := range regions {
		for worker := range shopWorkers {
			s.deploy(t, region, worker, "shop:v1", http.StatusOK)
		}
		host, err := realproxy.Start(t.Context(), realproxy.Config{
			Fleet: f, Binary: binary, Dir: shortdir.New(t), Name: "edge-" + string(region), Home: string(region),
			Routes: config.Proxy{Kind: string(realproxy.Nginx)},
		})
		harness.Check(t, err)
		t.Cleanup(host.Close)
		var visitors sync.WaitGroup
		visitors.Go(func() { visitShop(t.Context(), host.Routes.HTTP) })
		t.Cleanup(visitors.Wait)
	}
	return s
}

// deploy replaces a worker's machine by one that answers each request with a status.
func (s shop) deploy(t *testing.T, region fleet.Region, worker int, image string, status int) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }))
	t.Cleanup(server.Close)
	at := netip.MustParseAddrPort(server.Listener.Addr().String())
	metadata, err := trait.Set("", trait.Traits{Routes: []string{shopHost}})
	harness.Check(t, err)
	node := s.Plan().In(region)[worker]
	_, err = s.Daemon(node).Publish(t.Context(), &regionv1.PublishRequest{Machines: []*regionv1.Machine{{
		Id: "shop-" + string(node.Name), App: "shop", State: regionv1.MachineState_MACHINE_STATE_STARTED, Image: image,
		Addresses: []string{at.Addr().String()}, Metadata: metadata, Services: []*regionv1.Service{{Name: "http", Port: uint32(at.Port())}},
	}}})
	harness.Check(t, err)
}

// visitShop sends 20 requests a second to a proxy, until ctx ends.
func visitShop(ctx context.Context, proxy string) {
	client := &http.Client{Transport: &http.Transport{}}
	defer client.CloseIdleConnections()
	for pace := devfleet.Rate(time.Now(), 20); pace.Wait(ctx) == nil; {
		req, _ := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+proxy, nil)
		req.Host = shopHost
		if resp, err := client.Do(req); err == nil { // the edge counts the result
			_ = resp.Body.Close()
		}
	}
}
