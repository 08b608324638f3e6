package sqlite_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
)

// childSteps is the number of calls of the watchdog after which the child kills itself. At the latest it
// does so when the first part of its transaction goes to peers.
const childSteps = "FIREBREAK_TEST_CHILD_STEPS"

var stepsLeft atomic.Int64

// countDown is the watchdog of a child. The store calls it before each statement that writes.
func countDown() {
	if stepsLeft.Add(-1) == 0 {
		killSelf()
	}
}

func killSelf() {
	dieOf(syscall.Kill(os.Getpid(), syscall.SIGKILL))
	select {}
}

// dieInLargeCommit updates all notes, and is killed during that or right after the commit.
func dieInLargeCommit(ctx context.Context, db *sqlite.DB) {
	steps, err := strconv.Atoi(os.Getenv(childSteps))
	dieOf(err)
	db.OnCommit(func(record.Changeset) { fmt.Print("committed"); killSelf() })
	stepsLeft.Store(int64(steps))
	_, _, err = db.Exec(ctx, sqlite.Request{Statements: statements("UPDATE notes SET n = n + 1")})
	dieOf(err)
}

func TestALargeTransactionSurvivesAKillWholeOrNotAtAll(t *testing.T) {
	const rows, sum = 2100, "SELECT count(*), min(n), max(n) FROM notes"
	dir := t.TempDir()
	path := filepath.Join(dir, "w1.db")
	peer := openAt(t, filepath.Join(dir, "w2.db"), sqlite.Config{Node: "w2", Durability: sqlite.OS})
	// check opens the file, and lets the peer fetch what it lacks.
	check := func(n int, first ...string) {
		t.Helper()
		db := openAt(t, path, sqlite.Config{Durability: sqlite.OS})
		for _, sql := range first {
			mustExec(t, db, sql)
		}
		take(t, peer, store.Sync, answer(t, db, store.Question{Have: peer.Received()})...)
		for _, node := range []*sqlite.DB{db, peer} {
			if r := query(t, node, sum)[0]; r[0].Int != rows || r[1].Int != int64(n) || r[2].Int != int64(n) {
				t.Fatalf("%s at %s: %v, want %d rows with %d", sum, node.Incarnation().Node, r, rows, n)
			}
		}
		sound(t, db)
		if err := db.Close(); err != nil {
			t.Fatal(err)
		}
	}
	check(0, fmt.Sprintf("WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s LIMIT %d) INSERT INTO notes (id, n) SELECT i, 0 FROM s", rows))
	for steps := 1; ; steps += 10 {
		child := exec.Command(os.Args[0])
		child.Env = append(os.Environ(), childPath+"="+path, childKind+"=large", childSync+"=1", fmt.Sprint(childSteps, "=", steps))
		out, err := child.CombinedOutput()
		if child.ProcessState == nil || child.ProcessState.Exited() {
			t.Fatalf("the child was not killed: %v: %s", err, out)
		}
		if strings.Contains(string(out), "committed") {
			t.Logf("committed within %d steps", steps)
			check(1)
			return
		}
		check(0)
	}
}
