package checkpoint

import (
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"
)

// The moment is random, so the test starts many nodes. They have no database, which their drills note.
func TestTheFirstDrillRunsInTheSecondHalfHour(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes := make([]*Supervisor, 32)
		for i := range nodes {
			database := filepath.Join(t.TempDir(), "node.db")
			nodes[i] = &Supervisor{cfg: Config{Database: database, State: StateDir(database)}.withDefaults()}
			go func() {
				if err := nodes[i].runDrills(t.Context()); err != nil {
					t.Error(err)
				}
			}()
		}
		drilledAfter := func(d time.Duration) (count int) {
			<-time.After(d)
			synctest.Wait()
			for _, s := range nodes {
				if !s.lastDrill.Load().Unread.IsZero() {
					count++
				}
			}
			return count
		}
		if n := drilledAfter(30*time.Minute - time.Nanosecond); n != 0 {
			t.Errorf("%d nodes have drilled in their first half hour", n)
		}
		if n := drilledAfter(30 * time.Minute); n != len(nodes) {
			t.Errorf("only %d of %d nodes have drilled in their first hour", n, len(nodes))
		}
	})
}
