//go:build integration

package cli_test

import (
	"os/exec"
	"strings"
	"testing"
)

func TestDumpIsRefusedWithTheWayThatWorks(t *testing.T) {
	n := startNode(t)
	path := n.SQLiteFile("CREATE TABLE pairs (a TEXT, b INTEGER, PRIMARY KEY (a, b)); INSERT INTO pairs VALUES ('x', 1), ('y', 2);")
	dump, err := exec.Command("sqlite3", path, ".dump").Output()
	if err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{{"sql"}, {"sql", "--keep-going"}, {"exec", "-f", "-"}} {
		got := n.run(string(dump), args...)
		if got.code == 0 || strings.Count(got.err, "\n") != 1 || !strings.Contains(got.err, "sqlite3 new.db < dump.sql") || !strings.Contains(got.err, "firebreak import sqlite new.db") {
			t.Errorf("%v: %v", args, got)
		}
	}
	n.ok("", "import", "sqlite", n.SQLiteFile(string(dump)))
	if got := n.rows("SELECT * FROM pairs"); !strings.Contains(got, `["x",1]`) || !strings.Contains(got, `["y",2]`) {
		t.Errorf("after what the message says: %s", got)
	}
}
