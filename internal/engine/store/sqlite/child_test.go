package sqlite_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/hlc"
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

// writeUntilKilled writes own rows and a peer's, of every kind, and prints each
// changeset once it is acknowledged: "+ID POINT" for a row that it has put, "-ID
// POINT" for one that went, "=POINT" for a peer's.
func writeUntilKilled(ctx context.Context, db *sqlite.DB) {
	tables, err := sqlfile.ParseSQL(sqlite.TestSchema)
	dieOf(err)
	boot, before := db.Incarnation().Boot, db.At("w2")
	for i := 1; ; i++ {
		id, last := rowOf(boot, i), rowOf(boot, i-1)
		note := store.Row{record.Of(id), record.Of("x"), record.Of(i)}
		c, err := db.Update(ctx, func(x store.Tx) error {
			if i%3 == 0 {
				if err := x.Delete("machines", record.Of("w1"), record.Of(last)); err != nil {
					return err
				}
			}
			return errors.Join(x.Put("machines", machine("w1", id, "web")), x.Put("notes", note))
		})
		dieOf(err)
		theirs := pushed(record.Incarnation{Node: "w2", Boot: boot, Bits: 1}, record.Sequence(i),
			recordOf(tables[0], machine("w2", fmt.Sprint(i%20), id), ""), recordOf(tables[1], store.Row{record.Of("w2"), {}, record.Of(i)}, record.TimestampOrder(hlc.Timestamp(i))))
		if i == 1 {
			theirs.Prev = before
		}
		out, err := db.Push(ctx, []record.Changeset{theirs})
		if dieOf(err); out[0].Status != store.Applied {
			dieOf(fmt.Errorf("%v after %v: %+v", theirs.Position(), before, out))
		}
		if i%3 == 0 {
			fmt.Printf("-%s %v\n", last, c.Point)
		}
		fmt.Printf("+%s %v\n", id, c.Point)
		fmt.Printf("=%s@%d .\n", theirs.Incarnation, i)
	}
}

func rowOf(boot uint64, i int) string { return fmt.Sprintf("b%d-%d", boot, i) }
