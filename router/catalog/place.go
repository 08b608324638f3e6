package catalog

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/home"
	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
)

func (c Config) validateHome() error {
	if err := home.Check(c.Home); err != nil {
		return fmt.Errorf("field Home: %w", err)
	}
	if err := home.CheckFailover(c.Home, c.Failover); err != nil {
		return fmt.Errorf("field Failover: %w", err)
	}
	if slices.ContainsFunc(c.PrivateNetworks, func(n netip.Prefix) bool { return !n.IsValid() }) {
		return errors.New("field PrivateNetworks: a range is invalid: create each with netip.ParsePrefix")
	}
	return nil
}

// place returns where the proxy runs. If it reaches all routers on loopback, the whole fleet counts
// as running on its host, as in `firebreak dev`.
func (c Config) place() endpoint.Place {
	p := endpoint.Place{Home: c.Home, Failover: slices.Clone(c.Failover), Locality: strings.ToValidUTF8(c.Locality, "")}
	if p.Home == "" {
		return p
	}
	p.PrivateNetworks = slices.Clone(c.PrivateNetworks)
	host, _ := os.Hostname() // without it, the proxy's own name still counts
	host, _, _ = strings.Cut(strings.ToValidUTF8(host, ""), ".")
	p.Hosts = slices.Compact([]string{host, c.Client})
	routers, _ := c.routers()()
	p.OneHost = len(routers) > 0 && !slices.ContainsFunc(routers, isRemote)
	return p
}

func isRemote(address string) bool {
	host, _, _ := net.SplitHostPort(address)
	return host != "localhost" && !net.ParseIP(host).IsLoopback()
}

// noteSpills tells the metrics and the router when traffic leaves the home or returns, and when the
// source of the home's machines changes.
func (c *Client) noteSpills() {
	if c.core.TakeReportChanged() {
		c.metrics.spilling.Set(float64(c.core.Spilling()))
		wakeup.Send(c.reported)
	}
}
