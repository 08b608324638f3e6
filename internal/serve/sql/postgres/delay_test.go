package postgres_test

import (
	"context"
	"path/filepath"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/sqlfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/engine/store/throttle"
)

func TestADelayedAnswerBlocksNoOtherSessionAndEndsAtACancel(t *testing.T) {
	defined, err := sqlfile.ParseSQL("CREATE TABLE jobs (id TEXT NOT NULL PRIMARY KEY, attempt INTEGER)")
	if err != nil {
		t.Fatal(err)
	}
	waits := make(chan struct{})
	db, err := sqlite.Open(t.Context(), sqlite.Config{
		Path: filepath.Join(t.TempDir(), "node.db"), Fleet: "acme", Cluster: "region/iad", Node: "w1", Tables: defined,
		Durability: sqlite.OS, Limits: sqlite.Limits{Exec: time.Minute},
		Budget: sqlite.Budget{
			// Each rewrite costs a quarter of an hour.
			Rewrites: throttle.Config{Mbit: 1, Peers: func() int { return 1e6 }, Size: func(record.Changeset) int { return 50 }},
			Client: func(context.Context) string {
				close(waits)
				return ""
			},
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	p := serve(t, nodeOf(db))
	loop := p.connect()
	other := p.connect()
	const retry = "UPDATE jobs SET attempt = attempt + 1 WHERE id = 'a'"
	loop.run("INSERT INTO jobs VALUES ('a', 0)")
	loop.run(retry)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	answer := loop.PgConn().Exec(ctx, retry)
	select {
	case <-waits:
	case <-ctx.Done():
		t.Fatal("the answer was not delayed")
	}
	other.run("INSERT INTO jobs VALUES ('b', 0)")
	other.fails("53000", retry)
	if err := loop.PgConn().CancelRequest(ctx); err != nil {
		t.Fatal(err)
	}
	if err := answer.Close(); err != nil {
		t.Errorf("a committed write is answered with: %v", err)
	}
	other.want("[2]", "SELECT attempt FROM jobs WHERE id = 'a'")
}
