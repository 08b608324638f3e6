package sqlite_test

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
)

// What SQLite would change on its way into the table is not what was hashed,
// and could land on another row.
func TestRecordThatWouldNotStoreAsSentIsWithheld(t *testing.T) {
	ts := parse(t, "CREATE TABLE vals (id INTEGER NOT NULL PRIMARY KEY, i INTEGER, r REAL, t TEXT)")
	db := openAt(t, filepath.Join(t.TempDir(), "node.db"), sqlite.Config{Tables: ts})
	good := recordOf(ts[0], store.Row{record.Of(1), record.Of(1), record.Of(1.5), record.Of("1")}, record.TimestampOrder(1))
	push(t, db, pushed(peer, 1, good))
	forged := []store.Row{
		{record.Of("1"), record.Of(2), {}, {}},
		{record.Of("1.0"), record.Of(2), {}, {}},
		{record.Of(2), record.Of("12"), {}, {}},
		{record.Of(3), record.Of(1.0), {}, {}},
		{record.Of(4), {}, record.Of(1), {}},
		{record.Of(5), {}, {}, record.Of(7)},
	}
	for i, row := range forged {
		out := push(t, db, pushed(peer, record.Sequence(i+2), recordOf(ts[0], row, record.TimestampOrder(1))))
		if out[0].Status != store.Applied || out[0].Withheld != 1 {
			t.Errorf("%v: outcome %+v", row, out[0])
		}
	}
	notCanonical := good
	key, _ := record.EncodeKey(record.Of(6))
	notCanonical.Key, notCanonical.Cells = key, record.EncodeCells([]record.Cell{{Column: ts[0].Columns[0].ID}}) // NULL is the absent value
	if out := push(t, db, pushed(peer, record.Sequence(len(forged)+2), notCanonical)); out[0].Withheld != 1 {
		t.Errorf("a cell that should be left out: %+v", out[0])
	}
	same(t, "rows", []store.Row{{record.Of(1), record.Of(1), record.Of(1.5), record.Of("1")}}, query(t, db, "SELECT * FROM vals"))
	sound(t, db)
}

func TestForgedRankIsWithheld(t *testing.T) {
	ts := tables(t)
	db := openAt(t, filepath.Join(t.TempDir(), "node.db"), sqlite.Config{})
	r := recordOf(ts[2], store.Row{record.Of("m"), record.Of(1), record.Of("w2")}, "")
	r.Order = recordOf(ts[2], store.Row{record.Of("m"), record.Of(1000), record.Of("w2")}, "").Order // says 1000, holds 1
	if out := push(t, db, pushed(peer, 1, r)); out[0].Withheld != 1 {
		t.Errorf("outcome %+v", out[0])
	}
	sound(t, db)
}

// A later copy of its rows does not roll back what a running node has written: it
// goes on above that copy, and sends no row again.
func TestLaterCopyDoesNotRollBackARunningNode(t *testing.T) {
	dir := t.TempDir()
	db := openAt(t, filepath.Join(dir, "node.db"), sqlite.Config{})
	put(t, db, machine("w1", "m", "now"))
	old := openAt(t, filepath.Join(dir, "old.db"), sqlite.Config{Peers: true}) // an earlier start of the node, on another disk
	if err := old.Begin(t.Context(), record.Position{Incarnation: record.Incarnation{Node: "w1", Boot: db.Incarnation().Boot + 500}}); err != nil {
		t.Fatal(err)
	}
	put(t, old, machine("w1", "m", "then"), machine("w1", "lost", "then"))
	feed := feedFrom(t, db)
	pull(t, db, old)
	if w := db.Incarnation(); w.Boot <= old.Incarnation().Boot {
		t.Errorf("it goes on as %v, after %v", w, old.Incarnation())
	}
	same(t, "rows", []store.Row{{record.Of("m"), record.Of("now")}}, query(t, db, "SELECT id, app FROM machines ORDER BY id"))
	entries, err := feed.Next(t.Context())
	if err != nil || len(entries) != 1 || entries[0].Point != db.At("w1") || len(entries[0].Changes) != 0 {
		t.Errorf("entries %+v, %v: want the new start's, without changes", entries, err)
	}
	sound(t, db)
}

// A local update carries cells of columns that are not known here; REPLACE
// resets them like any column it leaves out.
func TestUpdateCarriesUnknownCells(t *testing.T) {
	wide := changed(tables(t), func(t *schema.Table) {
		t.Columns = append(t.Columns, schema.Column{Name: "image", Type: "TEXT"})
		*t = t.WithIDs()
	})
	dir := t.TempDir()
	newer := openAt(t, filepath.Join(dir, "newer.db"), sqlite.Config{Tables: wide}) // this node, by a newer program
	for _, id := range []string{"a", "b", "c"} {
		put(t, newer, append(machine("w1", id, "web"), record.Of("img")))
	}
	path := filepath.Join(dir, "node.db")
	older := openAt(t, path, sqlite.Config{Peers: true})
	take(t, older, store.Sync, answer(t, newer, store.Question{Node: "w1"})...)
	if err := older.Begin(t.Context(), newer.At("w1")); err != nil {
		t.Fatal(err)
	}
	mustExec(t, older, "UPDATE machines SET app = 'x' WHERE id = 'a'")
	put(t, older, machine("w1", "b", "x"))
	mustExec(t, older, "REPLACE INTO machines (worker, id, app) VALUES ('w1', 'c', 'x')")
	sound(t, older)
	if err := older.Close(); err != nil {
		t.Fatal(err)
	}
	db := openAt(t, path, sqlite.Config{Tables: wide})
	same(t, "images", []store.Row{{record.Of("img")}, {record.Of("img")}, {{}}}, query(t, db, "SELECT image FROM machines ORDER BY id"))
	sound(t, db)
}

func TestConcurrentUpdatesAreDense(t *testing.T) {
	db := openAt(t, filepath.Join(t.TempDir(), "node.db"), sqlite.Config{Durability: sqlite.OS})
	feed, first := feedFrom(t, db), db.At("w1").Sequence
	const writers, each = 8, 25
	seen := make([]atomic.Bool, writers*each+1)
	var all sync.WaitGroup
	refused := errors.New("refused")
	for i := range writers {
		all.Go(func() {
			for j := range each {
				_, err := db.Update(t.Context(), func(x store.Tx) error {
					return errors.Join(x.Put("machines", machine("w1", "never", "x")), refused)
				})
				if !errors.Is(err, refused) {
					t.Errorf("refused update: %v", err)
				}
				c, err := db.Update(t.Context(), func(x store.Tx) error {
					return x.Put("machines", machine("w1", fmt.Sprint(i), fmt.Sprint(j)))
				})
				if n := c.Point.Sequence - first; err != nil || n == 0 || n > writers*each || seen[n].Swap(true) {
					t.Errorf("commit %+v, %v", c, err)
				}
			}
		})
	}
	all.Wait()
	for last := first; last < first+writers*each; {
		entries, err := feed.Next(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range entries {
			if e.Point.Sequence != last+1 || len(e.Changes) != 1 {
				t.Fatalf("entry %v after %d, %d changes", e.Point, last, len(e.Changes))
			}
			last++
		}
	}
	if got := query(t, db, "SELECT count(*) FROM machines"); got[0][0].Int != writers {
		t.Errorf("%v rows", got)
	}
	sound(t, db)
}

// What is no changeset of a node is refused by name, and moves nothing.
func TestHostileChangesetsAreRefused(t *testing.T) {
	db := openAt(t, filepath.Join(t.TempDir(), "node.db"), sqlite.Config{})
	r := machineRecord("w2", "m", "web")
	big := make([]record.Record, record.MaxRecords+1)
	for i := range big {
		big[i] = machineRecord("w2", fmt.Sprint(i), "web")
	}
	wide := make([]record.Record, 40)
	for i := range wide {
		wide[i] = machineRecord("w2", fmt.Sprint(i), strings.Repeat("x", 50_000))
	}
	follows := pushed(peer, 1, r)
	follows.Prev = record.Position{Incarnation: peer, Sequence: 5} // itself
	before := db.Received()
	for name, c := range map[string]record.Changeset{
		"no node":              pushed(record.Incarnation{Boot: 5}, 1, r),
		"long node":            pushed(record.Incarnation{Node: record.Node(strings.Repeat("x", 64)), Boot: 5}, 1, r),
		"no start":             pushed(record.Incarnation{Node: "w2"}, 1, r),
		"rows of an eviction":  pushed(peer, 0, r),
		"maximum version":      pushed(peer, 1<<64-1, r),
		"follows a later one":  follows,
		"two records of a key": pushed(peer, 1, r, machineRecord("w2", "m", "db")),
		"too many records":     pushed(peer, 1, big...),
		"too many bytes":       pushed(peer, 1, wide...),
		"a key of no columns":  pushed(peer, 1, record.Record{Table: r.Table, Kind: r.Kind}),
		"a kind of no table":   pushed(peer, 1, record.Record{Table: r.Table, Kind: 9, Key: r.Key}),
	} {
		out := push(t, db, c, pushed(record.Incarnation{Node: "w3", Boot: 5}, 1))
		if out[0].Status != store.Refused || out[0].Err == nil || out[1].Status == store.Refused {
			t.Errorf("%s: %+v", name, out)
		}
	}
	delete(before.Nodes, "w3")
	have := db.Received()
	delete(have.Nodes, "w3")
	same(t, "received", before, have)
	if len(query(t, db, "SELECT 1 FROM machines")) != 0 {
		t.Error("a refused changeset left a row")
	}
}

// A peer that says more of this node than it has written is met by a new start,
// never believed.
func TestOwnChangesetsCannotBeForged(t *testing.T) {
	db := openAt(t, filepath.Join(t.TempDir(), "node.db"), sqlite.Config{})
	put(t, db, machine("w1", "m", "web"))
	self := db.Incarnation()
	out := push(t, db, pushed(self, 2, machineRecord("w1", "m", "forged")), pushed(self, 3, machineRecord("w1", "m", "forged")))
	if out[0].Status != store.Known || out[1].Status != store.Known {
		t.Errorf("outcomes %+v", out)
	}
	same(t, "rows", []store.Row{{record.Of("web")}}, query(t, db, "SELECT app FROM machines"))
	if c := put(t, db, machine("w1", "m", "db")); c.Point.Incarnation == self || !(record.Position{Incarnation: self, Sequence: 3}).Before(c.Point) {
		t.Errorf("it goes on at %v", c.Point)
	}
	sound(t, db)
}

// A page that a peer made up is refused, and the rows stay.
func TestHostileSetsAreRefused(t *testing.T) {
	db := openAt(t, filepath.Join(t.TempDir(), "node.db"), sqlite.Config{})
	push(t, db, pushed(peer, 1, machineRecord("w2", "m", "web")))
	gone := machineRecord("w2", "m", "web")
	gone.Deleted, gone.Cells = true, nil
	at := record.Position{Incarnation: peer, Sequence: 9}
	for name, s := range map[string]store.Set{
		"rows of another":      {At: at, Last: true, Records: []record.Record{machineRecord("w3", "m", "web")}},
		"a shared row":         {At: at, Last: true, Records: []record.Record{noteAt(t, "n", "x", 1)}},
		"a deleted row":        {At: at, Last: true, Records: []record.Record{gone}},
		"two records of a key": {At: at, Last: true, Records: []record.Record{machineRecord("w2", "m", "a"), machineRecord("w2", "m", "b")}},
		"of no node":           {At: record.Position{Sequence: 9}, Last: true},
	} {
		if err := db.Receive(store.Sync).Take(t.Context(), store.Page{Sets: []store.Set{s}}); err == nil {
			t.Errorf("%s: taken", name)
		}
	}
	// Without its end, a set is nothing.
	take(t, db, store.Sync, store.Page{Sets: []store.Set{{At: at}}})
	same(t, "rows", []store.Row{{record.Of("web")}}, query(t, db, "SELECT app FROM machines"))
	if got := db.At("w2"); got.Sequence != 1 {
		t.Errorf("at %v", got)
	}
}
