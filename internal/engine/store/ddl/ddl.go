// Package ddl brings the tables that users define into effect on one node. Definitions are
// replicated rows, written by a load of schema files (see [Schema.LoadSchema]) on any node. Each
// node compares them with the tables in its file, and does the steps from one to the other when
// they are due.
//
// This package decides which steps there are, and when to do them. It writes nothing: a
// [Database], which package sqlite implements, carries them out.
package ddl

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/schemaplan"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/schemarecord"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/sqlfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store/layout"
)

// Database is what a schema needs of the database. Except for Locked, Read and Define, its methods
// belong to the holder of the write lock.
type Database interface {
	// Locked calls fn under the write lock.
	Locked(fn func() error) error
	// Conn returns the connection that writes.
	Conn() *dbfile.Conn
	// Read calls fn with a connection that reads one snapshot, so that no table or column
	// disappears between two statements.
	Read(ctx context.Context, fn func(*dbfile.Conn) error) error
	// Tables returns all tables that the file has.
	Tables() *layout.TableSet
	// Withheld returns how many records of unknown tables are withheld.
	Withheld() int64
	// Loaded returns the tables of the schema files that this node loaded last, and whether it has
	// loaded any.
	Loaded() (tables []schema.Table, any bool, err error)
	// Overruled returns what SaveOverruled has saved last.
	Overruled() ([]schemarecord.TableChange, error)
	// SaveOverruled saves changes for this node only.
	SaveOverruled([]schemarecord.TableChange) error
	// Define writes definitions in one transaction. With the last ones of a load come its files,
	// which it saves for Loaded, and whose local tables it creates and drops; else files is nil.
	Define(ctx context.Context, all []schemarecord.Definition, who string, files *Files) error
	// Prepare does one slice of what must come before a step. It returns false if nothing is left.
	Prepare(Step) bool
	// Alter does a step in one transaction.
	Alter(Step) error
	// Slice does one slice of what follows from earlier steps. It returns false if nothing was done.
	Slice() bool
	// Unfinished returns for how many tables there are such slices.
	Unfinished() int
}

// Files are the tables of a load's files, and the plan that it carries out.
type Files struct {
	Plan   schemaplan.Plan
	Tables []schema.Table
}

// Config of a schema.
type Config struct {
	Node    record.Node
	On      bool          // the store has definitions of users
	Stagger time.Duration // within which all nodes do a step that blocks writes for long
	Logger  *slog.Logger  // required
}

// Schema brings users' definitions into effect, step by step. Except for its methods with a
// context, it belongs to the holder of the write lock.
//
// Steps that only change SQLite's catalog run at once. Steps that read or write rows run in
// slices. SQLite cannot do some of those in slices, and blocks writes meanwhile. Each node runs
// such a step at a different time, so that not all nodes of a region block at once.
type Schema struct {
	cfg    Config
	db     Database
	status atomic.Pointer[Status] // the last published status; nil before the first

	// What is wanted.
	dirty      bool                               // definitions have changed and have to be read again
	set        *schemarecord.Set                  // all definitions
	want       schemarecord.Schema                // the tables that result from all definitions
	read       map[string]schemarecord.Definition // the definitions that were read last: see rowName
	idle       []Idle                             // definitions that cannot take effect
	overruled  []schemarecord.TableChange         // changes that this node has had, and that a definition made apart has undone
	hides      map[record.TableID]bool            // tables that were dropped; their records are kept
	newUnknown bool                               // a record of another unknown table was withheld
	unknown    map[record.TableID]bool            // tables of which records are withheld because the file does not have them

	// When to do the next step.
	rest        time.Time               // no step before this time, after an error of the disk or while the write-ahead log is too long; zero for none
	asleep      bool                    // no step before wakeAt, unless something changes
	wakeAt      time.Time               // zero means never
	pending     map[string]*pendingStep // steps that are still to be done, by Step.id
	requested   map[string]bool         // steps of a load on this node, which run at once
	publishedAt time.Time               // when status was set
	unpublished bool                    // status is outdated
}

// pendingStep is the state of a step that is still to be done.
type pendingStep struct {
	since  time.Time // when it became necessary
	rows   int64     // rows of its table, counted up to smallTable; -1 if not counted yet
	failed string    // error of the last attempt; empty if there was none
	again  time.Time // time of the next attempt after an error
}

// New returns the schema of a database.
func New(cfg Config, db Database) *Schema {
	return &Schema{
		cfg: cfg, db: db, dirty: true, newUnknown: true, set: &schemarecord.Set{}, read: map[string]schemarecord.Definition{},
		pending: map[string]*pendingStep{}, requested: map[string]bool{},
	}
}

// Refresh reads the definitions if they have changed, and computes the tables that result.
func (k *Schema) Refresh() error {
	if !k.dirty {
		return nil
	}
	var all []schemarecord.Definition
	read := k.read
	k.read = map[string]schemarecord.Definition{}
	err := k.db.Conn().Rows(context.Background(), k.db.Tables().ByName[schemarecord.TableName].Scan(0, false), nil, func(r []record.Value) error {
		d, known := read[rowName(r)]
		if !known {
			var err error
			if d, err = schemarecord.Read(r, sqlfile.ParseSQL); err != nil {
				return err
			}
		}
		k.read[rowName(r)] = d
		all = append(all, d)
		return nil
	})
	if err != nil {
		return fmt.Errorf("read table definitions: %w", err)
	}
	loaded, _, err := k.db.Loaded()
	if err != nil {
		return err
	}
	if k.hides == nil { // the first call
		if k.overruled, err = k.db.Overruled(); err != nil {
			return err
		}
	}
	k.dirty, k.newUnknown, k.asleep = false, true, false // there may be new steps
	k.unpublished = true
	before := k.set
	k.set = (&schemarecord.Set{}).With(all...)
	k.want = k.set.Assemble()
	k.idle = idle(k.want, loaded, k.set)
	if k.set.Hash() == before.Hash() && k.hides != nil {
		return nil
	}
	if now := k.set.Overruled(slices.Concat(k.overruled, before.History())); !slices.Equal(now, k.overruled) {
		k.overruled = now
		if err := k.db.SaveOverruled(now); err != nil {
			k.cfg.Logger.Warn("cannot save the conflicts of the schema: a restart would forget them", "conflicts", now, "err", err)
		}
	}
	k.hides = map[record.TableID]bool{}
	for _, h := range k.want.Hidden {
		k.hides[h.ID] = true
	}
	for _, p := range k.pending {
		p.failed, p.rows = "", -1
	}
	return nil
}

// rowName identifies a version of a definition: its id, number and the hash of its text.
func rowName(r []record.Value) string { return fmt.Sprint(r[0].Int, r[2].Int, r[3]) }

// idle lists what cannot take effect of the definitions, and of the files that this node has
// loaded.
func idle(want schemarecord.Schema, loaded []schema.Table, now *schemarecord.Set) (out []Idle) {
	add := func(x Idle) {
		if i := slices.IndexFunc(out, func(o Idle) bool { return o.Table == x.Table && o.What == x.What }); i >= 0 {
			out[i].Why += "; " + x.Why
			return
		}
		out = append(out, x)
	}
	for _, x := range want.Idle {
		add(Idle{string(x.What), x.Table, x.Name, x.Why})
	}
	loaded = slices.DeleteFunc(loaded, func(t schema.Table) bool { return t.NoFile })
	p, err := schemaplan.Make(schemaplan.Load{Files: loaded, Loaded: loaded, Now: now})
	if err != nil { // the rules for files may have changed since
		add(Idle{What: "files", Why: err.Error()})
	}
	for _, n := range p.Notes {
		if !slices.ContainsFunc(want.Idle, func(x schemarecord.Idle) bool { return x.What == schemarecord.Table && x.Table == n.Table }) {
			add(Idle{What: "files", Table: n.Table, Why: n.Text})
		}
	}
	return out
}

// forget removes the state of steps that are done or no longer necessary.
func (k *Schema) forget(ops []Step) {
	names := map[string]bool{}
	for _, o := range ops {
		names[o.id()] = true
	}
	maps.DeleteFunc(k.pending, func(id string, _ *pendingStep) bool { return !names[id] })
}
