package sqlite

import (
	"testing"
	"testing/synctest"

	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
)

func TestCacheLimitsPagesAndTheFeed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const cache = 32 << 10
		db := openInside(t, Config{Durability: OS, Cache: cache})
		snap, err := db.Snapshot(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		feed, err := db.Feed(snap.Position())
		if _ = snap.Close(); err != nil {
			t.Fatal(err)
		}
		defer feed.Close()
		changes := make(chan int, 5)
		go func() {
			for entries, err := feed.Next(t.Context()); err == nil; entries, err = feed.Next(t.Context()) {
				for _, e := range entries {
					changes <- len(e.Changes)
				}
			}
		}()
		for i := range cap(changes) { // of 40,000 bytes each
			if _, err := db.Update(t.Context(), func(x store.Tx) error { return x.Put("machines", bigRow("w1", i)) }); err != nil {
				t.Fatal(err)
			}
		}
		synctest.Wait()
		if len(changes) != cap(changes) || db.feed.size > cache {
			t.Errorf("the feed gave %d of %d entries, and keeps %d bytes", len(changes), cap(changes), db.feed.size)
		}
		var kib int64
		err = db.file.Inside.With(t.Context(), func(c *dbfile.Conn) (err error) {
			kib, err = dbfile.Number(c, "PRAGMA cache_size")
			return err
		})
		if err != nil || kib != -cache>>10 {
			t.Errorf("cache_size of a reader is %d: %v", kib, err)
		}
	})
}
