// Package tablerestore returns users' tables to the rows that a checkpoint has, while the node runs.
//
// The node downloads the checkpoint next to its database, and compares both a page at a time. It writes
// the rows that differ as any client would, so they replicate, and the limits of writes apply. Nothing
// records the progress: a second run finds the rows that still differ.
//
// Before it writes, the node checks that the checkpoint does not lack older writes (missed.go), and waits
// for a new checkpoint that can undo the restore (undo.go).
package tablerestore

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/chain"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/host/system/mount"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/table"
)

// Database is the node's store.
type Database interface {
	Incarnation() record.Incarnation
	Tables() []schema.Table
	Exec(context.Context, sqlite.Request) ([]sqlite.Affected, store.Commit, error)
}

// Config configures a Restorer. All fields except Storage and Space are required.
type Config struct {
	Fleet, Cluster string
	Node           record.Node
	DB             Database
	Path           string // of DB's file
	Storage        string // address of the node's checkpoints; empty if it writes none

	CatchUp      func(context.Context) error // waits a few seconds for the writes that live peers have
	Checkpointed func() time.Time            // everything written before this time is in Storage
	DataLost     func() bool                 // reports whether the node waits for data that was lost with a disk

	Space func(path string) mount.Space // nil asks the file system
}

// maxGap is how much older than the requested time a checkpoint may be that is written. The previewed one
// may have been removed to free space. Even an idle node writes about once a minute.
const maxGap = 2 * time.Minute

// Restorer restores tables, for one caller at a time. Safe for concurrent use.
type Restorer struct {
	cfg     Config
	scratch string        // path of the downloaded checkpoint
	busy    chan struct{} // full while a call may use scratch
}

// Open returns a Restorer. It deletes the checkpoint that a crashed process has left.
func Open(cfg Config) (*Restorer, error) {
	dir := filepath.Dir(cfg.Path)
	if cfg.Space == nil {
		cfg.Space = mount.SpaceOf
	}
	r := &Restorer{cfg: cfg, scratch: filepath.Join(dir, "compared.db"), busy: make(chan struct{}, 1)}
	if _, err := os.Lstat(r.scratch); err != nil {
		return r, nil // a read-only disk refuses even to remove a file that does not exist
	}
	return r, os.Remove(r.scratch)
}

// notFoundError says that a table or a checkpoint does not exist.
type notFoundError struct{ error }

func (notFoundError) Is(target error) bool { return target == fs.ErrNotExist }

func notFound(format string, args ...any) error { return notFoundError{fmt.Errorf(format, args...)} }

// Restore carries out a request. It checks all tables before it writes a row. If a table or the checkpoint
// does not exist, the error is fs.ErrNotExist.
func (r *Restorer) Restore(ctx context.Context, req *regionv1.RestoreTablesRequest) (_ *regionv1.RestoreTablesResponse, err error) {
	select {
	case r.busy <- struct{}{}:
		defer func() { <-r.busy }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	tables, err := r.tablesOf(req.GetTables())
	if err != nil {
		return nil, err
	}
	at := time.UnixMilli(req.GetAtUnixMs())
	from, err := r.download(ctx, req.GetFrom(), at)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.Remove(r.scratch)) }()
	if req.GetWrite() && at.Sub(from.moment) > maxGap {
		return nil, notFound("nothing was written, because the last checkpoint before %s is already from %s: "+
			"run the command without --yes to preview that one", chain.FormatTime(at), chain.FormatTime(from.moment))
	}
	comparison, err := sqlite.OpenComparison(r.cfg.Path, r.scratch)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, comparison.Close()) }()
	repairs, err := r.plan(ctx, comparison, tables, req)
	if err != nil {
		return nil, fmt.Errorf("cannot use the checkpoint of %s from %s: %w", from.node, chain.FormatTime(from.moment), err)
	}
	if err := r.cfg.CatchUp(ctx); err != nil {
		return nil, fmt.Errorf("catch up with the other nodes: %w", err)
	}
	if err := r.checkMissed(ctx, comparison, repairs, from, at); err != nil {
		return nil, err
	}
	out := &regionv1.RestoreTablesResponse{Node: string(r.cfg.Node), CheckpointOf: string(from.node), MomentUnixMs: from.moment.UnixMilli()}
	if req.GetWrite() {
		out.UndoUnixMs = r.awaitUndo(ctx)
	}
	for _, p := range repairs {
		err := comparison.Pages(ctx, p.Match, func(page []sqlite.ComparedRow) error { return p.handle(ctx, page) })
		if err != nil && req.GetWrite() {
			err = fmt.Errorf("restore table %s: %w. The rows written so far stay: run the command again to continue", p.Table, err)
		}
		if err != nil {
			return nil, err
		}
		out.Tables = append(out.Tables, p.result)
	}
	return out, nil
}

// tablesOf returns the tables with some names, each once.
func (r *Restorer) tablesOf(names []string) (out []schema.Table, _ error) {
	all := r.cfg.DB.Tables()
	for _, name := range names {
		isNamed := func(t schema.Table) bool { return t.Name == schema.Lower(name) }
		i := slices.IndexFunc(all, isNamed)
		switch {
		case strings.HasPrefix(schema.Lower(name), "fleet_"), strings.HasPrefix(schema.Lower(name), "_fb_"):
			return nil, fmt.Errorf("%s is one of Firebreak's own tables: its earlier rows would undo drains, and send traffic "+
				"to machines that have ended. Daemons publish their machines again; publish the others by hand", name)
		case i < 0 && r.cfg.DataLost():
			return nil, notFound("the node has no table %q, because its data was lost with a disk: start a node that still has its disk, "+
				"or run 'firebreak region restore %s'", name, r.region())
		case i < 0:
			return nil, notFound("the node has no replicated table %q (it has %s): if the table was dropped, "+
				"load its definition again with 'firebreak schema apply', which also returns its rows", name, usersNames(all))
		case !table.IsUsers(all[i]):
			return nil, fmt.Errorf("%s is a local table: only replicated tables can be restored", name)
		case !slices.ContainsFunc(out, isNamed):
			out = append(out, all[i])
		}
	}
	return out, nil
}

func (r *Restorer) region() string { return strings.TrimPrefix(r.cfg.Cluster, "region/") }

// usersNames lists the replicated tables of users.
func usersNames(all []schema.Table) string {
	var names []string
	for _, t := range all {
		if table.IsUsers(t) {
			names = append(names, t.Name)
		}
	}
	if len(names) == 0 {
		return "none"
	}
	slices.Sort(names)
	return strings.Join(names, ", ")
}

// plan checks that the checkpoint belongs to this region, and has the tables.
func (r *Restorer) plan(
	ctx context.Context, c *sqlite.Comparison, tables []schema.Table, req *regionv1.RestoreTablesRequest,
) (out []*repair, _ error) {
	fleet, cluster, err := c.CopyOwner()
	if err != nil {
		return nil, err
	}
	if fleet != r.cfg.Fleet || cluster != r.cfg.Cluster {
		return nil, fmt.Errorf("it belongs to fleet %s, %s, but this node belongs to fleet %s, %s: give each region its own location",
			fleet, cluster, r.cfg.Fleet, r.cfg.Cluster)
	}
	for _, t := range tables {
		m, err := c.Match(ctx, t)
		switch {
		case errors.Is(err, sqlite.ErrNotInCopy):
			return nil, notFound("table %s did not exist yet: choose a later time", t.Name)
		case errors.Is(err, sqlite.ErrOtherKey):
			return nil, fmt.Errorf("table %s had another primary key: choose a later time, "+
				"or get the checkpoint as a file with 'firebreak checkpoint restore', and convert the rows", t.Name)
		case err != nil:
			return nil, err
		}
		out = append(out, newRepair(r, m, t, req))
	}
	return out, nil
}
