package sqlite

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/sqlfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store/ddl"
)

// A column of a large table goes in slices. The watchdog hears of each, each is
// small, none looks at rows again, and a new start goes on behind the last one.
func TestColumnOfALargeTableGoesInSlices(t *testing.T) {
	const rows, stopAfter, beside = 60_000, 100, 60 // commits that are no slices
	path := filepath.Join(t.TempDir(), "node.db")
	var marks atomic.Int64
	open := func() *DB {
		db, err := Open(t.Context(), Config{
			Path: path, Fleet: "test", Cluster: "region/iad", Node: "w1", Definitions: true, Durability: OS,
			Stagger: 1, Limits: Patient(Limits{}), Progress: func() { marks.Add(1) },
		})
		if err != nil {
			t.Fatal(err)
		}
		if err := db.writer.locked(func() error { db.catalogue.sliceTime = 0; return nil }); err != nil { // as on a host without time
			t.Fatal(err)
		}
		return db
	}
	load := func(db *DB, columns string) error {
		tables, err := sqlfile.ParseSQL("CREATE TABLE notes (id TEXT NOT NULL PRIMARY KEY" + columns + ")")
		if err == nil {
			_, err = db.LoadSchema(t.Context(), ddl.Load{Tables: tables})
		}
		return err
	}

	db := open()
	if err := load(db, ", val INTEGER, extra TEXT"); err != nil {
		t.Fatal(err)
	}
	scriptLocked(t, db, fmt.Sprintf(`BEGIN;
		INSERT INTO _fb_rows_notes (id, _fb_w, _fb_v, _fb_wall, _fb_ord, _fb_del)
			WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < %d) SELECT printf('r-%%07d', i), 1, 1, 1, x'01', 0 FROM n;
		INSERT INTO notes SELECT id, 7, 'x' FROM _fb_rows_notes;
		COMMIT`, rows))
	begun := db.writer.commits.Load()
	ended := make(chan error)
	go func() { ended <- load(db, ", val INTEGER") }()
	for db.writer.commits.Load() < begun+stopAfter {
		select {
		case err := <-ended:
			t.Fatalf("done after %d commits: %v", db.writer.commits.Load()-begun, err)
		default:
		}
		if err := db.writer.locked(func() error { return nil }); err != nil { // others have their turn
			t.Fatal(err)
		}
	}
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	<-ended
	first := db.writer.commits.Load() - begun

	marks.Store(0)
	db = open()
	if err := db.WaitSchema(t.Context()); err != nil {
		t.Fatal(err)
	}
	second := db.writer.commits.Load()
	if total := first + second; total > rows/sliceRows+beside {
		t.Errorf("%d commits before a new start and %d after it for %d rows: some were looked at again", first, second, rows)
	}
	if second < 100 || marks.Load() < int64(second) {
		t.Errorf("the watchdog heard %d times of %d commits", marks.Load(), second)
	}
	var left, moved int64
	if err := db.writer.locked(func() error {
		r, err := db.writer.c.Row(`SELECT (SELECT count(*) FROM pragma_table_info('notes') WHERE name = 'extra'), (SELECT count(*) FROM _fb_rows_notes WHERE _fb_more IS NOT NULL)`)
		left, moved = r[0].Int, r[1].Int
		return err
	}); err != nil {
		t.Fatal(err)
	}
	if left != 0 || moved != rows {
		t.Errorf("%d columns are left, and %d of %d values were kept", left, moved, rows)
	}
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
}

// An eviction is one transaction, whatever the node had: the watchdog hears of it
// all along.
func TestWatchdogHearsOfALongTransaction(t *testing.T) {
	if testing.Short() {
		t.Skip("fills a table with 20 full changesets")
	}
	var marks atomic.Int64
	db := openInside(t, Config{Progress: func() { marks.Add(1) }})
	const changesets = 20
	gone := record.Incarnation{Node: "gone", Boot: 1000, Bits: 1}
	for v := range changesets {
		c := record.Changeset{Incarnation: gone, Sequence: record.Sequence(v + 1), Prev: record.Position{Incarnation: gone, Sequence: record.Sequence(v)}}
		for i := range record.MaxRecords {
			r, err := db.Tables()[0].Record(store.Row{record.Of("gone"), record.Of(fmt.Sprint(v, "/", i)), record.Of("x"), {}, {}}, "")
			if err != nil {
				t.Fatal(err)
			}
			c.Records = append(c.Records, r)
		}
		if v == 0 {
			c.Prev = record.Position{}
		}
		if out, err := db.Push(t.Context(), []record.Changeset{c}); err != nil || out[0].Status != store.Applied {
			t.Fatal(out, err)
		}
	}
	commits := db.writer.commits.Load()
	marks.Store(0)
	if _, err := db.Evict(t.Context(), "gone", record.Position{}); err != nil {
		t.Fatal(err)
	}
	if n := db.writer.commits.Load() - commits; n != 1 || marks.Load() < 2*changesets {
		t.Errorf("the watchdog heard %d times of %d transactions", marks.Load(), n)
	}
}

// A record of a table that was dropped makes the table again, hidden. Whoever looks
// first at what is to be done, the tender hears of it.
func TestRecordOfADroppedTableKeepsNoLoadWaiting(t *testing.T) {
	db := openInside(t, Config{Definitions: true})
	load := func(sql string) {
		t.Helper()
		tables, err := sqlfile.ParseSQL(sql)
		if err == nil {
			_, err = db.LoadSchema(t.Context(), ddl.Load{Tables: tables, Drop: []string{"late"}})
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	load("CREATE TABLE late (id TEXT NOT NULL PRIMARY KEY)")
	late := db.tables().ByName["late"].Table
	load("")
	r, err := late.Record(store.Row{record.Of("k")}, record.TimestampOrder(1<<16))
	if err != nil {
		t.Fatal(err)
	}
	c := record.Changeset{Incarnation: record.Incarnation{Node: "peer", Boot: 1, Bits: 1}, Sequence: 1, Records: []record.Record{r}}
	for idle := false; !idle; { // the tender has nothing to do
		if err := db.writer.locked(func() error { idle = db.Schema.Next(time.Hour) > 0; return nil }); err != nil {
			t.Fatal(err)
		}
	}
	err = db.writer.locked(func() error {
		err := db.writer.transaction(func(w *work) error { return w.push([]record.Changeset{c}, make([]store.Outcome, 1)) })
		if err == nil {
			_, err = db.Schema.Settled() // as one who waits for the schema does
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := db.WaitSchema(ctx); err != nil {
		t.Fatal(err)
	}
	if db.tables().ByID[late.ID] == nil || db.withheld().all() != 0 {
		t.Errorf("%d records are withheld of a table that was dropped", db.withheld().all())
	}
}

// The cost of a plan takes several statements to estimate. Another load may drop a column
// between two of them.
func TestAReadOfTheSchemaKeepsAColumnThatIsDroppedMeanwhile(t *testing.T) {
	db := openInside(t, Config{Definitions: true, Stagger: 1})
	load := func(columns string) error {
		tables, err := sqlfile.ParseSQL("CREATE TABLE drafts (id TEXT NOT NULL PRIMARY KEY" + columns + ")")
		if err == nil {
			_, err = db.LoadSchema(t.Context(), ddl.Load{Tables: tables})
		}
		return err
	}
	readColumn := func(c *dbfile.Conn) error {
		_, err := dbfile.Number(c, "SELECT count(extra) FROM drafts")
		return err
	}
	if err := load(", extra TEXT"); err != nil {
		t.Fatal(err)
	}
	err := db.catalogue.Read(t.Context(), func(c *dbfile.Conn) error {
		return errors.Join(readColumn(c), load(""), readColumn(c))
	})
	if err != nil {
		t.Errorf("during the drop: %v", err)
	}
	if err := db.catalogue.Read(t.Context(), readColumn); err == nil || !strings.Contains(err.Error(), "no such column") {
		t.Errorf("after the drop: %v, want no such column", err)
	}
}
