// Package exposure tells the host's firewall which ports of containers to close, and which networks to admit. It runs
// in the worker daemon. The node admits the edges, and docs/reference/firewall.md has the rules.
package exposure

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/host/network"
	"github.com/firebreak-dev/firebreak/internal/host/system/firewall"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/region/worker"
	"github.com/firebreak-dev/firebreak/region/worker/source/docker"
)

const (
	repeatEvery = 10 * time.Second // restores rules that somebody has deleted
	pause       = time.Second      // between two connections to the engine
)

// Guard keeps the firewall up to date. Safe for concurrent use.
type Guard struct {
	// Set by New, then constant.
	firewall *firewall.Client
	ports    *docker.PortReader // nil if the firewall is off
	networks []string

	failure atomic.Value // a string: why published ports may be open; empty if they are not
}

// New returns the guard for a valid configuration. Run starts it.
func New(f *config.Worker) (_ *Guard, err error) {
	g := &Guard{firewall: firewall.Beside(f.Socket)}
	g.failure.Store("")
	networks, _ := f.Networks()
	for _, n := range networks {
		g.networks = append(g.networks, n.Masked().String())
	}
	admitsAll := slices.Contains(g.networks, "0.0.0.0/0") && slices.Contains(g.networks, "::/0")
	if f.Docker.Host != "" && !admitsAll {
		g.ports, err = docker.NewPortReader(docker.Config(f.Docker))
	}
	return g, err
}

// Run follows the containers until ctx ends, and then leaves the rules in force. It calls problemsChanged when
// the result of Problems changes.
func (g *Guard) Run(ctx context.Context, problemsChanged func()) {
	if g.ports == nil {
		_ = g.firewall.Ask("off") // most such hosts have no rules
		return
	}
	changed := make(chan struct{}, 1)
	var watching sync.WaitGroup
	defer watching.Wait()
	watching.Go(func() {
		for ok := true; ok; ok = backoff.Wait(ctx, pause) == nil {
			_ = g.ports.Watch(ctx, func() { wakeup.Send(changed) }) // the source reports an engine that fails
		}
	})
	for {
		cause := g.update(ctx)
		if g.failure.Swap(cause) != cause {
			problemsChanged()
		}
		select {
		case <-changed:
		case <-time.After(repeatEvery):
		case <-ctx.Done():
			return
		}
	}
}

// update sends the rules, and returns why published ports may be open. While the engine does not answer, the firewall
// keeps the ports that it has.
func (g *Guard) update(ctx context.Context) (cause string) {
	ctx, cancel := context.WithTimeout(ctx, repeatEvery)
	defer cancel()
	var errs []error
	ports, unknown := g.ports.Read(ctx)
	if unknown == nil {
		errs = append(errs,
			g.firewall.Ask("closed", ports.Published...),
			g.firewall.Ask("foreign", ports.Foreign...),
			g.firewall.Ask("fixed", ports.Fixed...))
	}
	errs = append(errs, g.firewall.Ask("networks", g.networks...), g.firewall.Ask("load"))
	switch err := cmp.Or(errs...); {
	case err == nil:
	case !errors.Is(err, fs.ErrNotExist):
		return err.Error()
	case len(ports.Published) > 0 && hasPublicAddress():
		return "it has no firewall of Firebreak, which needs the package and systemd"
	}
	return ""
}

// Problems returns the problem that published ports may be open, if there is one.
func (g *Guard) Problems() []worker.Problem {
	if cause, _ := g.failure.Load().(string); cause != "" {
		return []worker.Problem{{Kind: worker.PortsOpen, Source: "docker", Detail: cause}}
	}
	return nil
}

func hasPublicAddress() bool {
	return slices.ContainsFunc(network.OwnIPs(), func(ip netip.Addr) bool { return !endpoint.IsPrivate(ip) })
}
