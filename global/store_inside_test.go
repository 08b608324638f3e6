package global

import (
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/serve/watchdog"
)

// If a database cannot be opened, the other shards are served. The watchdog must not end
// the process because that store makes no progress.
func TestADatabaseThatCannotBeOpenedIsNotWedged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &Node{
			cfg:      Config{Fleet: "test", Node: "g1", Data: filepath.Join(t.TempDir(), "missing")}.withDefaults(),
			watchdog: watchdog.New(watchdog.Config{Available: func(period time.Duration) time.Duration { return period }, Exit: func(int) { t.Error("the process was ended") }}),
		}
		if _, err := n.openStore(t.Context(), "iad", shardTables("iad")); err == nil {
			t.Fatal("a database without a directory was opened")
		}
		go func() { _ = n.watchdog.Run(t.Context()) }()
		time.Sleep(2 * loopTimeout)
	})
}
