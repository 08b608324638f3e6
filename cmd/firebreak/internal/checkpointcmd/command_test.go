package checkpointcmd

import (
	"bytes"
	"errors"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/ops/data/backup"
)

func run(t *testing.T, args ...string) (out string, code int) {
	t.Helper()
	var b bytes.Buffer
	c := Command()
	c.SetArgs(args)
	c.SetOut(&b)
	c.SetErr(&b)
	c.SilenceUsage = true
	err := c.ExecuteContext(t.Context())
	return b.String(), exit.Code(err)
}

// The tests of package backup cover the copies themselves.
func TestFlagsReachTheProcedures(t *testing.T) {
	dir := t.TempDir()
	for line, want := range map[string]struct {
		code int
		text string
	}{
		"list --dir DIR --node w9":                  {exit.NotFound, dir + ` has no checkpoints of node "w9"`},
		"verify --dir DIR --node w9":                {exit.NotFound, dir + ` has no checkpoints of node "w9"`},
		"verify --dir DIR --node w9 --at noon":      {exit.Usage, `--at "noon": want a time`},
		"restore --dir DIR --node w9 --to DIR":      {exit.Failed, dir + " already exists"},
		"drill --dir DIR":                           {exit.NotFound, dir + " has no checkpoints"},
		"drill --dir DIR --scratch DIR/none":        {exit.Failed, dir + "/none"},
		"create --database DIR/none.db --to DIR/to": {exit.Failed, dir + "/none.db"},
	} {
		out, code := run(t, strings.Fields(strings.ReplaceAll(line, "DIR", dir))...)
		if code != want.code || !strings.Contains(out, want.text) {
			t.Errorf("%s: exit code %d: %s", line, code, out)
		}
	}
}

// The times that the commands print select a copy when they are passed to --at.
func TestPrintedTimesAreValuesOfAt(t *testing.T) {
	noon := time.Date(2026, 11, 25, 12, 0, 0, 0, time.UTC)
	f := flags{output: "table", at: "2026-11-25T12:00:00.000Z"}
	var out bytes.Buffer
	err := errors.Join(
		f.printChains(&out, []backup.Chain{{Node: "w1", Boot: 7, Bits: "01", First: noon, Last: noon.Add(time.Minute)}}),
		f.printRestored(&out, backup.Restored{Fleet: "acme", Cluster: "region/iad", Node: "w1", Moment: noon, Rows: 3}),
	)
	const want = `node  boot  bits  first                     last
w1    7     01    2026-11-25T12:00:00.000Z  2026-11-25T12:01:00.000Z
intact: fleet acme, region/iad, node w1, as of 2026-11-25T12:00:00.000Z, 3 rows, 0 withheld
`
	if err != nil || out.String() != want {
		t.Errorf("%v:\n%swant:\n%s", err, &out, want)
	}
	if cfg, err := f.config(Command()); err != nil || !cfg.At.Equal(noon) {
		t.Errorf("--at selects %v, %v", cfg.At, err)
	}
}

func TestJSONIsShortForOutputJSON(t *testing.T) {
	path := filepath.Join(t.TempDir(), "node.db")
	db, err := sqlite.Open(t.Context(), sqlite.Config{Path: path, Fleet: "acme", Cluster: "region/iad", Node: "w1"})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if out, code := run(t, "create", "--database", path, "--to", path+".copy", "--json"); code != exit.Complete || !strings.HasPrefix(out, "{") {
		t.Errorf("code %d: %s", code, out)
	}
}
