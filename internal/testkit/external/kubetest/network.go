//go:build integration

package kubetest

import (
	"context"
	"fmt"
	"net/http"
	"net/netip"

	"github.com/firebreak-dev/firebreak/internal/testkit/wan"
)

// The addresses of every cluster.
const (
	NodeIP = "10.77.0.1"
	Pods   = "10.244.0.0/24"

	services  = "10.96.0.0/24"
	balancers = "10.78.0.0/24"
)

func (c *Cluster) closeLater(h *wan.Host) { c.closers = append(c.closers, func() { _ = h.Close() }) }

// plugNode connects the node to a bridge outside the cluster, so that the hosts outlive it.
func (c *Cluster) plugNode() (err error) {
	if c.bridge, err = wan.NewHost(""); err != nil {
		return err
	}
	c.closeLater(c.bridge)
	if c.Node, err = wan.HostOf(c.pid, NodeIP); err != nil {
		return err
	}
	c.closeLater(c.Node)
	if err := c.bridge.Configure("link add br0 up type bridge"); err != nil {
		return err
	}
	if err := c.Node.Plug(c.bridge, "node"); err != nil {
		return err
	}
	return c.Node.Configure("route add "+services+" dev eth0", "route add "+balancers+" dev eth0")
}

// AddHost adds a host beside the cluster, with routes to pods and load balancers. To play an
// overlay network, configure it with "route delete " + Pods.
func (c *Cluster) AddHost() (*wan.Host, error) {
	c.hosts++
	h, err := wan.NewHost(fmt.Sprint("10.77.0.", 1+c.hosts))
	if err != nil {
		return nil, err
	}
	c.closeLater(h)
	if err := h.Plug(c.bridge, fmt.Sprint("host", c.hosts)); err != nil {
		return nil, err
	}
	return h, h.Configure("route add "+Pods+" via "+NodeIP, "route add "+balancers+" via "+NodeIP)
}

// Balance gives a Service of the type LoadBalancer a new address, as a cloud does. Soon afterwards,
// kube-proxy forwards the connections of hosts and pods to that address, and the DNS server at NodeIP
// resolves SERVICE.NAMESPACE.example.net to it.
func (c *Cluster) Balance(ctx context.Context, namespace, service string) (ip string, _ error) {
	c.balancers++
	ip = fmt.Sprint("10.78.0.", c.balancers)
	status := fmt.Sprintf(`{"status": {"loadBalancer": {"ingress": [{"ip": %q}]}}}`, ip)
	return ip, c.Call(ctx, http.MethodPatch, "/api/v1/namespaces/"+namespace+"/services/"+service+"/status", status, nil)
}

// OfferIP makes the next pod get an address, if that address is free.
func (c *Cluster) OfferIP(ctx context.Context, ip string) error {
	addr, err := netip.ParseAddr(ip)
	if err != nil {
		return err
	}
	return c.step(ctx, "sh", "-c", `printf %s "$0" >/var/lib/cni/networks/lab/last_reserved_ip.0`, addr.Prev().String())
}

// Cut ends the cluster as a power cut does: no host sees a connection close. The hosts keep working.
func (c *Cluster) Cut() error {
	defer c.kill()
	return c.bridge.Configure("link set node down")
}
