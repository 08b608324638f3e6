package sqlite

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/store"
)

// answerPeer opens a snapshot that answers a peer, and so keeps the write-ahead log from starting over.
func (db *DB) answerPeer(t *testing.T) store.Answer {
	t.Helper()
	s, err := db.Snapshot(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	a, err := s.Answer(store.Question{Node: "w1"})
	if err != nil {
		t.Fatal(err)
	}
	return a
}

// checkpointLog waits for a checkpoint that begins after this call.
func (db *DB) checkpointLog() {
	for range 2 { // the first one may be running already
		if done := db.file.Log.Checkpoint(); done != nil {
			<-done
		}
	}
}

// An operator cannot stop replication, but can stop the writer.
func TestALogHeldByOwnReadersNamesTheWriter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := openInside(t, Config{Durability: OS})
		db.AlarmAt(256 << 10)
		db.answerPeer(t)
		time.Sleep(5 * time.Second)
		for i := int64(0); db.LogBytes() < 1<<20; i++ {
			if err := db.putRow(t, smallRow("w1", i)); err != nil {
				t.Fatal(err)
			}
		}
		db.checkpointLog()
		s := db.Stats()
		if len(s.Pinned) > 0 || s.Load.Table != "machines" || s.Load.Writer != "w1" || s.Load.BytesPerSecond < 900_000 {
			t.Errorf("readers %q, load %+v", s.Pinned, s.Load)
		}
	})
}
