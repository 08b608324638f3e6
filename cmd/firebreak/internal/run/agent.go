package run

import (
	"cmp"
	"path/filepath"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/network"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/installation"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/serve/join/renewal"
	"github.com/firebreak-dev/firebreak/internal/serve/join/revocation"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
	"github.com/firebreak-dev/firebreak/region"
	"github.com/firebreak-dev/firebreak/router"
	"github.com/firebreak-dev/firebreak/router/edge"
)

// openAgent opens the agent of a process that has joined with a token. Any other follows only revocations.
// Each loads the revocations that the other has saved, because a process can change between the two.
func (s *process) openAgent(f config.File, path string) {
	cfg := renewal.Config{
		Identity: s.identity, Addresses: renewal.AddressesOf(f), Network: s.network, Logger: s.log, Metrics: s.registry,
		LocalGlobal: func() string { return installation.GlobalBeside(path) },
	}
	switch f := f.(type) {
	case *config.Region:
		cfg.Globals, cfg.Seeds = f.Globals, f.Gossip.Seeds
	case *config.Global:
		cfg.Globals, cfg.Seeds = []string{installation.OwnGRPC(f)}, f.Gossip.Seeds
	case *config.Router:
		cfg.Globals = f.Globals
	case *config.Edge:
		cfg.Routers = f.Routers
		cfg.Home = s.homeOf(f)
	}
	if renewal.HasJoined(s.identity) {
		earlier, _ := revocation.Read(filepath.Join(s.Data, revocation.File)) // if it is damaged, the agent fetches them again
		cfg.Revoked = earlier.Revoked
		s.agent = renewal.Open(cfg)
		return
	}
	s.routers = cfg.Routers
	s.follower = revocation.Open(revocation.Config{
		Identity: s.identity, Globals: cfg.Globals, Dir: s.Data, Earlier: renewal.LearnedFile(s.identity.Files()),
		Network: s.network, Logger: s.log,
	})
}

// finder returns the service for processes that look for the global nodes.
func (s process) finder() issuerv1.FinderServiceServer {
	if s.agent == nil {
		return s.follower
	}
	return s.agent.Finder()
}

// neighbours returns the processes with which a role exchanges the addresses of the global nodes.
func (s process) neighbours(n role) renewal.Neighbours {
	routers := s.learned().routers.Or(s.routers).Current
	switch n := n.(type) {
	case *region.Node:
		return renewal.Neighbours{Ask: n.LiveGateways}
	case *router.Router:
		return renewal.Neighbours{Tell: n.SilentGateways}
	case *edge.Edge:
		return renewal.Neighbours{Ask: func() []string { return slices.Concat(routers(), n.HomeNodes()) }}
	case *certificateKeeper:
		return renewal.Neighbours{Ask: routers}
	}
	return renewal.Neighbours{Tell: routers}
}

// learned has the lists of addresses that may change. All are nil for a process without an agent.
type learned struct{ globals, routers, seeds network.Addresses }

func (s process) learned() learned {
	if s.agent == nil {
		return learned{}
	}
	return learned{s.agent.Globals, s.agent.Routers, s.agent.SeedsToTry}
}

// seeds returns the nodes that this one expects at its start. A region node without seeds in its
// file may begin alone, and so may one whose seeds were all taken out. A global node needs no such
// way out, because it serves alone after a while.
func (s process) seeds(g config.Gossip) []string {
	if s.agent == nil || len(g.Seeds) == 0 && s.identity.ID().Role != identity.Global {
		return g.Seeds
	}
	list, _ := s.agent.Seeds()
	own := cmp.Or(g.Advertise, g.Listen)
	return slices.DeleteFunc(slices.Clone(list), func(seed string) bool { return seed == own })
}
