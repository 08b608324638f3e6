//go:build integration

package dataloss

import (
	"database/sql"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	_ "github.com/mattn/go-sqlite3"

	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/chain"
	"github.com/firebreak-dev/firebreak/internal/host/system/mount"
	"github.com/firebreak-dev/firebreak/internal/testkit/diskfault"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

// storm is a region of two nodes with defaults on small disks, and a table of 2 MB that one of them rewrites.
type storm struct {
	*fleet
	nodes []*host
	good  string // a moment at which both nodes had the table's first content
	round int    // number of rewrites
}

func newStorm(t *testing.T, disk int64) *storm {
	s := &storm{fleet: newFleet(t)}
	token := s.Operator.Token(t, "--region", "iad")
	for _, name := range []string{"w1", "w2"} {
		h := s.newHost(name)
		diskfault.MountTmpfsOf(t, h.Dir, disk)
		t.Cleanup(h.logFilesIfFailed)
		h.Join(t, token)
		s.nodes = append(s.nodes, h)
	}
	schema := t.TempDir()
	const tables = "CREATE TABLE blobs (id INTEGER NOT NULL PRIMARY KEY, round INTEGER, v BLOB);\nCREATE TABLE notes (id TEXT NOT NULL PRIMARY KEY);\n"
	harness.Check(t, os.WriteFile(filepath.Join(schema, "storm.sql"), []byte(tables), 0o600))
	w1 := s.nodes[0]
	s.Operator.Run(t, "schema", "apply", schema, "--socket", w1.Socket())
	for _, h := range s.nodes {
		h.Observe(t, "", "query", "--socket", h.Socket(), "SELECT id FROM notes UNION ALL SELECT id FROM blobs")
	}
	s.exec(w1, `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 2000)
		INSERT INTO blobs SELECT i, 0, randomblob(1000) FROM n`)
	s.good = s.awaitSaved()
	return s
}

// logFilesIfFailed lists what fills a disk, which is gone after the test.
func (h *host) logFilesIfFailed() {
	if h.f.t.Failed() {
		out, _ := exec.Command("find", h.Dir, "-size", "+1", "-type", "f", "-printf", "%s %P\n").Output()
		h.f.t.Logf("files of %s:\n%s", h.Name, out)
	}
}

// exec fails the test if a node refuses a write. Only a busy machine's time limit is no refusal.
func (s *storm) exec(h *host, statement string) {
	s.t.Helper()
	harness.AwaitCommands(s.t, "a write within the time limit", func() error {
		r := h.Try(s.t, "exec", "--socket", h.Socket(), statement)
		if r.Code == 0 {
			return nil
		}
		if !strings.Contains(r.Err, "(time)") {
			s.t.Fatalf("%s refuses a write after %d rewrites: %v\n%s", h.Name, s.round, r, h.Log("region"))
		}
		return fmt.Errorf("%s: %v", h.Name, r)
	})
}

func (s *storm) rewrite() {
	s.t.Helper()
	s.round++
	s.exec(s.nodes[0], fmt.Sprintf("UPDATE blobs SET round = %d, v = randomblob(1000)", s.round))
	s.exec(s.nodes[1], fmt.Sprintf("INSERT OR REPLACE INTO notes VALUES ('%d')", s.round))
}

// awaitSaved waits until both nodes have the last rewrite in a checkpoint, and returns such a moment.
func (s *storm) awaitSaved() string {
	s.t.Helper()
	for _, h := range s.nodes {
		h.Observe(s.t, "2000", "query", "--socket", h.Socket(), fmt.Sprint("SELECT count(*) FROM blobs WHERE round = ", s.round))
	}
	arrived := time.Now()
	for _, h := range s.nodes {
		harness.Await(s.t, "a checkpoint of "+h.Name, func() error { return h.savedSince(arrived) })
	}
	return chain.FormatTime(time.Now())
}

func (h *host) savedSince(at time.Time) error {
	metrics, err := h.Admin("region", "/metrics")
	var saved float64
	if _, value, ok := strings.Cut(metrics, "\nfirebreak_checkpoint_alive_timestamp_seconds "); ok {
		_, err = fmt.Sscan(value, &saved)
	}
	if err == nil && int64(saved*1000) <= at.UnixMilli() {
		err = fmt.Errorf("the checkpoints end at %v", time.UnixMilli(int64(saved*1000)))
	}
	return err
}

// expectRound restores a checkpoint, and checks that all rows are from one rewrite.
func (s *storm) expectRound(h *host, round int, flags ...string) {
	s.t.Helper()
	file := filepath.Join(s.t.TempDir(), "node.db")
	h.Run(s.t, append([]string{"checkpoint", "restore", "--dir", h.Path("checkpoints"), "--node", h.Name, "--to", file}, flags...)...)
	db, err := sql.Open("sqlite3", file)
	harness.Check(s.t, err)
	defer db.Close()
	var rows int
	harness.Check(s.t, db.QueryRow("SELECT count(*) FROM blobs WHERE round = ?", round).Scan(&rows))
	if rows != 2000 {
		s.t.Errorf("%s %v: %d rows are from rewrite %d", h.Name, flags, rows, round)
	}
}

// expectHistory checks that the checkpoints are intact, and have the last moment and the one before the storm.
func (s *storm) expectHistory() {
	s.t.Helper()
	s.awaitSaved()
	for _, h := range s.nodes {
		list := h.Run(s.t, "checkpoint", "list", "--dir", h.Path("checkpoints")).Out
		if !strings.Contains(list, "thinned to free space") {
			s.t.Errorf("%s does not say that it has thinned:\n%s", h.Name, list)
		}
		h.Run(s.t, "checkpoint", "verify", "--dir", h.Path("checkpoints"), "--node", h.Name)
		s.expectRound(h, s.round)
		s.expectRound(h, 0, "--at", s.good)
	}
}

// Afterwards another program fills a disk. The checkpoints pause, and resume when there is space.
func TestAStormOfWritesFillsNoDisk(t *testing.T) {
	s := newStorm(t, 260e6)
	for range 40 {
		s.rewrite()
		if s.round%2 == 0 {
			s.awaitSaved() // so that a busy machine writes as many checkpoints
		}
	}
	s.expectHistory()

	h := s.nodes[1]
	ballast, err := os.Create(h.Path("ballast"))
	harness.Check(t, err)
	fill := func() {
		for chunk := make([]byte, 1e6); mount.SpaceOf(h.Dir).Free > 30e6; {
			_, err := ballast.Write(chunk)
			harness.Check(t, err)
		}
	}
	fill()
	s.rewrite()
	harness.AwaitText(t, "No room for checkpoints", func() string {
		fill() // also what thinning has freed
		return h.Try(t, "status", "--socket", h.Socket()).Out
	})
	s.rewrite()
	harness.Check(t, ballast.Close())
	harness.Check(t, os.Remove(ballast.Name()))
	s.expectHistory()
}
