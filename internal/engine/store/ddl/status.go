package ddl

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/schemaplan"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/schemarecord"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
)

// ErrNoDefinitions says that this store has no definitions of users, only the tables of its
// configuration.
var ErrNoDefinitions = errors.New("this database does not support user-defined tables")

// Status is the state of the users' schema on this node. It never changes.
type Status struct {
	Received string         // hash of the definitions; equal on nodes that have received the same
	Effect   string         // hash of the tables in effect; equal on nodes with the same tables
	Tables   []schema.Table // visible tables, with ids, by name
	Pending  []Pending      // steps that are still to be done
	Idle     []Idle         // parts of the schema that cannot take effect
	Hidden   []string       // internal names of dropped tables whose records are kept
	Withheld int64          // records of unknown tables

	// Conflicts names, by table, what is not in effect because a definition that was made apart has won.
	Conflicts map[string][]string
}

// Pending is a step that is still to be done.
type Pending struct {
	Act         string
	Table, Name string
	Rows        int64
	Pause       time.Duration // estimate of how long it blocks writes
	Due         time.Time     // zero means as soon as possible
	Why         string        // error of the last attempt; empty if there was none
}

// Idle is a part of the schema that cannot take effect, and the reason.
type Idle struct {
	What, Table, Name, Why string
}

// SchemaStatus returns the state of the schema, and the cost of the steps that are still to be
// done.
func (k *Schema) SchemaStatus(ctx context.Context) (Status, error) {
	if !k.cfg.On {
		return Status{}, ErrNoDefinitions
	}
	if k.status.Load() == nil { // nothing was to be done since the start
		err := k.db.Locked(func() (err error) {
			if err = k.Refresh(); err == nil {
				k.publishStatus()
			}
			return err
		})
		if err != nil {
			return Status{}, fmt.Errorf("read the schema: %w", err)
		}
	}
	s := *k.status.Load()
	s.Pending = slices.Clone(s.Pending)
	s.Withheld = k.db.Withheld()
	err := k.db.Read(ctx, func(c *dbfile.Conn) (err error) {
		for i := range s.Pending {
			if p := &s.Pending[i]; heavy(schemaplan.Act(p.Act)) && err == nil {
				p.Rows, p.Pause, err = pauseOf(c, schemaplan.Act(p.Act), p.Table)
			}
		}
		return err
	})
	return s, err
}

// OwnedRows counts the rows that a node owns in users' tables, as in "2 in volumes, 1 in leases". It
// returns "" if there are none.
func (k *Schema) OwnedRows(ctx context.Context, owner record.Node) (string, error) {
	var counts []string
	err := k.db.Read(ctx, func(c *dbfile.Conn) error {
		for _, t := range k.db.Tables().All {
			if !t.User || t.Hidden || t.Kind != record.Owned {
				continue
			}
			ofOwner := schema.Quote(t.Key[0].Name) + " = " + schema.Literal(record.Of(string(owner)))
			n, err := dbfile.Number(c, "SELECT count(*) FROM "+schema.Quote(t.Name)+" WHERE "+ofOwner)
			if err != nil {
				return fmt.Errorf("count the rows of %s in %s: %w", owner, t.Name, err)
			}
			if n > 0 {
				counts = append(counts, fmt.Sprintf("%d in %s", n, t.Name))
			}
		}
		return nil
	})
	return strings.Join(counts, ", "), err
}

// Published returns the status that was published last; nil before the first.
func (k *Schema) Published() *Status { return k.status.Load() }

// publishStatus sets the status that SchemaStatus returns.
func (k *Schema) publishStatus() {
	received := k.set.Hash()
	s := Status{Received: hex.EncodeToString(received[:8]), Idle: slices.Clone(k.idle), Conflicts: map[string][]string{}}
	for _, c := range k.overruled {
		s.Conflicts[c.Table] = append(s.Conflicts[c.Table], c.String())
	}
	for _, x := range k.want.Idle {
		if x.Taken && x.What == schemarecord.Table {
			s.Conflicts[x.Table] = append(s.Conflicts[x.Table], "a table of that name with another kind or key, and its rows")
		}
	}
	for _, t := range k.db.Tables().All {
		switch {
		case t.Hidden:
			s.Hidden = append(s.Hidden, t.Name)
		case t.User:
			s.Tables = append(s.Tables, t.Table)
		}
	}
	slices.Sort(s.Hidden)
	slices.SortFunc(s.Tables, func(a, b schema.Table) int { return strings.Compare(a.Name, b.Name) })
	s.Effect = effectOf(s.Tables)
	for _, o := range steps(k.db.Tables(), k.want, nil) {
		step := Pending{Act: string(o.Act), Table: o.Want.Name, Name: o.Part.Name}
		if heavy(o.Act) {
			step.Due = k.dueAt(o)
		}
		if p := k.known(o); p.failed != "" {
			step.Why, step.Due = p.failed, p.again
		}
		s.Pending = append(s.Pending, step)
	}
	if k.db.Unfinished() > 0 {
		s.Pending = append(s.Pending, Pending{Act: "apply withheld rows"})
	}
	k.status.Store(&s)
	k.publishedAt, k.unpublished = time.Now(), false
}

// effectOf returns a hash of tables that does not depend on the order of their columns.
func effectOf(tables []schema.Table) string {
	var parts []string
	for _, t := range tables {
		for _, p := range schemarecord.PartsOf(t) {
			parts = append(parts, fmt.Sprintf("%x %q", uint64(t.ID), p))
		}
		for _, c := range t.Columns {
			parts = append(parts, fmt.Sprintf("%x %x", uint64(t.ID), uint64(c.ID)))
		}
	}
	slices.Sort(parts)
	h := sha256.Sum256([]byte(strings.Join(parts, "\n")))
	return hex.EncodeToString(h[:8])
}

// WaitSchema waits until all definitions are in effect on this node. It does not wait for steps
// that failed, and for those that this node does later than others.
func (k *Schema) WaitSchema(ctx context.Context) error {
	for {
		settled := false
		err := k.db.Locked(func() error {
			if !k.cfg.On {
				return ErrNoDefinitions
			}
			var err error
			settled, err = k.Settled()
			return err
		})
		if err != nil || settled {
			return err
		}
		if err := backoff.Wait(ctx, 2*time.Millisecond); err != nil {
			return fmt.Errorf("schema is not in effect yet: %w", err)
		}
	}
}

// Settled reports whether WaitSchema has nothing to wait for.
func (k *Schema) Settled() (bool, error) {
	ops, err := k.steps()
	settled := err == nil && !k.dirty && k.db.Unfinished() == 0
	for _, o := range ops {
		settled = settled && (k.known(o).failed != "" || heavy(o.Act) && time.Now().Before(k.dueAt(o)))
	}
	if settled && k.unpublished {
		k.publishStatus()
	}
	return settled, err
}

// SchemaHistory returns the last change of each part of the schema, the latest first.
func (k *Schema) SchemaHistory(context.Context) (out []schemarecord.TableChange, err error) {
	if !k.cfg.On {
		return nil, ErrNoDefinitions
	}
	var set *schemarecord.Set
	err = k.db.Locked(func() (err error) {
		err = k.Refresh()
		set = k.set
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("read the schema history: %w", err)
	}
	out = set.History()
	slices.SortStableFunc(out, func(a, b schemarecord.TableChange) int { return cmp.Compare(b.At, a.At) })
	return out, nil
}
