package reseed

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh/gossip"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/table"
)

// Copy identifies a checkpoint of a node's database. Restore adds what it found in it.
type Copy struct {
	Storage string    // address of the storage
	Node    string    // node whose database was copied
	Before  time.Time // the last checkpoint before this time; zero means the newest

	// Set by Restore.
	TakenAt        time.Time // when the checkpoint was made
	Fleet, Cluster string
	Rows           int64
}

// ErrRestart is returned by Run if a reseed was ordered: the process must be started
// again.
var ErrRestart = errors.New("the region was reseeded (restored from a backup): the node must restart")

// Config configures a Reseeder. All fields except Boot and Restore are required.
type Config struct {
	Fleet, Cluster string
	Self           claim.Location
	Address        string                // host:port at which clients dial this node
	Boot           string                // identifies this boot of the host
	Database       string                // path of the node's database
	Tables         func() []schema.Table // returns the tables of that database
	// Restore writes a checkpoint to the new file `to`. If nil, Prepare refuses.
	Restore         func(ctx context.Context, from Copy, as record.Node, to string) (Copy, error)
	Listed          func() bool                                      // reports whether this worker's daemon has sent its full list
	Statuses        func(context.Context) []*regionv1.StatusResponse // asks the other live nodes
	Connected       func() int                                       // returns the number of connected peers
	LaterGeneration func() gossip.Generation                         // returns the highest one that the mesh has refused
	Blank           func() bool                                      // reports whether the database has no write of any node
	Now             func() time.Time                                 // wall clock
	Logger          *slog.Logger
}

// Reseeder manages the reseed of a region at a running node: it restores a checkpoint, schedules
// the switch for the next start, and tells when the region has settled afterwards. Safe for
// concurrent use.
type Reseeder struct {
	// Set by New, then constant.
	cfg              Config
	dir              Dir
	generation       gossip.Generation // in which this process runs
	databaseOutdated bool              // the database has an older generation than the region
	restart          chan struct{}     // closed if and only if scheduled

	mu           sync.Mutex // guards the fields below
	state        State      // the last reseed; zero if there was none
	settling     Settling   // until state.Settled
	preparedCopy string     // description of the restored checkpoint, for the log
	scheduled    bool       // the next start performs the reseed
	restoring    bool       // a checkpoint is being restored
}

// New returns the reseeder of a node that has opened its database.
func New(cfg Config, start *Start) *Reseeder {
	return &Reseeder{
		cfg: cfg, dir: start.dir, generation: start.Generation, databaseOutdated: start.databaseOutdated,
		restart: make(chan struct{}), state: start.state,
	}
}

// Prepare restores a node's last checkpoint before a time next to the database, and compares both.
// The zero time means the newest. If there is no such checkpoint, the error is fs.ErrNotExist.
func (r *Reseeder) Prepare(
	ctx context.Context, from, of string, at time.Time,
) (*regionv1.PrepareReseedResponse, error) {
	if r.cfg.Restore == nil {
		return nil, errors.New("this process cannot restore checkpoints")
	}
	r.mu.Lock()
	busy := r.restoring || r.scheduled
	r.restoring = true
	r.mu.Unlock()
	if busy {
		return nil, errors.New("another restore of the region (reseed) is in progress on this node")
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
	c, err := r.cfg.Restore(ctx, Copy{Storage: from, Node: of, Before: at}, record.Node(r.cfg.Self.Worker), path)
	if err == nil && (c.Fleet != r.cfg.Fleet || c.Cluster != r.cfg.Cluster) {
		err = fmt.Errorf("the checkpoint belongs to fleet %s, %s, but this node belongs to fleet %s, %s",
			c.Fleet, c.Cluster, r.cfg.Fleet, r.cfg.Cluster)
	}
	if err != nil {
		_, cerr := r.dir.NewDatabase()
		return nil, errors.Join(err, cerr)
	}
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	changes, err := sqlite.Compare(ctx, r.cfg.Database, path, userTables(r.cfg.Tables()))
	if err != nil {
		return nil, err
	}
	out := &regionv1.PrepareReseedResponse{
		MomentUnixMs: c.TakenAt.UnixMilli(), Rows: uint64(c.Rows), Bytes: uint64(info.Size()),
	}
	if out.Undone, err = findUndone(ctx, r.cfg.Database, path); err != nil {
		return nil, err
	}
	for _, x := range changes {
		out.Changes = append(out.Changes, &regionv1.TableChange{
			Table: x.Table, Lost: uint64(x.Lost), Back: uint64(x.Back), Keys: x.Keys,
		})
	}
	r.mu.Lock()
	r.preparedCopy = fmt.Sprintf("the checkpoint of node %s from %s", of, c.TakenAt.UTC().Format(time.RFC3339))
	r.mu.Unlock()
	return out, nil
}

// userTables omits the built-in tables, whose rows workers send again, and tables that
// exist on one node only.
func userTables(all []schema.Table) []schema.Table {
	return slices.DeleteFunc(slices.Clone(all), func(t schema.Table) bool { return !table.IsUsers(t) })
}

// Begin schedules the reseed and makes Run return ErrRestart. `back` is a former generation
// to return to; zero means the prepared checkpoint.
func (r *Reseeder) Begin(g, back gossip.Generation) error { return r.schedule(g, back, false) }

// schedule is Begin. settled says that the region does not wait for its workers again.
func (r *Reseeder) schedule(g, back gossip.Generation, settled bool) error {
	outdated := r.Outdated()
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.scheduled || r.restoring:
		return errors.New("another restore of the region (reseed) is in progress on this node")
	case g.Number <= r.generation.Number:
		return fmt.Errorf("the new generation %v must be higher than the node's generation %v (each restore from a backup starts a new generation)", g, r.generation)
	}
	begins := State{Generation: g.String(), Began: r.cfg.Now().UTC(), Copy: r.preparedCopy, Settled: settled}
	if !outdated {
		begins.Boot = r.cfg.Boot
	}
	now := r.generation.String()
	var err error
	if back == (gossip.Generation{}) {
		err = r.dir.Schedule(begins, now)
	} else {
		begins.Copy = "its own data from generation " + back.String()
		err = r.dir.ScheduleReturn(begins, now, back.String())
	}
	if err != nil {
		return err
	}
	r.scheduled = true
	close(r.restart)
	return nil
}

// Boot returns the boot of the host in which the last reseed began, or "".
func (r *Reseeder) Boot() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.state.Boot
}

// KeptGeneration returns the generation of the former database that is kept on this
// disk, or nil if there is none.
func (r *Reseeder) KeptGeneration() *clusterv1.Generation {
	g, err := gossip.ParseGeneration(r.dir.KeptGeneration())
	if err != nil {
		return nil
	}
	return &clusterv1.Generation{Number: g.Number, Bits: g.Bits}
}

// blankCheckEvery is how often a node without data looks for a later generation.
const blankCheckEvery = 100 * time.Millisecond

// Run returns ErrRestart once a reseed is scheduled. A node without data has nothing to lose, so it
// restarts by itself in the later generation of a peer.
func (r *Reseeder) Run(ctx context.Context) error {
	for {
		var again <-chan time.Time
		if r.cfg.Blank() {
			again = time.After(blankCheckEvery)
			if g := r.cfg.LaterGeneration(); r.Missed() && r.schedule(g, g, true) == nil {
				r.cfg.Logger.Info("this node has no data yet, and restarts in the later generation of its peers", "generation", g)
			}
		}
		select {
		case <-r.restart:
			return ErrRestart
		case <-ctx.Done():
			return nil
		case <-again:
		}
	}
}

// UnsettledReason returns why the region may not speak for itself yet after a reseed;
// empty if it may.
func (r *Reseeder) UnsettledReason(ctx context.Context, known int) string {
	r.mu.Lock()
	now := r.state
	r.mu.Unlock()
	if now == (State{}) || now.Settled {
		return ""
	}
	listed := 0
	if r.cfg.Listed() {
		listed++
	}
	for _, s := range r.cfg.Statuses(ctx) {
		if s.GetListed() {
			listed++
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.settling.Done(listed, known+1, now.Began, r.cfg.Now()) {
		return fmt.Sprintf("the region was reseeded (restored from a backup), and only %d of %d workers have published their machines again so far", listed, known+1)
	}
	r.state.Settled = true
	if err := r.dir.MarkSettled(r.state); err != nil {
		r.cfg.Logger.Warn("cannot record that the restore of the region (reseed) has finished", "err", err)
	}
	return ""
}

// Missed reports whether the region has gone on without this node, in a later generation.
// It is false while any peer is connected: a single peer with a wrong configuration does
// not speak for the others.
func (r *Reseeder) Missed() bool { return r.cfg.Connected() == 0 && r.cfg.LaterGeneration().Number > 0 }

// Outdated reports whether the node's database is from before the region's last reseed.
func (r *Reseeder) Outdated() bool {
	return r.databaseOutdated || r.cfg.LaterGeneration().Number > 0 && r.Missed()
}

// Alarms tells what a person must do after a reseed: one thing at a time.
func (r *Reseeder) Alarms() (out alarm.Findings) {
	missed, listed := r.Missed(), r.cfg.Listed()
	r.mu.Lock()
	defer r.mu.Unlock()
	args := alarm.Args{"region": string(r.cfg.Self.Region), "generation": r.generation.String()}
	unsettled := r.state != (State{}) && !r.state.Settled
	switch {
	case r.databaseOutdated || missed:
		args["address"] = r.cfg.Address
		out.Raise(alarm.ReseedMissed, args)
	case unsettled && !listed:
		out.Raise(alarm.ReseedSettling, args)
	case unsettled:
		out.Raise(alarm.ReseedWaits, args)
	}
	return out
}
