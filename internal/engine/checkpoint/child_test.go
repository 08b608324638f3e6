package checkpoint_test

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/writer"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/sqlfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/testkit/testmain"
)

// The test binary is also the child.
const (
	childEnv = "FIREBREAK_TEST_CHECKPOINT" // selects the behaviour of the child: a key of children
	argEnv   = "FIREBREAK_TEST_ARGUMENT"
)

var children = map[string]func(context.Context, string) error{
	"copy": func(ctx context.Context, _ string) error { return writer.Copy(ctx, os.Stdin, os.Stdout, quiet()) },
	"both": bothChild, "reverse": reverseChild,
}

func TestMain(m *testing.M) {
	testmain.UseSystemTools()
	if do := children[os.Getenv(childEnv)]; do != nil {
		if err := do(context.Background(), os.Getenv(argEnv)); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		os.Exit(0)
	}
	os.Exit(m.Run())
}

func quiet() *slog.Logger {
	return slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))
}

// bothChild opens a database with the store, and then with Litestream.
func bothChild(ctx context.Context, dir string) error {
	db, err := openStore(ctx, filepath.Join(dir, "node.db"))
	if err != nil {
		return err
	}
	defer db.Close()
	order := orderFor(dir, "node.db")
	return writer.Copy(ctx, strings.NewReader(order), os.Stdout, quiet())
}

// reverseChild opens a database with Litestream, and then with the store.
func reverseChild(ctx context.Context, dir string) error {
	order := orderFor(dir, "nothing")
	_ = writer.Copy(ctx, strings.NewReader(order), os.Stdout, quiet())
	_, err := openStore(ctx, filepath.Join(dir, "node.db"))
	return err
}

func orderFor(dir, database string) string {
	return fmt.Sprintf(`{"Database":%q,"To":%q,"State":%q,"Every":100000000}`+"\n", filepath.Join(dir, database), filepath.Join(dir, "copies"), filepath.Join(dir, "state"))
}

func runChild(t *testing.T, what, arg string) (string, error) {
	t.Helper()
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), childEnv+"="+what, argEnv+"="+arg)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

const testTables = `
-- firebreak: owned by worker
CREATE TABLE machines (worker TEXT NOT NULL, id TEXT NOT NULL, app TEXT, PRIMARY KEY (worker, id));
-- firebreak: local
CREATE TABLE scratch (id INTEGER PRIMARY KEY, v);
`

func openStore(ctx context.Context, path string) (*sqlite.DB, error) {
	return openStoreOf(ctx, path, "w1")
}

func openStoreOf(ctx context.Context, path, node string) (*sqlite.DB, error) {
	tables, err := sqlfile.ParseSQL(testTables)
	if err != nil {
		return nil, err
	}
	return sqlite.Open(ctx, sqlite.Config{Path: path, Fleet: "test", Cluster: "region/iad", Node: record.Node(node), Tables: tables, Durability: sqlite.OS, Limits: sqlite.Limits{Time: time.Minute, Exec: time.Minute}})
}

// Two builds of SQLite in one process do not respect each other's locks.
func TestAProcessOpensDatabasesWithOneSQLiteOnly(t *testing.T) {
	for _, what := range []string{"both", "reverse"} {
		out, err := runChild(t, what, t.TempDir())
		if err == nil || !strings.Contains(out, "must not open a database in this process") {
			t.Errorf("%s: %v: %s", what, err, out)
		}
	}
}
