//go:build integration

package sqlite_test

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/testkit/need"
)

// The view has the current changes of all tables, for any program that reads the file.
func TestChangesViewTellsWhatStands(t *testing.T) {
	path := filepath.Join(t.TempDir(), "node.db")
	db := openAt(t, path, sqlite.Config{})
	w := record.Incarnation{Node: "w2", Boot: 5, Bits: 0xab}
	push(t, db, pushed(w, 1, machineRecord("w2", "m'1", "web")))
	one := mustExec(t, db, "INSERT INTO notes (id, body) VALUES ('a', 'x'), (x'00ff', 'y')")
	two := mustExec(t, db, "DELETE FROM notes WHERE id = 'a'")
	self := fmt.Sprintf("%s/%d/%016x", one.Point.Incarnation.Node, one.Point.Incarnation.Boot, one.Point.Incarnation.Bits)
	want := []store.Row{
		{record.Of("w2"), {}, record.Of("machines"), record.Of("'w2', 'm''1'"), record.Of(0)},
		{record.Of(self), record.Of(int64(two.Point.Sequence)), record.Of("notes"), record.Of("'a'"), record.Of(1)},
		{record.Of(self), record.Of(int64(one.Point.Sequence)), record.Of("notes"), record.Of("X'00FF'"), record.Of(0)},
	}
	const sql = `SELECT writer, version, "table", key, deleted FROM _fb_changes WHERE wall > 0 OR version IS NULL ORDER BY 3, 4`
	same(t, "changes", want, query(t, db, sql))
	if _, _, err := execute(db, t, "DELETE FROM _fb_changes"); err == nil {
		t.Error("the view was written")
	}
	shell := need.Program(t, "sqlite3")
	out, err := exec.Command(shell, "-readonly", path, sql).CombinedOutput()
	if lines := strings.Split(strings.TrimSpace(string(out)), "\n"); err != nil || len(lines) != 3 || lines[0] != "w2||machines|'w2', 'm''1'|0" {
		t.Errorf("in the shell: %s, %v", out, err)
	}
}
