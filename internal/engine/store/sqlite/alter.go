package sqlite

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/schemaplan"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/schemarecord"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store/ddl"
	"github.com/firebreak-dev/firebreak/internal/engine/store/layout"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
)

// goingIn returns the column that a step drops; zero for other steps.
func goingIn(o ddl.Step) record.ColumnID {
	if o.Act != schemaplan.DropColumn {
		return 0
	}
	return o.Table.Columns[o.Table.Index(o.Part.Name)-len(o.Table.Key)].ID
}

// Prepare implements [ddl.Database]. It saves the cells of a column before that is dropped.
func (k *catalogue) Prepare(o ddl.Step) bool {
	going := goingIn(o)
	return going != 0 && !k.saved[going] && k.saveCells(o.Table, going)
}

// Alter implements [ddl.Database]. It does not wait for the disk. If a power failure undoes the step,
// the definitions ask for it again.
func (k *catalogue) Alter(o ddl.Step) error {
	defer k.keepAlive()()
	start := time.Now()
	now := k.db.tables()
	next := slices.DeleteFunc(slices.Clone(now.All), func(t *layout.Table) bool { return t == o.Table })
	err := k.db.writer.transaction(func(w *work) error {
		a := &alteration{w}
		made, err := a.alter(o)
		if err != nil {
			return err
		}
		if made != nil {
			next = append(next, made)
			slices.SortStableFunc(next, inOrder)
		}
		return a.keepEffect(now.At+1, next, made)
	})
	if err != nil {
		return err
	}
	k.db.published.tables.Store(layout.NewTableSet(now.At+1, next))
	k.db.writer.c.ForgetStatements()
	going := goingIn(o)
	delete(k.saved, going)
	delete(k.saving, going)
	delete(k.dropping, going)
	if o.Act == schemaplan.CreateTable || o.Act == ddl.ActShow {
		k.release[o.Want.ID] = ""
	}
	k.db.metrics.schemaSteps.WithLabelValues(string(o.Act)).Observe(time.Since(start).Seconds())
	return nil
}

// inOrder sorts users' tables by name, after all others.
func inOrder(a, b *layout.Table) int {
	switch {
	case a.User && b.User:
		return strings.Compare(a.Name, b.Name)
	case a.User:
		return 1
	case b.User:
		return -1
	}
	return 0
}

// keepAlive calls the watchdog regularly while a single statement may run for long, until the
// returned function is called.
func (k *catalogue) keepAlive() func() {
	ctx, stop := context.WithCancel(context.Background())
	var ticking sync.WaitGroup
	ticking.Go(func() {
		for backoff.Wait(ctx, time.Second) == nil {
			k.db.cfg.Progress()
		}
	})
	return func() {
		stop()
		ticking.Wait()
	}
}

// alteration is a transaction that changes users' tables.
type alteration struct{ *work }

// keepEffect saves the list of tables, and creates the views again.
func (a *alteration) keepEffect(at int64, all []*layout.Table, made *layout.Table) error {
	var users []schema.Table
	for _, t := range all {
		if t.User {
			users = append(users, t.Table)
		}
	}
	slices.SortFunc(users, func(a, b schema.Table) int { return strings.Compare(a.Name, b.Name) })
	err := errors.Join(
		writeTables(a.c, keptEffect, users),
		a.c.Exec(sqlPutValue, valueSchema, at),
		createViews(a.c, all, a.db.cfg.Views),
	)
	if after, adopting := a.db.catalogue.filling[idOf(made)]; adopting && err == nil {
		err = errors.Join(a.c.Exec(sqlPutValue, fillingName(made.ID), int64(1)), a.writeProgress(fillingName(made.ID), after))
	}
	return err
}

func idOf(t *layout.Table) record.TableID {
	if t == nil {
		return 0
	}
	return t.ID
}

// alter does one step. It returns the table as it is afterwards; nil if it is gone.
func (a *alteration) alter(o ddl.Step) (*layout.Table, error) {
	// Views and triggers refer to the table, so they are dropped and created again.
	if err := dropViews(a.c); err != nil {
		return nil, err
	}
	if o.Table != nil {
		if err := dropTriggers(a.c, o.Table.Name); err != nil {
			return nil, err
		}
	}
	var next schema.Table
	var err error
	switch o.Act {
	case schemaplan.CreateTable:
		return a.createUser(o.Want)
	case ddl.ActHide:
		return a.hide(o.Table)
	case ddl.ActShow:
		return a.unhide(o.Table, o.Want)
	case ddl.ActRebuild:
		made := a.db.catalogue.table(o.Want)
		return made, a.remake(o.Table, made)
	default:
		next, err = a.alterPart(o)
	}
	if err != nil {
		return nil, err
	}
	t := a.db.catalogue.table(next.Normal())
	t.HasMetadata.Store(o.Table.HasMetadata.Load())
	return t, a.c.Script(t.DDL()...)
}

func dropTriggers(c *dbfile.Conn, name string) error {
	for _, op := range []string{"insert", "update", "delete"} {
		if err := c.Script("DROP TRIGGER IF EXISTS " + schema.Quote("_fb_on_"+op+"_"+name)); err != nil {
			return err
		}
	}
	return nil
}

// createUser creates a table of users.
func (a *alteration) createUser(s schema.Table) (*layout.Table, error) {
	names := []string{s.Name}
	for _, x := range s.Indexes {
		names = append(names, x.Name)
	}
	for _, n := range names {
		r, err := a.c.Row(`SELECT type FROM sqlite_schema WHERE lower(name) = ?`, n)
		if err != nil {
			return nil, err
		}
		if r != nil {
			return nil, fmt.Errorf("a local %s on this node is already named %s; drop it with SQL", r[0].Data, n)
		}
	}
	t := a.db.catalogue.table(s)
	_, err := createTable(a.c, t)
	return t, err
}

// hide renames a table that was dropped, so that nobody sees it. Its records are kept, served to
// peers, and merged with later ones.
func (a *alteration) hide(t *layout.Table) (*layout.Table, error) {
	r, err := a.c.Row("SELECT 1 FROM " + keptIn(t) + " LIMIT 1")
	if err != nil {
		return nil, err
	}
	if r == nil { // it never had a record
		return nil, a.c.Script("DROP TABLE " + schema.Quote(t.Name) + "; DROP TABLE " + t.Metadata)
	}
	next := t.Table
	next.Name, next.Spelled = schemarecord.HiddenName(t.ID), ""
	return a.renameTable(t, next)
}

// unhide gives a hidden table its name back.
func (a *alteration) unhide(t *layout.Table, want schema.Table) (*layout.Table, error) {
	next := t.Table
	next.Name, next.Spelled = want.Name, want.Spelled
	a.db.catalogue.filling[t.ID] = nil
	return a.renameTable(t, next)
}

func (a *alteration) renameTable(t *layout.Table, next schema.Table) (*layout.Table, error) {
	made := layout.NewTable(next)
	if t.User {
		made = a.db.catalogue.table(next)
	}
	made.HasMetadata.Store(t.HasMetadata.Load())
	sql := fmt.Sprintf("ALTER TABLE %s RENAME TO %s; ALTER TABLE %s RENAME TO %s", schema.Quote(t.Name), schema.Quote(next.Name), t.Metadata, made.Metadata)
	if err := a.c.Script(sql); err != nil {
		return nil, err
	}
	return made, a.c.Script(made.DDL()...)
}

// alterPart adds or drops a column or an index, and returns the table as it is afterwards.
func (a *alteration) alterPart(o ddl.Step) (schema.Table, error) {
	t, p := o.Table, o.Part
	if schemaplan.AddOf[p.What] == o.Act {
		if p.What == schemarecord.Column {
			a.db.catalogue.filling[t.ID] = nil
		}
		return p.Add(t.Table, o.Want), a.c.Script(p.AddSQL(t.Name))
	}
	if p.What == schemarecord.Column {
		id := t.Columns[t.Index(p.Name)-len(t.Key)].ID
		if err := errors.Join(a.unmark(t, id), a.c.Exec(`DELETE FROM _fb_local_values WHERE name = ?`, droppingName(id)), a.writeProgress(droppingName(id), nil)); err != nil {
			return t.Table, err
		}
	}
	return p.Without(t.Table), a.c.Script(p.DropSQL(t.Name))
}

// unmark removes the marks for absent cells of a column that is being dropped. Without the column,
// they would be read as cells.
func (a *alteration) unmark(t *layout.Table, id record.ColumnID) error {
	c := t.Column(id)
	if c == nil || !c.NotNull || c.Absent.Type != record.Null {
		return nil
	}
	mark := record.AppendCell(nil, record.Cell{Column: id})
	return a.eachMore(t, mark, func(key []record.Value, more []byte) error {
		cells, err := record.DecodeCells(more)
		if err != nil {
			return err
		}
		cells = slices.DeleteFunc(cells, func(x record.Cell) bool { return x.Column == id && c.MarksAbsent(x) })
		return a.putMore(t, key, cells)
	})
}

// eachMore calls fn for the rows of t that have mark among the cells which they do not show.
func (a *alteration) eachMore(t *layout.Table, mark []byte, fn func(key []record.Value, more []byte) error) error {
	sql := fmt.Sprintf("SELECT _fb_more, %s FROM %s WHERE _fb_more IS NOT NULL AND instr(_fb_more, ?) > 0", layout.List(keyNames(t)), t.Metadata)
	found, err := a.c.All(context.Background(), sql, record.Of(mark))
	for _, r := range found {
		if err == nil {
			err = fn(r[1:], []byte(r[0].Data))
		}
	}
	return err
}

// keptIn returns the table that has an entry for every key of t, deleted rows included.
func keptIn(t *layout.Table) string {
	if t.Kind == record.Owned {
		return schema.Quote(t.Name)
	}
	return t.Metadata
}

// putMore writes the cells that a row does not show.
func (a *alteration) putMore(t *layout.Table, key []record.Value, cells []record.Cell) error {
	if t.Kind == record.Owned {
		var s stored
		if len(cells) > 0 {
			s.more = record.EncodeCells(cells)
		}
		return a.putMetadata(t, key, &s)
	}
	more := record.Value{}
	if len(cells) > 0 {
		more = record.Of(record.EncodeCells(cells))
	}
	sql := fmt.Sprintf("UPDATE %s SET _fb_more = ? WHERE %s", t.Metadata, layout.Equal(keyNames(t), "", " AND "))
	return a.c.Write(sql, []record.Value{more}, key)
}

// keyNames returns the quoted names of t's key columns.
func keyNames(t *layout.Table) []string { return layout.QuoteAll(t.Names()[:len(t.Key)]) }

// remake creates a table again, and merges all records of the old one into it. Records that the
// new table cannot show are withheld.
func (a *alteration) remake(t, made *layout.Table) error {
	old := t.Table
	old.Name, old.Spelled, old.Indexes = "_fb_old", "", nil
	for _, x := range t.Indexes {
		if err := a.c.Script("DROP INDEX IF EXISTS " + schema.Quote(x.Name)); err != nil {
			return err
		}
	}
	was, err := a.renameTable(t, old)
	if err != nil {
		return err
	}
	if _, err := createTable(a.c, made); err != nil {
		return err
	}
	keys, err := a.c.All(context.Background(), fmt.Sprintf("SELECT %s FROM %s", layout.List(keyNames(was)), keptIn(was)))
	for _, key := range keys {
		if err == nil {
			err = a.move(was, made, key)
		}
	}
	if err != nil {
		return err
	}
	return a.c.Script("DROP TABLE " + schema.Quote(was.Name) + "; DROP TABLE " + was.Metadata)
}

// move merges the record for a key from one table into another.
func (a *alteration) move(from, to *layout.Table, key []record.Value) error {
	s, err := storedFor(a.c, from, key)
	if err != nil {
		return err
	}
	return a.mergeAgain(from, to, key, s)
}

// mergeAgain merges a record, and then the withheld one for the same key if the row is owned,
// since that is later.
func (a *alteration) mergeAgain(from, to *layout.Table, key []record.Value, s *stored) error {
	r, err := s.record(from, key)
	if err != nil {
		return err
	}
	by := &source{at: a.st.positionOf(s.incarnation, s.sequence), id: s.incarnation, wall: s.wall}
	if from.Kind == record.Owned {
		by.at = a.st.have.At(record.Node(key[0].Data))
		if by.id, err = a.incarnationID(by.at.Incarnation); err != nil {
			return err
		}
	}
	later, err := a.withheldFor(r.Table, r.Key)
	if err != nil {
		return err
	}
	merge := func(r record.Record, by *source) error {
		writes := make([]rowWrite, 1)
		if err := a.incoming(&writes[0], by, r); err != nil {
			return err
		}
		writes[0].table = to
		return a.merge(writes)
	}
	if err := merge(r, by); err != nil || later == nil || r.Kind != record.Owned {
		return err
	}
	return merge(later.Record, a.sourceOf(later))
}
