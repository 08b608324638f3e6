package catalog

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"math/rand/v2"
	"net/netip"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

const nodePort = 7401

// showGuardedHosts passes the hosts that have a firewall to askForAdmission. It replaces a list that still waits.
func (c *Client) showGuardedHosts() {
	hosts, changed := c.core.GuardedHosts(time.Now())
	if !changed {
		return
	}
	select {
	case <-c.guarded:
	default:
	}
	c.guarded <- hosts
}

// askForAdmission calls the node of each host that has a firewall, until ctx ends. The call goes to the address of the
// host's machines, so the node sees the address that the proxy's requests come from, also behind NAT.
func (c *Client) askForAdmission(ctx context.Context) {
	nodes := verifyPeers(c.cfg.HomeTLS, "node", func(fleet string) func(identity.ID) error {
		return identity.HasRole(fleet, identity.Node, identity.Gateway)
	})
	var calls sync.WaitGroup
	defer calls.Wait()
	running := map[netip.Addr]context.CancelFunc{}
	for {
		var hosts []netip.Addr
		select {
		case hosts = <-c.guarded:
		case <-ctx.Done():
			return
		}
		ended := running
		running = map[netip.Addr]context.CancelFunc{}
		for _, host := range hosts {
			running[host] = ended[host]
			delete(ended, host)
			if running[host] == nil {
				ctx, cancel := context.WithCancel(ctx)
				running[host] = cancel
				calls.Go(func() { c.stayAdmitted(ctx, netip.AddrPortFrom(host, nodePort).String(), nodes) })
			}
		}
		for _, cancel := range ended {
			cancel()
		}
	}
}

// stayAdmitted repeats the call to one node until ctx ends. It logs the first of a series of failures.
func (c *Client) stayAdmitted(ctx context.Context, address string, nodes *tls.Config) {
	wait := backoff.New(backoff.Config{Max: 5 * time.Second}, rand.Uint64())
	failing := false
	for {
		err := callAdmit(ctx, address, nodes)
		if err == nil {
			wait.Reset()
		} else if !failing && ctx.Err() == nil {
			c.cfg.Logger.Warn("cannot ask a host's node to admit this proxy to its containers; trying again", "peer", address, "err", err)
		}
		failing = err != nil
		if backoff.Wait(ctx, wait.Next()) != nil {
			return
		}
	}
}

// callAdmit returns when the node ends the call.
func callAdmit(ctx context.Context, address string, nodes *tls.Config) error {
	conn, err := dial(address, nodes)
	if err != nil {
		return err
	}
	defer conn.Close()
	stream, err := regionv1.NewRegionServiceClient(conn).Admit(ctx, &regionv1.AdmitRequest{})
	if err != nil {
		return err
	}
	if _, err := stream.Recv(); !errors.Is(err, io.EOF) {
		return err
	}
	return nil
}
