package sqlite

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
)

// writeBigRows writes one row again and again, 40,000 bytes each time, and lets the tender work.
func writeBigRows(t *testing.T, db *DB, n int) {
	t.Helper()
	for i := range n {
		row := bigRow("w1", 0)
		row[2].Data = fmt.Sprint(n, i, row[2].Data)
		if _, err := db.Update(t.Context(), func(x store.Tx) error { return x.Put("machines", row) }); err != nil {
			t.Fatal(err)
		}
	}
	time.Sleep(3 * idleEvery)
	synctest.Wait()
}

func openFeed(t *testing.T, db *DB) store.Feed {
	t.Helper()
	snap, err := db.Snapshot(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer snap.Close()
	feed, err := db.Feed(snap.Position())
	if err != nil {
		t.Fatal(err)
	}
	return feed
}

func TestTheLogIsBoundedInBytes(t *testing.T) {
	for name, c := range map[string]struct {
		min, max int64
		unread   bool
		want     int64 // entries that fit, and one more
	}{
		"by the lower limit in a small file":      {min: 500_000, max: maxLogBytes, want: 13},
		"by a quarter of a larger file":           {min: 1, max: maxLogBytes, want: 6},
		"by the upper limit":                      {min: 1, max: 100_000, want: 3},
		"not below what a feed has yet to read":   {min: 1, max: maxLogBytes, unread: true, want: 20},
		"by the upper limit though a feed stalls": {min: 1, max: 400_000, unread: true, want: 10},
	} {
		synctest.Test(t, func(t *testing.T) {
			db := openInside(t, Config{Durability: OS})
			db.tender.minLog.Store(c.min)
			db.tender.maxLog.Store(c.max)
			if feed := openFeed(t, db); !c.unread {
				feed.Close()
			}
			writeBigRows(t, db, 20)
			db.tender.logRoom.Store(1)
			db.tender.logged(nil)
			synctest.Wait()
			var entries int64
			err := db.file.Inside.With(t.Context(), func(c *dbfile.Conn) (err error) {
				entries, err = dbfile.Number(c, "SELECT count(*) FROM _fb_log")
				return err
			})
			if err != nil || entries != c.want {
				t.Errorf("%s: %d entries, want %d: %v", name, entries, c.want, err)
			}
		})
	}
}

func TestEntriesLeaveMemoryOnceAllFeedsHaveReadThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := openInside(t, Config{Durability: OS})
		inMemory := func() int {
			db.feed.mu.Lock()
			defer db.feed.mu.Unlock()
			return len(db.feed.entries)
		}
		feed := openFeed(t, db)
		if writeBigRows(t, db, 5); inMemory() != 5 {
			t.Errorf("%d entries are in memory, want the 5 that a feed has not read", inMemory())
		}
		go store.Follow(t.Context(), feed, time.Hour, func([]store.Entry) {})
		if writeBigRows(t, db, 5); inMemory() != 0 {
			t.Errorf("%d entries are in memory after the feed has read all", inMemory())
		}
	})
}

func TestTheWriteAheadLogShrinksAfterABurst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := openInside(t, Config{Durability: OS})
		snap, err := db.Snapshot(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if writeBigRows(t, db, 100); db.file.Log.Size() < 4<<20 {
			t.Fatalf("the log has %d bytes while a snapshot reads it", db.file.Log.Size())
		}
		snap.Close()
		if writeBigRows(t, db, 0); db.file.Log.Size() != 0 {
			t.Errorf("the log has %d bytes at rest", db.file.Log.Size())
		}
		writeBigRows(t, db, 1)
	})
}

func TestSpareConnectionsAreClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := openInside(t, Config{Durability: OS})
		opened := map[*dbfile.Conn]bool{}
		burst := func() {
			for range 5 {
				c, err := db.file.Inside.Get(t.Context())
				if err != nil {
					t.Fatal(err)
				}
				defer db.file.Inside.Put(c)
				opened[c] = true
			}
		}
		burst()
		time.Sleep(10 * releaseEvery)
		if burst(); len(opened) != 9 {
			t.Errorf("two bursts of 5 reads used %d connections, want 9: one stays open", len(opened))
		}
	})
}
