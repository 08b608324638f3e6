package sqlite_test

import (
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/hlc"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
)

// A row that is deleted and written again within one tick of a clock that
// stands still is there, here and at a peer, whatever the order it comes in.
func TestDeleteAndInsertInOneTickKeepTheRow(t *testing.T) {
	if testing.Short() {
		t.Skip("runs 2,000 transactions, one at a time")
	}
	wall := newClock() // nobody moves it
	dir := t.TempDir()
	db := openAt(t, filepath.Join(dir, "a.db"), sqlite.Config{Now: wall.now, Durability: sqlite.OS})
	other := openAt(t, filepath.Join(dir, "b.db"), sqlite.Config{Now: wall.now, Durability: sqlite.OS, Node: "w2"})
	mustExec(t, db, "INSERT INTO notes (id, body) VALUES ('x', 'first')")
	const pairs = 1000
	for i := range pairs {
		mustExec(t, db, "DELETE FROM notes WHERE id = 'x'")
		mustExec(t, db, "INSERT INTO notes (id, body) VALUES ('x', ?)", fmt.Sprint(i))
	}
	want := []store.Row{{record.Of(fmt.Sprint(pairs - 1))}}
	same(t, "here", want, query(t, db, "SELECT body FROM notes"))
	pull(t, other, db)
	same(t, "at a peer", want, query(t, other, "SELECT body FROM notes"))
}

// It is one update for watchers; if the row is as it was, nothing is written.
func TestDeleteAndInsertInOneTransactionAreOneRecord(t *testing.T) {
	db := openAt(t, filepath.Join(t.TempDir(), "node.db"), sqlite.Config{})
	mustExec(t, db, "INSERT INTO notes (id, body) VALUES ('x', 'old')")
	feed := feedFrom(t, db)
	_, c, err := db.Exec(t.Context(), sqlite.Request{Statements: []sqlite.Statement{
		{SQL: "DELETE FROM notes WHERE id = 'x'"}, {SQL: "INSERT INTO notes (id, body) VALUES ('x', 'new')"},
	}})
	if err != nil || c.Records != 1 {
		t.Fatalf("%+v, %v: want one record", c, err)
	}
	entries, err := feed.Next(t.Context())
	if err != nil || len(entries) != 1 || len(entries[0].Changes) != 1 || entries[0].Changes[0].Old[1].Data != "old" || entries[0].Changes[0].New[1].Data != "new" {
		t.Errorf("entries %+v, %v: want one update", entries, err)
	}
	_, c, err = db.Exec(t.Context(), sqlite.Request{Statements: []sqlite.Statement{
		{SQL: "DELETE FROM notes WHERE id = 'x'"}, {SQL: "INSERT INTO notes (id, body) VALUES ('x', 'new')"},
	}})
	if err != nil || c.Records != 0 {
		t.Errorf("%+v, %v: the same row again is no write", c, err)
	}
}

// Two parted nodes insert the same key where there was none: after the heal the
// later one stands on both, whole, and the other's watchers see it replaced.
func TestLaterOfTwoFirstInsertsStandsEverywhere(t *testing.T) {
	wall := newClock()
	dir := t.TempDir()
	a := openAt(t, filepath.Join(dir, "a.db"), sqlite.Config{Now: wall.now})
	b := openAt(t, filepath.Join(dir, "b.db"), sqlite.Config{Now: wall.now, Node: "w2"})
	const insert = "INSERT INTO notes (id, body) VALUES ('o1', ?) ON CONFLICT DO NOTHING"
	mustExec(t, a, insert, "org-a")
	wall.add(2 * time.Second)
	if c := mustExec(t, b, insert, "org-b"); c.Records != 1 {
		t.Fatalf("%+v: b has seen no row yet", c)
	}
	feed := feedFrom(t, a)
	pull(t, a, b)
	pull(t, b, a)
	want := []store.Row{{record.Of("org-b")}}
	same(t, "at a", want, query(t, a, "SELECT body FROM notes"))
	same(t, "at b", want, query(t, b, "SELECT body FROM notes"))
	entries, err := feed.Next(t.Context())
	last := entries[len(entries)-1].Changes // after the begin of b's start
	if err != nil || len(last) != 1 || last[0].Old[1].Data != "org-a" || last[0].Point.Incarnation.Node != "w2" {
		t.Errorf("a's feed tells %+v, %v: want the lost row and who replaced it", entries, err)
	}
	if c := mustExec(t, a, insert, "org-a"); c.Records != 0 {
		t.Errorf("a inserts over what it has seen: %+v", c)
	}
}

// A wall that goes back under a restart neither timestamps below what was given
// nor loses a write.
func TestWallThatGoesBackOverARestartLosesNoWrite(t *testing.T) {
	wall := newClock()
	path := filepath.Join(t.TempDir(), "node.db")
	db, err := sqlite.Open(t.Context(), config(t, path, sqlite.Config{Now: wall.now}))
	if err != nil {
		t.Fatal(err)
	}
	mustExec(t, db, "INSERT INTO notes (id, body) VALUES ('x', 'before')")
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	wall.add(-200 * time.Millisecond) // within what a node may timestamp ahead
	db = openAt(t, path, sqlite.Config{Now: wall.now})
	mustExec(t, db, "UPDATE notes SET body = 'after'")
	mustExec(t, db, "INSERT INTO machines (worker, id) VALUES ('w1', 'm')")
	same(t, "rows", []store.Row{{record.Of("after")}}, query(t, db, "SELECT body FROM notes"))
	sound(t, db)
}

// A write with a timestamp far in the future, shown or withheld, is overwritten
// by the next one, on every node.
func TestWriteAboveATimestampOfTheFarFutureWinsAtOnce(t *testing.T) {
	wall := newClock()
	dir := t.TempDir()
	a := openAt(t, filepath.Join(dir, "a.db"), sqlite.Config{Now: wall.now})
	b := openAt(t, filepath.Join(dir, "b.db"), sqlite.Config{Now: wall.now, Node: "w3"})
	c := pushed(peer, 1, noteAt(t, "x", "from 2090", hlc.At(time.Date(2090, 1, 1, 0, 0, 0, 0, time.UTC))), badNote(t, "y", hlc.At(time.Date(2095, 1, 1, 0, 0, 0, 0, time.UTC))))
	push(t, a, c)
	push(t, b, c)
	same(t, "before", []store.Row{{record.Of("from 2090")}}, query(t, a, "SELECT body FROM notes"))
	mustExec(t, a, "INSERT INTO notes (id, body) VALUES ('x', 'mine'), ('y', 'mine') ON CONFLICT DO UPDATE SET body = excluded.body")
	pull(t, b, a)
	want := []store.Row{{record.Of("x"), record.Of("mine")}, {record.Of("y"), record.Of("mine")}}
	for _, db := range []*sqlite.DB{a, b} {
		same(t, "after", want, query(t, db, "SELECT id, body FROM notes ORDER BY id"))
		if got := withheld(t, db); len(got) != 0 {
			t.Errorf("withheld %+v", got)
		}
	}
	mustExec(t, b, "UPDATE notes SET body = 'again' WHERE id = 'x'")
	pull(t, a, b)
	same(t, "the next write of another", []store.Row{{record.Of("again")}}, query(t, a, "SELECT body FROM notes WHERE id = 'x'"))
}

// A timestamp that no clock may show is withheld, moves no clock, and holds up no
// write.
func TestTimestampBeyondAllClocksIsWithheld(t *testing.T) {
	wall := newClock()
	db := openAt(t, filepath.Join(t.TempDir(), "node.db"), sqlite.Config{Now: wall.now})
	push(t, db, pushed(peer, 1, noteAt(t, "x", "far", hlc.At(time.Date(3500, 1, 1, 0, 0, 0, 0, time.UTC)))))
	if got := withheld(t, db); len(got) != 1 || got[0].Reason != store.ReasonClock {
		t.Fatalf("withheld %+v", got)
	}
	mustExec(t, db, "INSERT INTO notes (id) VALUES ('x'), ('y')")
	if at := db.LastTimestamp().Wall(); at.Year() != 2026 {
		t.Errorf("the clock shows %v", at)
	}
	sound(t, db)
}
