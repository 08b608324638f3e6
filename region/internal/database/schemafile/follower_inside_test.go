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
	log   strings.Builder
}

// Write implements io.Writer for the log.
func (f *follower) Write(p []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.log.Write(p)
}

func (f *follower) load(context.Context, []sqlfile.File) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.loads++
	return f.why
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
	_, text := sqlfile.ParseSQL("CREATE TABLE b (")
	for name, why := range map[string]error{"rule": &schema.Refusal{Rule: schema.RuleNameTaken}, "text": text} {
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
