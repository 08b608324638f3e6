//go:build integration

package e2e

import (
	"fmt"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/diskfault"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// The node runs with its checkpoints, which share its disk and read its write-ahead log.
func TestStatementsCannotKeepANodeFromReportingAFailedCheck(t *testing.T) {
	t.Parallel()
	f := harness.New(t)
	f.AddHost("first").Init(t)
	h := &webHost{Host: f.AddHost("w1")}
	diskfault.MountTmpfsOf(t, h.Dir, 32e6)
	h.Join(t, f.Operator.Token(t, "--region", "iad"), "--files")
	h.deploy(t)
	h.Write(t, "tables/notes.sql", "CREATE TABLE notes (id INTEGER NOT NULL PRIMARY KEY, body TEXT);\n")
	f.Operator.Run(t, "schema", "apply", h.Path("tables"), "--socket", h.Socket())
	h.Observe(t, "", "query", "--socket", h.Socket(), "SELECT id FROM notes")
	f.Operator.Observe(t, "HTTP 200", "machine", "get", "web.w1.iad")

	node := h.DialNode(t)
	exec := func(sql string) (err error) {
		for again := true; again; again = err != nil && strings.Contains(err.Error(), "(time)") { // on a busy machine
			_, err = node.Exec(t.Context(), &regionv1.ExecRequest{Statements: []*regionv1.Statement{{Sql: sql}}})
		}
		return err
	}
	insert := func(id int) error {
		return exec(fmt.Sprintf("INSERT INTO notes VALUES (%d, hex(randomblob(5000)))", id))
	}
	err := exec("INSERT INTO notes VALUES (0, instr(printf('%.*c', 8000000, 'a'), printf('%.*c', 4000000, 'a') || 'b'))")
	if !strings.Contains(fmt.Sprint(err), "instr() would take too long") {
		t.Errorf("a slow function: %v", err)
	}
	h.broken.Store(true)
	rows := 0
	for err = nil; err == nil; rows++ {
		err = insert(rows)
	}
	if !strings.Contains(err.Error(), "the disk is nearly full") {
		t.Fatalf("insert %d: %v", rows, err)
	}
	t.Logf("%d rows fit", rows)

	for range rows/10 + 1 {
		harness.Check(t, exec("DELETE FROM notes WHERE id IN (SELECT id FROM notes LIMIT 10)"))
	}
	harness.Check(t, insert(0))
	f.Operator.Observe(t, "HTTP 500", "machine", "get", "web.w1.iad")
}
