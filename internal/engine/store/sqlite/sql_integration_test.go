//go:build integration

package sqlite_test

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/testkit/need"
)

// The file is any tool's to read, and only this process's to write. A write through the
// `sqlite3` shell fails for want of a function that only this process has.
func TestShellReadsAndCannotWrite(t *testing.T) {
	shell := need.Program(t, "sqlite3")
	path := filepath.Join(t.TempDir(), "node.db")
	db := openAt(t, path, sqlite.Config{Views: []string{"CREATE VIEW web AS SELECT id FROM machines WHERE app = 'web'"}})
	put(t, db, machine("w1", "m1", "web"))
	out, err := exec.Command(shell, "-readonly", path, "SELECT * FROM web").CombinedOutput()
	if err != nil || strings.TrimSpace(string(out)) != "m1" {
		t.Errorf("read: %s, %v", out, err)
	}
	for _, sql := range []string{
		"INSERT INTO machines (worker, id) VALUES ('w1', 'm2')", "UPDATE machines SET app = 'x'", "DELETE FROM machines",
		"INSERT OR REPLACE INTO machines (worker, id) VALUES ('w1', 'm1')",
	} {
		out, err := exec.Command(shell, path, sql).CombinedOutput()
		if err == nil || !strings.Contains(string(out), "no such function: _fb_capture") {
			t.Errorf("%s: %s, %v", sql, out, err)
		}
	}
	put(t, db, machine("w1", "m2", "web"))
}
