package ddl

import (
	"context"
	"fmt"
	"hash/fnv"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/schemaplan"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/schemarecord"
)

const (
	smallTable  = 20_000 // rows up to which a step runs at once
	schemaRetry = 10 * time.Second
	schemaRest  = time.Second // pause after an error of the disk
	tellEvery   = 100 * time.Millisecond
)

// Advance does the next step, or one slice of a longer change.
func (k *Schema) Advance() {
	if !k.cfg.On || k.sleeps() {
		return
	}
	k.asleep = false
	if k.dirty {
		if err := k.Refresh(); err != nil {
			k.sleep(time.Now().Add(schemaRest))
			k.cfg.Logger.Warn("cannot read the table definitions", "err", err)
			return
		}
		k.publishStatus()
	}
	ops, err := k.steps()
	if err != nil {
		k.sleep(time.Now().Add(schemaRest))
		k.cfg.Logger.Warn("cannot plan the pending schema changes", "err", err)
		return
	}
	did, tasks := false, k.db.Unfinished()
	for _, o := range ops {
		if did = k.tryStep(o); did {
			break
		}
	}
	if !did {
		did = k.db.Slice()
	}
	k.unpublished = k.unpublished || did || tasks != k.db.Unfinished()
	if k.unpublished && (!did || time.Since(k.publishedAt) > tellEvery) {
		k.publishStatus()
	}
	if !did {
		k.sleep(k.nextStep(ops))
	}
}

// sleep sets that there is nothing to do until a time, or until something changes. Zero means no
// time.
func (k *Schema) sleep(until time.Time) { k.asleep, k.wakeAt = true, until }

// Pause makes Advance do nothing for a time.
func (k *Schema) Pause(d time.Duration) { k.rest = time.Now().Add(d) }

// Changed makes Advance read the definitions again.
func (k *Schema) Changed() { k.dirty, k.asleep = true, false }

// sleeps reports whether there is nothing to do now.
func (k *Schema) sleeps() bool {
	if !k.rest.IsZero() {
		if time.Now().Before(k.rest) {
			return true
		}
		k.rest = time.Time{}
	}
	return k.asleep && (k.wakeAt.IsZero() || time.Now().Before(k.wakeAt))
}

// known returns the state of a step.
func (k *Schema) known(o Step) pendingStep {
	if p := k.pending[o.id()]; p != nil {
		return *p
	}
	return pendingStep{rows: -1}
}

// nextStep returns when the first of ops is due; zero if there are none.
func (k *Schema) nextStep(ops []Step) time.Time {
	var first time.Time
	for _, o := range ops {
		p := k.known(o)
		at := p.since
		if p.failed != "" {
			at = p.again
		} else if heavy(o.Act) {
			at = k.dueAt(o)
		}
		if first.IsZero() || at.Before(first) {
			first = at
		}
	}
	return first
}

// steps returns the steps that are necessary now.
func (k *Schema) steps() ([]Step, error) {
	if k.newUnknown {
		k.unknown = map[record.TableID]bool{}
		err := k.db.Conn().Rows(context.Background(), `SELECT DISTINCT tbl FROM _fb_withheld WHERE reason = 'schema'`, nil, func(r []record.Value) error {
			k.unknown[record.TableID(r[0].Int)] = true
			return nil
		})
		if err != nil {
			return nil, err
		}
		k.newUnknown = false
	}
	ops := steps(k.db.Tables(), k.want, k.unknown)
	k.forget(ops)
	for _, o := range ops {
		if k.pending[o.id()] == nil {
			k.pending[o.id()] = &pendingStep{since: time.Now(), rows: -1}
		}
	}
	return ops, nil
}

// tryStep does a step if it is due. It reports whether it has done something.
func (k *Schema) tryStep(o Step) bool {
	id := o.id()
	step := k.pending[id]
	if step.failed != "" && time.Now().Before(step.again) {
		return false
	}
	if k.db.Prepare(o) {
		return true
	}
	if heavy(o.Act) && time.Now().Before(k.dueAt(o)) {
		return false
	}
	if o.Act == ActHide && len(o.Table.Indexes) > 0 {
		// Its indexes are dropped first, each in a transaction of its own.
		o.Act, o.Part = schemaplan.DropIndex, schemarecord.Part{What: schemarecord.Index, Name: o.Table.Indexes[0].Name}
	}
	start := time.Now()
	err := k.db.Alter(o)
	if err != nil {
		step.failed, step.again = err.Error(), time.Now().Add(schemaRetry)
		k.cfg.Logger.Warn("schema change step failed; will retry", "step", string(o.Act), "table", o.Want.Name, "name", o.Part.Name, "err", err)
		return true
	}
	took := time.Since(start)
	k.cfg.Logger.Info("schema changed", "step", string(o.Act), "table", o.Want.Name, "name", o.Part.Name, "took", took)
	return true
}

// dueAt returns when this node does a step. If a step blocks writes for long, each node does it at
// a different time within Config.Stagger.
func (k *Schema) dueAt(o Step) time.Time {
	if k.requested[o.id()] || k.rowsOf(o) <= smallTable {
		return k.known(o).since
	}
	h := fnv.New64a()
	_, _ = fmt.Fprintf(h, "%s\x00%s", k.cfg.Node, o.id())
	share := float64(h.Sum64()>>11) / (1 << 53)
	return k.known(o).since.Add(time.Duration(share * float64(k.cfg.Stagger)))
}

// rowsOf returns the number of rows of a step's table, counted once and only up to smallTable.
func (k *Schema) rowsOf(o Step) int64 {
	step := k.pending[o.id()]
	switch {
	case o.Table == nil:
		return 0
	case step != nil && step.rows >= 0:
		return step.rows
	}
	r, err := k.db.Conn().Row(fmt.Sprintf("SELECT count(*) FROM (SELECT 1 FROM %s LIMIT %d)", schema.Quote(o.Table.Name), smallTable+1))
	if err != nil {
		return 0
	}
	if step != nil {
		step.rows = r[0].Int
	}
	return r[0].Int
}

// Next returns how long to wait before the next call of Advance, but not more than most.
func (k *Schema) Next(most time.Duration) time.Duration {
	switch {
	case !k.cfg.On:
	case !k.rest.IsZero():
		return min(most, max(0, time.Until(k.rest)))
	case !k.sleeps():
		return 0
	case !k.wakeAt.IsZero():
		return min(most, max(0, time.Until(k.wakeAt)))
	}
	return most
}
