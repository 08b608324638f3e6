package checkpoint_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint"
)

// The result of a drill is reported, also after a restart. A drill that could
// not read the storage has no result.
func TestDrillsTellWhatTheyFound(t *testing.T) {
	w := newWorld(t, checkpoint.Config{
		Command: []string{"cat"}, DrillEvery: 20 * time.Millisecond,
		// The supervisor runs: sh -c SCRIPT say.sh --dir ADDRESS --scratch DIRECTORY
		Drill: []string{"sh", "-c", `test -e "$2/../say.sh" || exit 5; test -d "$4" && . "$2/../say.sh"`, "say.sh"},
	})
	say := func(script string) {
		t.Helper()
		path := filepath.Join(w.dir, "say.sh")
		if err := os.WriteFile(path+"x", []byte(script), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Rename(path+"x", path); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Mkdir(filepath.Join(w.dir, "copies"), 0o700); err != nil {
		t.Fatal(err)
	}
	say(`touch "$2/../asked"; exit 5`)
	eventually(t, "a drill that gets no answer", func() bool {
		_, err := os.Stat(filepath.Join(w.dir, "asked"))
		return err == nil
	})
	if s := w.sup.Status(); !s.Restored.IsZero() || s.Unread+s.Unsound != "" {
		t.Errorf("without an answer: %+v", s)
	}
	say(`exit 0`)
	eventually(t, "a sound copy", func() bool { return !w.sup.Status().Restored.IsZero() })
	sound := w.metric("firebreak_checkpoint_restored_timestamp_seconds")
	say(`echo file 7 is cut off >&2; exit 1`)
	eventually(t, "an alarm", func() bool {
		return strings.Contains(w.sup.Status().Unsound, ": exit status 1: file 7 is cut off")
	})
	if at := w.sup.Status().Restored; at.IsZero() || w.metric("firebreak_checkpoint_restored_timestamp_seconds") < sound {
		t.Errorf("the last sound copy is forgotten: %v", at)
	}
	say(`exit 0`)
	eventually(t, "the end of the alarm", func() bool { return w.sup.Status().Unsound == "" })
	w.stop()
	if left, err := filepath.Glob(filepath.Join(w.dir, ".node.db-checkpoint-drill")); err != nil || len(left) > 0 {
		t.Errorf("left are %q, %v", left, err)
	}
}

// With credentials that permit writing but not reading, copies are made that
// cannot be used.
func TestCopiesThatNobodyCanReadAreTold(t *testing.T) {
	w := newWorld(t, checkpoint.Config{
		Command: []string{"cat"}, DrillEvery: 10 * time.Millisecond, Unread: time.Nanosecond,
		Drill: []string{"sh", "-c", "echo AccessDenied >&2; exit 5"},
	})
	eventually(t, "an alarm", func() bool {
		return strings.Contains(w.sup.Status().Unread, "AccessDenied")
	})
}
