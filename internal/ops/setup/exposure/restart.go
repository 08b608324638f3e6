package exposure

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

// CheckRestart returns an error if the next start of the worker daemon would close ports that proxies reach at a
// public address, and the operator has not said who else needs them. saved is the firewall's directory.
func CheckRestart(ctx context.Context, f *config.Worker, address, saved string) error {
	ip, err := netip.ParseAddr(address)
	isPrivate := err == nil && endpoint.IsPrivate(ip)
	_, err = os.Stat(filepath.Join(saved, "networks"))
	isClosed := err == nil
	if isPrivate || isClosed || f.PrivateNetworks != nil {
		return nil
	}
	g, err := New(f)
	if err != nil || g.ports == nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, repeatEvery)
	defer cancel()
	if ports, err := g.ports.Read(ctx); err == nil && len(ports.Published) == 0 {
		return nil
	}
	edges, _ := os.ReadDir(filepath.Join(saved, "edges")) // it is missing until an edge calls
	admitted := []string{"private networks"}
	for _, e := range edges {
		admitted = append(admitted, e.Name())
	}
	return fmt.Errorf("it would close the random ports of this host's containers at %s to all but: %s\n"+
		"An edge is listed once it and this host's node run this release, and it reaches TCP 7401 here. So upgrade those first.\n"+
		"Then add the line 'private_networks = []' at the top of this file. Put the network of any other caller between "+
		`the brackets, as in ["203.0.113.7/32"]`, address, strings.Join(admitted, ", "))
}
