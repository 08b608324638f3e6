//go:build ignore

package region

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh/quic"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/fleet/trouble"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/reseed"
	"github.com/firebreak-dev/firebreak/region/table"
)

// Copy identifies a copy of a node's database. Restore adds what it found in it.
type Copy struct {
	Storage string    // address of the storage
	Node    string    // node whose database was copied
	Before  time.Time // the last copy before this time; zero means the newest

	// Set by Restore.
	TakenAt        time.Time // when the copy was made
	Fleet, Cluster string
	Rows           int64
}

// ErrRestart is returned by Run if a reseed was ordered: the process must be started
// again.
var ErrRestart = errors.New("the region was reseeded: the node begins anew")

// reseeds manages the reseed of a region at this node: it restores a copy, schedules
// the switch for the next start, and tells when the region has settled afterwards.
type reseeds struct {
	n       *Node
	dir     reseed.Dir
	restart chan struct{} // closed when the node must restart

	mu               sync.Mutex      // guards the fields below
	state            reseed.State    // the last reseed; zero if there was none
	settling         reseed.Settling // until state.Settled
	configOutdated   bool            // the configuration file has an older generation
	databaseOutdated bool            // the database has an older generation than the region
	preparedCopy     string          // description of the restored copy, for the log
	scheduled        bool            // the next start performs the reseed
	restoring        bool            // a copy is being restored
}

// openReseeds performs the reseed that the last process scheduled, if any, and sets the
// generation of the node. If the configuration has a higher generation, that one
// counts.
func openReseeds(n *Node) (*reseeds, error) {
	r := &reseeds{n: n, dir: reseed.Dir(n.cfg.Data), restart: make(chan struct{})}
	var err error
	if r.state, err = r.dir.Apply(); err != nil || r.state == (reseed.State{}) {
		return r, err
	}
	g, err := quic.ParseGeneration(r.state.Generation)
	if err != nil {
		return nil, fmt.Errorf("the last reseed: %w", err)
	}
	if !r.state.Settled {
		n.log.Info("the region was reseeded", "generation", g, "from", r.state.Copy)
	}
	if configured := n.cfg.Generation; configured.Number > g.Number {
		r.state = reseed.State{}
	} else if configured != g {
		n.cfg.Generation = g
		n.log.Warn("the region was reseeded, and the configuration file has the generation before", "generation", g, "configured", configured)
		r.configOutdated = true
	}
	return r, nil
}

// adoptGeneration makes the node use the generation of its database, even if the
// configuration differs, so that rows of an abandoned generation never reach the
// region. A database without a generation is new, a copy, or written by an older
// program; it gets the generation of the node.
func (r *reseeds) adoptGeneration() error {
	n := r.n
	text, err := n.db.Generation()
	if err != nil {
		return err
	}
	if now := n.cfg.Generation.String(); text == now {
		return nil
	} else if text == "" || text == r.state.Former {
		if err := n.db.SetGeneration(now); err != nil || r.state.Former == "" {
			return err
		}
		r.state.Former = ""
		return r.dir.MarkGenerationStored(r.state)
	}
	g, err := quic.ParseGeneration(text)
	if err != nil {
		return fmt.Errorf("generation of the database: %w", err)
	}
	if r.configOutdated = g.Number > n.cfg.Generation.Number; r.configOutdated {
		n.log.Warn("the region was reseeded, and the configuration file has the generation before", "generation", g, "configured", n.cfg.Generation)
	} else {
		n.log.Warn("the database is of another generation than the region, say of an old image of the disk: its peers refuse this node; "+
			"'firebreak region reseed --join' has it begin anew", "generation", g, "configured", n.cfg.Generation)
		r.databaseOutdated = true
	}
	n.cfg.Generation = g
	return nil
}

// Prepare implements api.Reseeder. It restores a copy next to the database and compares
// both.
func (r *reseeds) Prepare(ctx context.Context, from, of string, at time.Time) (*regionv1.PrepareReseedResponse, error) {
	if r.n.cfg.Restore == nil {
		return nil, errors.New("this process restores no copies")
	}
	r.mu.Lock()
	busy := r.restoring || r.scheduled
	r.restoring = true
	r.mu.Unlock()
	if busy {
		return nil, errors.New("another reseed is under way at this node")
	}
	defer func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.restoring = false
	}()
	path, err := r.dir.NewDatabase()
	if err != nil {
		return nil, err
	}
	c, err := r.n.cfg.Restore(ctx, Copy{Storage: from, Node: of, Before: at}, record.Node(r.n.cfg.Node), path)
	if err == nil && (c.Fleet != r.n.cfg.Fleet || c.Cluster != r.n.cfg.cluster()) {
		err = fmt.Errorf("the copy is of fleet %s, %s, and this node of fleet %s, %s", c.Fleet, c.Cluster, r.n.cfg.Fleet, r.n.cfg.cluster())
	}
	if err != nil {
		_, cerr := r.dir.NewDatabase()
		return nil, errors.Join(err, cerr)
	}
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	changes, err := sqlite.Compare(ctx, r.n.dbPath(), path, userTables(r.n.db.Tables()))
	if err != nil {
		return nil, err
	}
	out := &regionv1.PrepareReseedResponse{MomentUnixMs: c.TakenAt.UnixMilli(), Rows: uint64(c.Rows), Bytes: uint64(info.Size())}
	for _, x := range changes {
		out.Changes = append(out.Changes, &regionv1.TableChange{Table: x.Table, Lost: uint64(x.Lost), Back: uint64(x.Back), Keys: x.Keys})
	}
	r.mu.Lock()
	r.preparedCopy = fmt.Sprintf("the copy of node %s of %s", of, c.TakenAt.UTC().Format(time.RFC3339))
	r.mu.Unlock()
	return out, nil
}

// userTables omits the built-in tables, whose rows workers send again, and tables that
// exist on one node only.
func userTables(all []schema.Table) []schema.Table {
	return slices.DeleteFunc(slices.Clone(all), func(t schema.Table) bool {
		return t.Kind == 0 || slices.ContainsFunc(table.All(), func(own schema.Table) bool { return own.Name == t.Name })
	})
}

// Begin implements api.Reseeder. It schedules the reseed and makes Run return
// ErrRestart.
func (r *reseeds) Begin(g, back quic.Generation) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.scheduled || r.restoring:
		return errors.New("another reseed is under way at this node")
	case g.Number <= r.n.cfg.Generation.Number:
		return fmt.Errorf("generation %v is not above the node's %v", g, r.n.cfg.Generation)
	}
	begins, now := reseed.State{Generation: g.String(), Began: r.n.cfg.Now().UTC(), Copy: r.preparedCopy}, r.n.cfg.Generation.String()
	var err error
	if back == (quic.Generation{}) {
		err = r.dir.Schedule(begins, now)
	} else {
		begins.Copy = "what it had in generation " + back.String()
		err = r.dir.ScheduleReturn(begins, now, back.String())
	}
	if err != nil {
		return err
	}
	r.scheduled = true
	close(r.restart)
	return nil
}

// keptGeneration returns the generation of the former database that is kept on this
// disk, or nil if there is none.
func (r *reseeds) keptGeneration() *clusterv1.Generation {
	g, err := quic.ParseGeneration(r.dir.KeptGeneration())
	if err != nil {
		return nil
	}
	return &clusterv1.Generation{Number: g.Number, Bits: g.Bits}
}

// run returns ErrRestart once a reseed is scheduled.
func (r *reseeds) run(ctx context.Context) error {
	select {
	case <-r.restart:
		return ErrRestart
	case <-ctx.Done():
		return nil
	}
}

// unsettledReason returns why the region may not speak for itself yet after a reseed;
// empty if it may.
func (r *reseeds) unsettledReason(ctx context.Context, known int) string {
	r.mu.Lock()
	now := r.state
	r.mu.Unlock()
	if now == (reseed.State{}) || now.Settled {
		return ""
	}
	listed := 0
	if r.n.unconfirmed.daemonHasListed() {
		listed++
	}
	for _, s := range r.n.statusOfAll(ctx) {
		if s.GetListed() {
			listed++
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.settling.Done(listed, known+1, now.Began, r.n.cfg.Now()) {
		return fmt.Sprintf("the region was reseeded, and %d of %d workers have said what they run", listed, known+1)
	}
	r.state.Settled = true
	if err := r.dir.MarkSettled(r.state); err != nil {
		r.n.log.Warn("could not write down that the reseed is over", "err", err)
	}
	return ""
}

// missedGeneration returns the generation in which the region has gone on without this
// node, or zero. It is zero while any peer is connected: a single peer with a wrong
// configuration does not speak for the others.
func (r *reseeds) missedGeneration() quic.Generation {
	if r.n.members.connectedCount() > 0 {
		return quic.Generation{}
	}
	return r.n.mesh.LaterGeneration()
}

// alarms tells what a person must do after a reseed: one thing at a time.
func (r *reseeds) alarms() (out trouble.Alarms) {
	missed, listed := r.missedGeneration().Number > 0, r.n.unconfirmed.daemonHasListed()
	r.mu.Lock()
	defer r.mu.Unlock()
	args := trouble.Args{"region": string(r.n.cfg.Region), "generation": r.n.cfg.Generation.String()}
	unsettled := r.state != (reseed.State{}) && !r.state.Settled
	switch {
	case r.databaseOutdated || missed:
		args["address"] = r.n.grpcAddress()
		out.Raise(trouble.ReseedMissed, args)
	case unsettled && !listed:
		out.Raise(trouble.ReseedSettling, args)
	case unsettled:
		out.Raise(trouble.ReseedWaits, args)
	case r.configOutdated:
		out.Raise(trouble.ReseedUnwritten, args)
	}
	return out
}

// ConfiguredGeneration tells the node which generation its configuration file has now. It
// reports whether that is the generation in which the node runs, so that no restart is needed.
func (n *Node) ConfiguredGeneration(g quic.Generation) (current bool) {
	r := n.reseeds
	r.mu.Lock()
	defer r.mu.Unlock()
	r.configOutdated = g.Number < n.cfg.Generation.Number || r.configOutdated && g != n.cfg.Generation
	return g == n.cfg.Generation
}
