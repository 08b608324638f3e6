package sqlite

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
)

func TestTheLogIsBoundedInBytes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := openInside(t, Config{Durability: OS})
		db.tender.logLimit.Store(200_000)
		synctest.Wait()
		for i := range 20 { // of 40,000 bytes each
			if _, err := db.Update(t.Context(), func(x store.Tx) error { return x.Put("machines", bigRow("w1", i)) }); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(2 * idleEvery)
		var entries int64
		err := db.file.Inside.With(t.Context(), func(c *dbfile.Conn) (err error) {
			entries, err = dbfile.Number(c, "SELECT count(*) FROM _fb_log")
			return err
		})
		if err != nil || entries != 5 {
			t.Errorf("%d entries, want the 4 that fit and one more: %v", entries, err)
		}
	})
}
