package consulnomad

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
)

const (
	lookupEvery   = 20 * time.Second // less than the time between the daemon's full comparisons
	lookupTimeout = 2 * time.Second  // for all names together
	lookupsAtOnce = 16
)

// hosts resolves the host names of registrations, and remembers the answers.
type hosts struct {
	lookup func(ctx context.Context, network, name string) ([]netip.Addr, error) // nil asks the system
	known  map[string]*host
}

type host struct {
	addresses []string
	err       error // set if there are no addresses
	asked     time.Time
}

// resolve looks up the names that are new or old, and forgets those that are no longer used.
func (h *hosts) resolve(ctx context.Context, all []Registration) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	var lookups errgroup.Group
	lookups.SetLimit(lookupsAtOnce)
	used := map[string]*host{}
	for _, r := range all {
		name := r.Address
		if _, ok := literal(name); ok || used[name] != nil {
			continue
		}
		entry := cmp.Or(h.known[name], &host{})
		if used[name] = entry; time.Since(entry.asked) >= lookupEvery {
			lookups.Go(func() error { h.update(ctx, name, entry); return nil })
		}
	}
	_ = lookups.Wait() // each entry has its error
	h.known = used
}

// update looks up a name. If that fails, the name keeps the addresses that it had.
func (h *hosts) update(ctx context.Context, name string, entry *host) {
	lookup := h.lookup
	if lookup == nil {
		lookup = net.DefaultResolver.LookupNetIP
	}
	ips, err := lookup(ctx, "ip", name)
	entry.asked = time.Now()
	if err != nil || len(ips) == 0 {
		cause := "DNS lookup failed"
		if dns, ok := errors.AsType[*net.DNSError](err); err == nil || ok && dns.IsNotFound {
			cause = "no such host"
		}
		if entry.addresses == nil {
			entry.err = fmt.Errorf("address %.80q: %s: register an IP address, or a name that this host resolves",
				name, cause)
		}
		return
	}
	for i, ip := range ips {
		ips[i] = ip.Unmap()
	}
	slices.SortFunc(ips, netip.Addr.Compare) // IPv4 first
	entry.addresses, entry.err = nil, nil
	for _, ip := range slices.Compact(ips) {
		entry.addresses = append(entry.addresses, ip.String())
	}
}

// addresses returns the addresses of a registration that resolve has seen.
func (h *hosts) addresses(address string) ([]string, error) {
	if addresses, ok := literal(address); ok {
		return addresses, nil
	}
	return h.known[address].addresses, h.known[address].err
}

// literal returns the addresses of a text that is no host name. None means the host's.
func literal(text string) (_ []string, ok bool) {
	if len(text) > 2 && text[0] == '[' && text[len(text)-1] == ']' {
		text = text[1 : len(text)-1]
	}
	ip, err := netip.ParseAddr(text)
	if err != nil || ip.IsUnspecified() {
		return nil, err == nil || text == ""
	}
	return []string{ip.Unmap().String()}, true
}
