package global

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/global/directory"
	"github.com/firebreak-dev/firebreak/global/issuer"
	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// The rows of the issuer have a shard of their own. No region can have its name. It has the issuing
// key, so it is in no checkpoint and no answer, and only this user may enter its directory.
const (
	issuerShard = "_issuer"
	tableIssuer = "fleet_issuer"
)

func issuerTables() []schema.Table {
	return []schema.Table{schema.Table{
		Name: tableIssuer, Kind: record.Ranked, Key: []schema.Column{text("kind"), text("name")},
		Columns: []schema.Column{integer("written"), {Name: "data", Type: "BLOB", NotNull: true}},
		RankBy:  []string{"written"},
		Checks:  schema.Checks(fmt.Sprintf("length(data) <= %d", issuer.MaxRow)),
	}.WithIDs()}
}

// openIssuer opens the issuer and its shard.
func (n *Node) openIssuer(ctx context.Context) error {
	if err := os.MkdirAll(filepath.Dir(n.dbPath(issuerShard)), 0o700); err != nil {
		return fmt.Errorf("data directory: %w", err)
	}
	shard, err := n.openShardStore(ctx, issuerShard, issuerTables())
	if err != nil {
		return fmt.Errorf("issuer: %w", err)
	}
	n.issuer = issuer.New(issuer.Config{
		Identity: n.cfg.Identity, Ready: n.serving.check, Logger: n.cfg.Logger,
		Put: func(ctx context.Context, rows ...issuer.Row) error { return putIssuerRows(ctx, shard, rows) },
		Directory: issuerDirectory{
			self:  issuer.Process{Name: string(n.cfg.Node), GRPC: n.Addresses().GRPC, Gossip: n.mesh.Addr()},
			peers: n.mesh.Peers, evicted: n.evictedNodes, followers: &n.followers, operator: n.operator(),
		},
	})
	shard.onBatch = func() {}
	shard.onRow = func(_ string, row store.Row, rank record.Rank) error {
		if err := rowWidth(row, 4); err != nil {
			return err
		}
		r := issuer.Row{Kind: row[0].Data, Key: row[1].Data, Written: row[2].Int, Data: []byte(row[3].Data)}
		switch r.Kind {
		case kindHomeOnly:
			return n.shards.applyHomeOnly(r)
		case kindOrderFloor:
			n.shards.orderFloor.apply(r.Written)
			return nil
		case kindRouteDecision:
			return n.shards.applyDecision(r)
		}
		return n.issuer.Apply(r, string(rank))
	}
	shard.onDelete = func(key []record.Value) error {
		if err := rowWidth(key, 2); err != nil {
			return err
		}
		r := issuer.Row{Kind: key[0].Data, Key: key[1].Data, Deleted: true}
		if r.Kind == kindRouteDecision {
			return n.shards.applyDecision(r)
		}
		return n.issuer.Apply(r, "")
	}
	n.shards.issuer = shard
	n.serving.onEmptyList = n.issuer.NoteEmptyList
	return nil
}

// putIssuerRows implements issuer.Config.Put.
func putIssuerRows(ctx context.Context, shard *shardStore, rows []issuer.Row) error {
	stored := make([]store.Row, len(rows))
	commit, err := shard.store.Update(ctx, func(tx store.Tx) error {
		for i, r := range rows {
			if r.Deleted {
				stored[i] = store.Row{record.Of(r.Kind), record.Of(r.Key)}
				if err := tx.Delete(tableIssuer, stored[i]...); err != nil {
					return err
				}
				continue
			}
			had, ok, err := tx.Get(tableIssuer, record.Of(r.Kind), record.Of(r.Key))
			if err != nil {
				return err
			}
			written := max(time.Now().UnixMilli(), r.Written)
			if ok {
				written = max(written, had[2].Int+1)
			}
			stored[i] = store.Row{record.Of(r.Kind), record.Of(r.Key), record.Of(written),
				record.Of(append([]byte{}, r.Data...))}
			if err := tx.Put(tableIssuer, stored[i]); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	for i, row := range stored {
		if rows[i].Deleted {
			shard.applyDelete(row)
		} else {
			shard.applyRow(tableIssuer, row, commit.Point)
		}
	}
	return nil
}

// issuerDirectory implements issuer.Directory.
type issuerDirectory struct {
	self      issuer.Process
	peers     func() []mesh.Peer
	evicted   func([]mesh.Peer) []string
	followers *followers
	operator  *operatorService
}

func (d issuerDirectory) Globals() (met []issuer.Process, evicted []string) {
	peers := d.peers()
	for _, p := range peers {
		met = append(met, issuer.Process{Name: string(p.Node), GRPC: p.Gateway, Gossip: p.Address})
	}
	slices.SortFunc(met, func(a, b issuer.Process) int { return strings.Compare(a.Name, b.Name) })
	return append([]issuer.Process{d.self}, met...), d.evicted(peers)
}

func (d issuerDirectory) Routers() (out []issuer.Process) {
	for _, f := range d.followers.list() {
		out = append(out, issuer.Process{Name: f.GetName(), GRPC: f.GetAddress()})
	}
	return out
}

func (d issuerDirectory) Region(name string) (out issuer.Region) {
	l := d.operator.shards.get(fleet.Region(name))
	if l == nil {
		return out
	}
	l.withDirectory(func(c *directory.Core) {
		out.Generation, _ = c.Generation()
		if out.Listed = !c.Removed(); out.Listed {
			reported, _ := c.Region()
			for _, g := range reported.Gateways {
				out.Gateways = append(out.Gateways, issuer.Process{Name: string(g.Node), GRPC: g.Address})
			}
		}
	})
	return out
}

// AddRegion does not end the adoption of regions, as the command region add does: after the loss of
// all global disks, a token for one region must not keep the others out.
func (d issuerDirectory) AddRegion(ctx context.Context, name string) error {
	_, err := d.operator.list(ctx, fleet.Region(name), firstGeneration(time.Now()))
	return err
}
