package sqlite_test

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/sqlfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
)

// The test binary is also the process whose disk fails or that is killed.
const (
	childPath = "FIREBREAK_TEST_CHILD"      // its database
	childKind = "FIREBREAK_TEST_CHILD_KIND" // what it does: a key of children
	childSync = "FIREBREAK_TEST_CHILD_OS"   // set: without fsync
)

var children = map[string]func(context.Context, *sqlite.DB){"write": writeUntilKilled, "serve": serveLines, "large": dieInLargeCommit}

func TestMain(m *testing.M) {
	if path := os.Getenv(crashPath); path != "" {
		applyUntilCrashed(path)
	}
	if path := os.Getenv(holderPath); path != "" {
		holdWriteLock(path)
	}
	if path := os.Getenv(childPath); path != "" {
		beChild(path)
	}
	os.Exit(m.Run())
}

// exitFailed is what the child ends with when its store has failed.
const exitFailed = 74

func beChild(path string) {
	ctx := context.Background()
	tables, err := sqlfile.ParseSQL(sqlite.TestSchema)
	dieOf(err)
	cfg := sqlite.Config{Path: path, Fleet: "test", Cluster: "region/iad", Node: "w1", Tables: tables, SetAside: true, Limits: sqlite.Patient(sqlite.Limits{})}
	if os.Getenv(childSync) != "" {
		cfg.Durability = sqlite.OS
	}
	cfg.Progress = countDown
	db, err := sqlite.Open(ctx, cfg)
	dieOf(err)
	go func() {
		fmt.Fprintln(os.Stderr, db.Watch(ctx))
		os.Exit(exitFailed)
	}()
	children[os.Getenv(childKind)](ctx, db)
	dieOf(db.Close())
	os.Exit(0)
}

func dieOf(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(3)
	}
}

// serveLines answers requests, each in a goroutine of its own, until its input
// ends. A request is a number, a verb and an argument; an answer is the number
// and a word, and the error if there is one.
func serveLines(ctx context.Context, db *sqlite.DB) {
	var group sync.WaitGroup
	defer group.Wait()
	for in := bufio.NewScanner(os.Stdin); in.Scan(); {
		f := strings.Fields(in.Text())
		group.Go(func() {
			out, err := serveLine(ctx, db, f[1], f[2])
			if err != nil {
				out = "error: " + err.Error()
			}
			fmt.Printf("%s %s\n", f[0], strings.ReplaceAll(out, "\n", " "))
		})
	}
}

func serveLine(ctx context.Context, db *sqlite.DB, verb, arg string) (string, error) {
	switch verb {
	case "put":
		c, err := db.Update(ctx, func(x store.Tx) error { return x.Put("machines", machine("w1", arg, strings.Repeat("x", 3000))) })
		return c.Point.String(), err
	case "push": // a version of w2
		v, err := strconv.Atoi(arg)
		if err != nil {
			return "", err
		}
		out, err := db.Push(ctx, []record.Changeset{pushed(record.Incarnation{Node: "w2", Boot: 9, Bits: 1}, record.Sequence(v), machineRecord("w2", arg, strings.Repeat("y", 3000)))})
		return fmt.Sprintf("%+v", out), err
	case "read":
		res, err := db.Query(ctx, sqlite.Query{SQL: "SELECT id, app FROM machines WHERE worker = '" + arg + "'"}, func([]string, store.Row) error { return nil })
		return fmt.Sprintf("%d rows", res.Rows), err
	case "withheld":
		return fmt.Sprint(db.Stats().Withheld), nil
	}
	return "", fmt.Errorf("verb %q", verb)
}
