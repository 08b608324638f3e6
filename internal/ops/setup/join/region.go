package join

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/network"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/installation"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/serve/join/renewal"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// seedsByHand asks the gateways in the issuer's answer for their gossip addresses. The issuer knows those
// only of nodes that have joined. If no gateway answers, it returns an error unless all were revoked: the
// node would start a second cluster beside them.
func seedsByHand(ctx context.Context, f config.File, answer *issuerv1.JoinResponse) ([]string, error) {
	own := renewal.AddressesOf(f)
	gateways := network.Without(answer.GetGateways(), own.GetGrpc())
	seeds, errs := askAll(ctx, f.Shared().TLS.Files(), gateways,
		func(ctx context.Context, conn *client.Conn) (string, error) {
			s, err := conn.Region().Status(ctx, &regionv1.StatusRequest{})
			if err != nil {
				return "", err
			}
			seed := s.GetFacts().GetGossip().GetAddress()
			return seed, config.CheckDialable(seed)
		})
	var found []string
	for i, gateway := range gateways {
		if errs[i] == nil {
			found = append(found, seeds[i])
		} else if slices.Contains(answer.GetDirections().GetGone(), gateway) {
			errs[i] = nil
		}
	}
	if len(found) > 0 || errors.Join(errs...) == nil {
		return network.Without(found, own.GetGossip()), nil
	}
	return nil, fmt.Errorf("no gateway of region %s answers, so joining now would start a second cluster in the region:\n%s\n"+
		"Make a gateway reachable, and join again. If the gateways' hosts are permanently gone, an operator must first run "+
		"'firebreak revoke %[1]s/NAME --force' for each",
		regionOf(f), strings.Join(unreached("gateway", gateways, errs), "\n"))
}

// checkGeneration returns an error if a reseed has fenced the database of a region node. With any other
// generation the node may join: the global nodes adopt it, or ask an operator to choose. A node without a
// database takes the generation of its peers.
func (cfg Config) checkGeneration(f config.File, listed string) error {
	r, ok := f.(*config.Region)
	if !ok {
		return nil
	}
	want, err := config.ParseGeneration(listed)
	if err != nil {
		return fmt.Errorf("invalid answer from the global node: %w", err)
	}
	has, _ := config.ParseGeneration(r.Generation) // the file is valid
	text := r.Generation
	reseeded := installation.ReseededTo(r.Data) // after a reseed, the data directory has it before the file does
	if g, err := config.ParseGeneration(reseeded); err == nil && g.Number >= has.Number {
		has, text = g, reseeded
	}
	if _, err := os.Stat(filepath.Join(r.Data, "node.db")); has.Number >= want.Number || errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return exit.Usagef("region %s has generation %s, but this node has %s: the region was reseeded (restored from a backup) without this node. "+
		"Stop the node, move %s away, and join again. "+
		"The node then gets the data from its peers; if none has it, restore a checkpoint",
		r.Region, listed, text, r.Data)
}

// noteStandby says so if joining makes a standby of a node with a hand-made certificate.
func (cfg Config) noteStandby(f config.File) {
	r, ok := f.(*config.Region)
	source, err := identity.Load(f.Shared().TLS.Files())
	if ok && err == nil && r.Gateway == nil && !r.IsGateway(source.ID()) {
		cfg.Note("this node will become a gateway when its region has fewer than three gateways: to prevent that, set " +
			"gateway = false in " + cfg.Layout.ConfigFile(config.RoleRegion))
	}
}
