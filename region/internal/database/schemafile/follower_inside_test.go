package schemafile

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/sqlfile"
)

// follower runs a Follower on a directory with one file. Its database refuses the
// files with an error that the test sets.
type follower struct {
	*Follower
	path string

	mu    sync.Mutex // fake time orders the goroutines, but the race detector does not know that
	why   error
	loads int
	kept  []string // tables that are in no file
	gone  bool     // these tables were dropped
	log   strings.Builder
}

// Write implements io.Writer for the log.
func (f *follower) Write(p []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.log.Write(p)
}

func (f *follower) load(_ context.Context, _ []sqlfile.File, keep bool) ([]string, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.loads++
	if !keep {
		f.gone = len(f.kept) > 0
		return nil, f.why
	}
	return f.kept, f.why
}

// lack removes these tables from the files. The follower keeps them for now.
func (f *follower) lack(tables ...string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.kept, f.gone = tables, false
}

func (f *follower) dropped() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.gone
}

// refuse sets the error of further loads; nil lets them succeed.
func (f *follower) refuse(why error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.why = why
}

func (f *follower) loaded() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.loads
}

func (f *follower) said() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.log.String()
}

// follow runs a follower in the current synctest bubble.
func follow(t *testing.T) *follower {
	dir := t.TempDir()
	f := &follower{path: filepath.Join(dir, "a.sql")}
	f.Follower = newFollower(Config{Dir: dir, Logger: slog.New(slog.NewTextHandler(f, nil))})
	f.Follower.load = f.load
	f.write(t, "CREATE TABLE a (id TEXT NOT NULL PRIMARY KEY)")
	if err := f.loadAtStart(t.Context(), false); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- f.Run(ctx) }()
	t.Cleanup(func() { cancel(); <-ended })
	return f
}

func (f *follower) write(t *testing.T, sql string) {
	t.Helper()
	if err := os.WriteFile(f.path, []byte(sql), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestSchemaKeptOutByAFullDiskIsTriedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := follow(t)
		f.refuse(errors.New("database or disk is full"))
		f.write(t, "CREATE TABLE b (id TEXT NOT NULL PRIMARY KEY)")
		time.Sleep(time.Minute)
		synctest.Wait()
		if f.loaded() < 5 || f.loaded() > 8 || !strings.Contains(f.Refused(), "full") {
			t.Errorf("%d loads in a minute, refused %q: want one each 10 s", f.loaded(), f.Refused())
		}
		if n := strings.Count(f.said(), "cannot load the schema files"); n != 1 {
			t.Errorf("said %d times, want once:\n%s", n, f.said())
		}
		f.refuse(nil)
		time.Sleep(schemaRetryInterval + schemaInterval)
		synctest.Wait()
		if f.Refused() != "" || !strings.Contains(f.said(), "loaded the schema files") {
			t.Errorf("with room on the disk: refused %q\n%s", f.Refused(), f.said())
		}
		loads := f.loaded()
		time.Sleep(time.Minute)
		synctest.Wait()
		if f.loaded() != loads {
			t.Errorf("what is loaded was loaded %d times more", f.loaded()-loads)
		}
	})
}

func TestSchemaAgainstARuleIsTriedWhenItChangesOrSomebodyAsks(t *testing.T) {
	for name, why := range map[string]error{"rule": &schema.Refusal{Rule: schema.RuleNameTaken}, "text": parseError{errors.New("line 2")}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := follow(t)
				f.refuse(why)
				f.write(t, "CREATE TABLE b (id TEXT NOT NULL PRIMARY KEY)")
				time.Sleep(time.Minute)
				synctest.Wait()
				if f.loaded() != 2 {
					t.Errorf("%d loads, want that of the start and one more", f.loaded())
				}
				if loaded, err := f.ReloadNow(t.Context()); loaded || !errors.Is(err, why) || f.loaded() != 3 {
					t.Errorf("asked: loaded %v, %v, after %d loads", loaded, err, f.loaded())
				}
				f.refuse(nil)
				if loaded, err := f.ReloadNow(t.Context()); !loaded || err != nil {
					t.Errorf("asked when nothing is against it any more: %v, %v", loaded, err)
				}
				if loaded, err := f.ReloadNow(t.Context()); loaded || err != nil {
					t.Errorf("asked when all is loaded: %v, %v", loaded, err)
				}
			})
		})
	}
}

// Files that are being copied are missing or incomplete for a while. A table is dropped
// once the files have been unchanged for 5 s. An empty directory drops nothing.
func TestTableIsDroppedOnceItsFileHasBeenAwayForAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := follow(t)
		for i := range 10 { // a slow copy
			f.lack("b")
			f.write(t, strings.Repeat("-- still on its way\n", i+1))
			time.Sleep(dropAfter - schemaInterval)
			synctest.Wait()
			if f.dropped() {
				t.Fatal("a table was dropped while its file was being written")
			}
		}
		f.lack()
		f.write(t, "CREATE TABLE b (id TEXT NOT NULL PRIMARY KEY)")
		time.Sleep(time.Minute)
		synctest.Wait()
		if loads := f.loaded(); f.dropped() || f.Refused() != "" || loads > 12 {
			t.Errorf("after %d loads: dropped %v, refused %q", loads, f.dropped(), f.Refused())
		}
		f.lack("b")
		f.refuse(&schema.Refusal{Rule: schema.RuleNameTaken}) // refused because of a kept table
		f.write(t, "CREATE TABLE c (id TEXT NOT NULL PRIMARY KEY)")
		time.Sleep(2 * schemaInterval)
		f.refuse(nil)
		time.Sleep(dropAfter)
		synctest.Wait()
		if !f.dropped() || f.Refused() != "" || !strings.Contains(f.said(), "tables=[b]") {
			t.Errorf("a table that left the files: dropped %v, refused %q\n%s", f.dropped(), f.Refused(), f.said())
		}
		f.lack("c")
		f.write(t, "")
		if loaded, err := f.ReloadNow(t.Context()); !loaded || err != nil || !f.dropped() {
			t.Errorf("asked for: loaded %v, %v, dropped %v", loaded, err, f.dropped())
		}
	})
}

// Unreadable files are not taken for a schema without tables.
func TestSchemaFilesThatCannotBeReadChangeNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := follow(t)
		if err := os.RemoveAll(f.cfg.Dir); err != nil {
			t.Fatal(err)
		}
		if loaded, err := f.ReloadNow(t.Context()); loaded || err == nil || f.loaded() != 1 || f.Refused() == "" {
			t.Errorf("loaded %v, %v, after %d loads, refused %q", loaded, err, f.loaded(), f.Refused())
		}
		if err := os.Mkdir(f.cfg.Dir, 0o700); err != nil {
			t.Fatal(err)
		}
		f.write(t, "CREATE TABLE a (id TEXT NOT NULL PRIMARY KEY)")
		time.Sleep(2 * schemaInterval)
		synctest.Wait()
		if f.loaded() != 2 || f.Refused() != "" {
			t.Errorf("%d loads, refused %q", f.loaded(), f.Refused())
		}
	})
}

// A request to check the files returns an error at once while the node still waits for
// its region.
func TestRequestForUnreadSchemaFilesFailsAtOnce(t *testing.T) {
	f := newFollower(Config{Dir: t.TempDir()})
	if loaded, err := f.ReloadNow(t.Context()); loaded || !errors.Is(err, errPending) {
		t.Errorf("loaded %v, %v", loaded, err)
	}
}
