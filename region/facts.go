package region

import (
	"cmp"

	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/serve/action"
	"github.com/firebreak-dev/firebreak/internal/serve/facts"
)

func (n *Node) openFacts() (err error) {
	databases := []facts.Database{probedDatabase{n.db, n.probes}}
	n.actions = action.Open(action.Config{Dir: n.cfg.Data, Region: string(n.cfg.Region), Node: string(n.cfg.Node), Logger: n.log})
	cfg := facts.Config{
		Identity: n.cfg.Identity, Data: n.cfg.Data, Address: cmp.Or(n.cfg.GRPCAdvertise, n.cfg.GRPC), Gossip: n.mesh.Addr,
		Databases: func() []facts.Database { return databases }, Actions: n.actions.Latest, Logger: n.log,
	}
	if n.cfg.Registry != nil {
		cfg.Metrics = n.cfg.Registry
	}
	n.facts, err = facts.New(cfg)
	return err
}

// probedDatabase is the node's database. Its probe also finds failures that are not the disk's,
// such as a lock that another program holds.
type probedDatabase struct {
	*sqlite.DB
	probes *probes
}

// WriteError implements [facts.Database].
func (d probedDatabase) WriteError() error { return cmp.Or(d.DB.WriteError(), d.probes.writeError()) }
