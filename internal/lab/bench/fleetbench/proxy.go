package fleetbench

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/real"
	"github.com/firebreak-dev/firebreak/internal/dev/realproxy"
	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/lab/bench"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

// probe sends requests to the app web in one way.
type probe struct {
	name     string
	p50, p99 float64 // targets, in milliseconds
	request  func(context.Context) (judge.Machine, error)
}

// changer replaces the one machine of the app web, and times the probes.
type changer struct {
	world    *real.World
	machines int // started so far
}

// The ways that take milliseconds are measured one after the other. Those that wait on
// purpose, for quiet or for their next DNS question, are measured together.
const (
	quickChanges = 300
	slowChanges  = 60
	quickPause   = 200 * time.Microsecond // between two requests of a probe
	slowPause    = 10 * time.Millisecond
	dnsRefresh   = 500 * time.Millisecond // of the proxies in the examples
)

func proxies(ctx context.Context, r *bench.Run) (err error) {
	// With canaries, one of the compared catalogs would get each new row a second before the others.
	f, err := start(ctx, r, real.Config{Spec: oneRegion(3), NoCanary: true})
	if err != nil {
		return err
	}
	c := &changer{}
	if c.world, err = real.NewWorld(ctx, real.WorldConfig{Fleet: f.Fleet}); err != nil {
		return err
	}
	ctx, stop := context.WithCancel(ctx)
	var background errgroup.Group
	defer func() { stop(); err = errors.Join(err, background.Wait()) }()
	background.Go(func() error { return c.world.Run(ctx) })
	withHost := func(kinds []realproxy.Kind, measure func(*realproxy.Host, []probe) error) error {
		dir := filepath.Join(f.Dir(), "host_"+string(kinds[0]))
		cfg := realproxy.Config{Fleet: f.Fleet, Binary: f.binary, Dir: dir, Proxies: map[realproxy.Kind]string{}}
		for _, kind := range kinds {
			if _, err := kind.Program(); err != nil {
				r.Note("%s is not measured: %v", kind, err)
			} else {
				cfg.Proxies[kind] = ""
			}
		}
		host, err := realproxy.Start(ctx, cfg)
		if err != nil {
			return err
		}
		defer host.Close()
		return measure(host, probesOf(host, kinds))
	}
	err = withHost([]realproxy.Kind{realproxy.Envoy}, func(host *realproxy.Host, probes []probe) error {
		own, err := catalog.New(catalog.Config{Routers: f.Plan().Addresses(devfleet.Router), TLS: f.EdgeTLS()})
		if err != nil {
			return err
		}
		background.Go(func() error { return own.Run(ctx) })
		calls := realproxy.NewCalls(own)
		defer calls.Close()
		call := func(ctx context.Context) (judge.Machine, error) { return calls.Call(ctx, "web") }
		return c.measureQuick(ctx, r, append(probes, c.dnsProbe(host), probe{"grpc-go, by the resolver", 10, 30, call}))
	})
	if err != nil {
		return err
	}
	slow := []realproxy.Kind{realproxy.HAProxy, realproxy.Nginx, realproxy.EnvoyFile, realproxy.Traefik, realproxy.HAProxyDNS, realproxy.Caddy}
	return withHost(slow, func(host *realproxy.Host, probes []probe) error {
		if err := c.measureSlow(ctx, r, probes); err != nil || host.Addr(realproxy.Nginx) == "" {
			return err
		}
		return c.measureDrain(ctx, r, host)
	})
}

// probesOf returns a probe for each of the proxies that runs.
func probesOf(host *realproxy.Host, kinds []realproxy.Kind) (out []probe) {
	for _, kind := range kinds {
		p := map[realproxy.Kind]probe{
			realproxy.Envoy:      {"Envoy, by xDS", 10, 30, nil},
			realproxy.EnvoyFile:  {"Envoy, by file", 400, 600, nil},
			realproxy.HAProxy:    {"HAProxy, by file", 400, 600, nil},
			realproxy.HAProxyDNS: {"HAProxy, by DNS", 600, 1100, nil},
			realproxy.Nginx:      {"nginx, by file", 400, 600, nil},
			realproxy.Traefik:    {"Traefik, by file", 400, 600, nil},
			realproxy.Caddy:      {"Caddy, by DNS", 600, 1100, nil},
		}[kind]
		p.request = func(ctx context.Context) (judge.Machine, error) { return judge.Get(ctx, host.Addr(kind), "web") }
		if host.Addr(kind) != "" {
			out = append(out, p)
		}
	}
	return out
}

// dnsProbe asks the edge before each request, as libc does.
func (c *changer) dnsProbe(host *realproxy.Host) probe {
	return probe{"a client that queries DNS each time", 10, 30, func(ctx context.Context) (judge.Machine, error) {
		question := new(dns.Msg).SetQuestion("web.firebreak.internal.", dns.TypeA)
		reply, err := dns.ExchangeContext(ctx, question, host.DNS)
		if err != nil || len(reply.Answer) == 0 {
			return judge.Machine{}, errors.Join(err, errors.New("no address"))
		}
		addr, _ := netip.AddrFromSlice(reply.Answer[0].(*dns.A).A)
		return judge.Get(ctx, netip.AddrPortFrom(addr.Unmap(), c.world.Hosts.Port()).String(), "web")
	}}
}

func (c *changer) measureQuick(ctx context.Context, r *bench.Run, probes []probe) error {
	for _, p := range probes {
		var all []float64
		for n := range 1 + quickChanges {
			ms, err := c.replace(ctx, quickPause, p)
			if err = errors.Join(err, pause(ctx, slowPause)); err != nil {
				return err
			}
			if n > 0 { // the first one waits for the proxy's start
				all = append(all, ms[0])
			}
		}
		r.Latency(p.name, all, bench.AtMost(p.p50), bench.AtMost(p.p99))
	}
	return nil
}

func (c *changer) measureSlow(ctx context.Context, r *bench.Run, probes []probe) error {
	rnd, all := rand.New(rand.NewPCG(r.Seed, 0)), make([][]float64, len(probes))
	for n := range 1 + slowChanges {
		ms, err := c.replace(ctx, slowPause, probes...)
		if err = errors.Join(err, pause(ctx, time.Duration(rnd.Int64N(int64(dnsRefresh))))); err != nil {
			return err
		}
		for i := range probes {
			if n > 0 { // the first one waits for the proxies' start
				all[i] = append(all[i], ms[i])
			}
		}
	}
	for i, p := range probes {
		r.Latency(p.name, all[i], bench.AtMost(p.p50), bench.AtMost(p.p99))
	}
	r.Note("the proxies that use files or DNS ran side by side. "+
		"Files wait for 200 ms of quiet; HAProxy queries DNS every %v", dnsRefresh)
	return nil
}

// measureDrain drains a worker, and counts how often nginx is told to reload.
func (c *changer) measureDrain(ctx context.Context, r *bench.Run, host *realproxy.Host) error {
	const machines = 48
	changes := make([]devfleet.Change, machines)
	for i := range changes {
		changes[i] = devfleet.Change{ID: fleet.MachineID(fmt.Sprint("drained-", i)), App: "web"}
	}
	count := func(file, word string) int {
		text, _ := os.ReadFile(filepath.Join(host.Dir, string(realproxy.Nginx), file))
		return strings.Count(string(text), word)
	}
	settled := func(word string, want int) (reloads int, err error) {
		err = await(ctx, "the file of nginx", func() error {
			if got := count("firebreak.conf", word); got != want {
				return fmt.Errorf("it has %q %d times", word, got)
			}
			return nil
		})
		err = errors.Join(err, pause(ctx, 3*time.Second)) // for reloads that follow
		return count("reloads", "\n"), err
	}
	if err := c.world.Offer(ctx, 0, changes...); err != nil {
		return err
	}
	before, err := settled(" max_fails=0;", machines+1)
	if err != nil {
		return err
	}
	drain := &regionv1.SetWorkerRequest{Draining: true, OnlyDraining: true}
	if _, err := c.world.Daemon(c.world.Plan().In("iad")[0]).SetWorker(ctx, drain); err != nil {
		return err
	}
	after, err := settled(" backup weight=", machines)
	if err == nil && after == before {
		err = errors.New("no reload was counted")
	}
	r.Count("reloads of nginx when a worker with 48 machines is drained", float64(after-before), "", bench.AtMost(1))
	return err
}

// replace starts a machine and ends the one before. It returns the milliseconds until each
// probe got an answer of the new one.
func (c *changer) replace(ctx context.Context, every time.Duration, probes ...probe) ([]float64, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	c.machines++
	id := func(n int) fleet.MachineID { return fleet.MachineID(fmt.Sprint("m", n)) }
	const worker = 2 // no gateway
	ms, begun := make([]float64, len(probes)), time.Now()
	started, ended := devfleet.Change{ID: id(c.machines), App: "web"}, devfleet.Change{ID: id(c.machines - 1), Gone: true}
	if err := c.world.Offer(ctx, worker, started, ended); err != nil {
		return nil, err
	}
	var g errgroup.Group
	for i, p := range probes {
		g.Go(func() error {
			for {
				machine, err := p.request(ctx)
				if machine.ID == id(c.machines) {
					ms[i] = 1000 * time.Since(begun).Seconds()
					return nil
				}
				if stop := pause(ctx, every); stop != nil {
					return fmt.Errorf("%s does not reach the new machine: %w", p.name, errors.Join(stop, err))
				}
			}
		})
	}
	return ms, g.Wait()
}
