package run

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/network"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/host/timing/beat"
	"github.com/firebreak-dev/firebreak/internal/host/timing/timescale"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/installation"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

const (
	addressEvery  = 5 * time.Second // between two looks at the host's address
	movedAfter    = 2               // looks in a row that find another address
	resolveWithin = 2 * time.Second
)

// errMoved ends a role that this process opens again, at another address.
var errMoved = errors.New("the host has a new address")

// runAtAddress runs the role until ctx ends or the host's address changes. again reports whether the
// role must start again. detected is as installation.Load returns it.
func runAtAddress(ctx context.Context, f config.File, detected string, o options) (again bool, err error) {
	w := addressWatch{hosts: installation.Hosts(f), detected: detected, reload: o.reload, has: installation.HasIP, resolve: resolve}
	w.name, _, _ = net.SplitHostPort(config.GossipOf(f).Advertise)
	w.log = logger(f.Shared().Log, o.logs)
	w.logStart()
	running, stop := context.WithCancelCause(ctx)
	var watch sync.WaitGroup
	watch.Go(func() { stop(w.run(running)) })
	if o.joined == nil {
		err = run(running, f, o)
	} else {
		again, err = o.joined.run(running, f, o)
	}
	stop(nil)
	watch.Wait()
	if errors.Is(err, syscall.EADDRNOTAVAIL) {
		err = fmt.Errorf("%w: %s", err, addressRemedy)
	}
	moved := errors.Is(context.Cause(running), errMoved) && (err == nil || errors.Is(err, context.Canceled))
	return again || moved && ctx.Err() == nil, err
}

const addressRemedy = "if the host has a new address, run 'firebreak join --address ADDRESS' " +
	"(with the same --dir, if you used one), or correct the configuration file"

// addressWatch notices that a role runs at an outdated address. Not safe for concurrent use.
type addressWatch struct {
	hosts    []string // that the role advertises
	detected string   // the detected address in the file; empty if there is none
	name     string   // the host that it advertises for gossip, which it resolves only when it opens
	reload   func() (config.File, error)
	has      func(ip string) bool
	resolve  func(ctx context.Context, name string) []string
	log      *slog.Logger
}

func (w addressWatch) lacks(address string) bool {
	ip := net.ParseIP(address)
	return ip != nil && !ip.IsUnspecified() && !w.has(address)
}

func (w addressWatch) logStart() {
	switch i := slices.IndexFunc(w.hosts, w.lacks); {
	case i >= 0 && w.hosts[i] == w.detected:
		w.log.Warn("this host has lost its detected address, and waits for it, or for a new one that the fleet reaches; "+addressRemedy, "address", w.detected)
	case i >= 0:
		w.log.Warn("this host does not have the address that it advertises, which is right only behind a NAT; "+addressRemedy, "address", w.hosts[i])
	case w.detected != "" && !slices.Contains(w.hosts, w.detected):
		w.log.Info("this host has lost its detected address, and uses a new one; 'firebreak join' saves it", "old", w.detected, "address", w.hosts[0])
	}
}

// run returns errMoved once the role should open again, or nil when ctx ends.
func (w addressWatch) run(ctx context.Context) error {
	first := w.resolve(ctx, w.name)
	for looks := 0; looks < movedAfter; {
		if backoff.Wait(ctx, beat.Until(timescale.Of(addressEvery))) != nil {
			return nil
		}
		current := w.resolve(ctx, w.name)
		if len(first) == 0 {
			first = current
		}
		looks++
		if !w.hasNewIP() && !w.hasNewRecord(first, current) {
			looks = 0
		}
	}
	w.log.Warn("the address of this host has changed: starting again", "old", w.hosts[0])
	return errMoved
}

// hasNewIP reports whether the address in use is lost and has a successor, or the file's is back.
func (w addressWatch) hasNewIP() bool {
	if w.detected == "" {
		return false
	}
	isBack := !slices.Contains(w.hosts, w.detected) && w.has(w.detected)
	if !isBack && !slices.ContainsFunc(w.hosts, w.lacks) {
		return false
	}
	f, err := w.reload()
	return err == nil && slices.ContainsFunc(network.Without(installation.Hosts(f), w.hosts...), w.has)
}

// hasNewRecord reports whether the name has lost an address and gained another. A role whose file has
// become invalid could not open again, so it stays.
func (w addressWatch) hasNewRecord(first, current []string) bool {
	if len(network.Without(first, current...)) == 0 || len(network.Without(current, first...)) == 0 {
		return false
	}
	_, err := w.reload()
	return err == nil
}

// resolve returns the IP addresses of a name, or none after an error.
func resolve(ctx context.Context, name string) []string {
	ctx, cancel := context.WithTimeout(ctx, resolveWithin)
	defer cancel()
	ips, _ := net.DefaultResolver.LookupHost(ctx, name)
	return ips
}
