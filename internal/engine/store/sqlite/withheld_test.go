package sqlite_test

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/hlc"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
)

// overTheWire is what a peer reads of pages.
func overTheWire(t *testing.T, pages []store.Page) []store.Page {
	t.Helper()
	for _, p := range pages {
		for i, c := range p.Shared {
			room := 1 << 24
			got, rest, err := record.ReadChangeset(record.AppendChangeset(nil, c), &room)
			if err != nil || len(rest) > 0 {
				t.Fatalf("%v, %d bytes left", err, len(rest))
			}
			p.Shared[i] = got
		}
		for i, s := range p.Sets {
			room := 1 << 24
			got, rest, err := record.ReadRecords(record.AppendRecords(nil, s.Records), &room)
			if err != nil || len(rest) > 0 {
				t.Fatalf("%v, %d bytes left", err, len(rest))
			}
			p.Sets[i].Records = got
		}
	}
	return pages
}

// badNote is a shared record that the table cannot show: its count is NULL.
func badNote(t *testing.T, id string, timestamp hlc.Timestamp) record.Record {
	notes := tables(t)[1]
	r := recordOf(notes, store.Row{record.Of(id), record.Of(strings.Repeat("x", 100)), record.Of(7)}, record.TimestampOrder(timestamp))
	r.Cells = record.AppendCell(nil, record.Cell{Column: notes.Columns[1].ID})
	return r
}

// Discarding keeps what counts: positions, the sums, and something to serve in the
// record's place. The whole record comes back by a repair with one that has it.
func TestDiscardKeepsAStubThatCounts(t *testing.T) {
	dir := t.TempDir()
	db, other, whole := openAt(t, filepath.Join(dir, "a.db"), sqlite.Config{}), openAt(t, filepath.Join(dir, "b.db"), sqlite.Config{Node: "w3"}), openAt(t, filepath.Join(dir, "c.db"), sqlite.Config{Node: "w4"})
	c := pushed(peer, 1, machineRecord("w2", "x", "bad"), machineRecord("w2", "y", "web"), badNote(t, "n", 1))
	push(t, db, c)
	push(t, whole, c)
	have, before := db.Received(), sums(t, db)
	for _, h := range withheld(t, db) {
		if err := db.Discard(t.Context(), h.Hash); err != nil {
			t.Fatal(err)
		}
		if err := db.Discard(t.Context(), h.Hash); err != nil {
			t.Errorf("a second discard: %v", err)
		}
		if err := db.Release(t.Context(), h.Hash); !errors.Is(err, store.ErrWithheld) {
			t.Errorf("release of a stub: %v", err)
		}
	}
	same(t, "received", have, db.Received())
	same(t, "sums", before, sums(t, db))
	sound(t, db)
	stubs := func(db *sqlite.DB) (n int) {
		for _, h := range withheld(t, db) {
			if h.Reason != store.ReasonConstraint {
				t.Errorf("withheld %+v", h)
			}
			if h.Stub {
				n++
			}
		}
		return n
	}
	if stubs(db) != 2 {
		t.Fatalf("withheld %+v", withheld(t, db))
	}
	take(t, other, store.Sync, overTheWire(t, answer(t, db, store.Question{Node: "w2"}))...)
	take(t, other, store.Sync, overTheWire(t, answer(t, db, store.Question{Buckets: everyBucket()}))...)
	same(t, "sums of the peer", before.Rows, sums(t, other).Rows)
	same(t, "sums of the peer's rows", before.Nodes["w2"], sums(t, other).Nodes["w2"])
	if stubs(other) != 2 {
		t.Errorf("withheld at the peer %+v", withheld(t, other))
	}
	take(t, other, store.Repair, answer(t, whole, store.Question{Node: "w2"})...)
	take(t, other, store.Repair, answer(t, whole, store.Question{Buckets: everyBucket()})...)
	if stubs(other) != 0 || len(withheld(t, other)) != 2 {
		t.Errorf("withheld after the whole records came %+v", withheld(t, other))
	}
	same(t, "sums after they came", before.Rows, sums(t, other).Rows)
	sound(t, other)
	push(t, other, pushed(peer, 2, machineRecord("w2", "x", "good"), noteAt(t, "n", "good", 2)))
	if got := withheld(t, other); len(got) != 0 {
		t.Errorf("withheld beside later records: %+v", got)
	}
	sound(t, other)
}

// What another table may show is shown by it, in place of the stub.
func TestWholeRecordInPlaceOfAStubIsJudged(t *testing.T) {
	dir := t.TempDir()
	strict, loose := tables(t), tables(t)
	loose[0].Checks = nil
	a := openAt(t, filepath.Join(dir, "a.db"), sqlite.Config{Tables: strict})
	b := openAt(t, filepath.Join(dir, "b.db"), sqlite.Config{Tables: loose, Node: "w3"})
	whole := openAt(t, filepath.Join(dir, "c.db"), sqlite.Config{Tables: strict, Node: "w4"})
	c := pushed(peer, 1, machineRecord("w2", "x", "bad"))
	push(t, a, c)
	push(t, whole, c)
	if err := a.Discard(t.Context(), withheld(t, a)[0].Hash); err != nil {
		t.Fatal(err)
	}
	take(t, b, store.Sync, answer(t, a, store.Question{Node: "w2"})...)
	if got := query(t, b, "SELECT id FROM machines"); len(got) != 0 {
		t.Fatalf("a stub is shown: %v", got)
	}
	take(t, b, store.Repair, answer(t, whole, store.Question{Node: "w2"})...)
	same(t, "rows", []store.Row{{record.Of("x")}}, query(t, b, "SELECT id FROM machines"))
	same(t, "sums", sums(t, a).Nodes["w2"], sums(t, b).Nodes["w2"])
}

// A row in the name of another node than its writer's is never shown.
func TestForeignRecordIsKeptAsAStub(t *testing.T) {
	db := openAt(t, filepath.Join(t.TempDir(), "node.db"), sqlite.Config{})
	push(t, db, pushed(peer, 1, machineRecord("w9", "x", strings.Repeat("x", 30_000))))
	got := withheld(t, db)
	if len(got) != 1 || !got[0].Stub || got[0].Reason != store.ReasonOwner || got[0].Size > 1000 {
		t.Fatalf("withheld %+v", got)
	}
	if err := db.Release(t.Context(), got[0].Hash); !errors.Is(err, store.ErrWithheld) || !strings.Contains(err.Error(), "never be applied") {
		t.Errorf("release: %v", err)
	}
	if _, _, err := db.Withheld(t.Context(), record.Hash{1}); !errors.Is(err, store.ErrNotWithheld) {
		t.Errorf("an unknown hash: %v", err)
	}
	sound(t, db)
}

// A record that a constraint refuses stays withheld, and the error names the constraint.
func TestReleaseSaysWhatStillSpeaksAgainstIt(t *testing.T) {
	wall := newClock()
	path := filepath.Join(t.TempDir(), "node.db")
	db, err := sqlite.Open(t.Context(), config(t, path, sqlite.Config{Now: wall.now}))
	if err != nil {
		t.Fatal(err)
	}
	push(t, db, pushed(peer, 1, machineRecord("w2", "x", "bad")))
	held := withheld(t, db)[0]
	err = db.Release(t.Context(), held.Hash)
	if !errors.Is(err, store.ErrWithheld) || !strings.Contains(err.Error(), "CHECK") {
		t.Errorf("release: %v", err)
	}
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	wall.add(time.Hour) // and a new start judges anew
	db = openAt(t, path, sqlite.Config{Now: wall.now})
	again := withheld(t, db)
	if len(again) != 1 || !again[0].Since.Equal(held.Since) {
		t.Errorf("withheld since %v: %+v", held.Since, again)
	}
	_, rec, err := db.Withheld(t.Context(), held.Hash)
	if err != nil || len(rec.Cells) == 0 {
		t.Errorf("the record itself: %+v, %v", rec, err)
	}
}

// What is withheld does not outrank what comes later from here.
func TestWriteAfterAWithheldRecordRanksAboveIt(t *testing.T) {
	wall := newClock()
	db := openAt(t, filepath.Join(t.TempDir(), "node.db"), sqlite.Config{Now: wall.now})
	push(t, db, pushed(peer, 1, badNote(t, "x", hlc.At(wall.now().Add(time.Hour)))))
	if got := withheld(t, db); len(got) != 1 {
		t.Fatalf("withheld %+v", got)
	}
	mustExec(t, db, "INSERT INTO notes (id, body) VALUES ('x', 'mine')")
	if got := withheld(t, db); len(got) != 0 {
		t.Errorf("the local write ranks below what is withheld: %+v", got)
	}
}
