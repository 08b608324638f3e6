package exectest

import (
	"errors"
	"os/exec"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"
)

func TestRunKeepsTheCodeAndBothOutputs(t *testing.T) {
	got := Run(t, exec.Command("/bin/sh", "-c", "echo out; echo err >&2; exit 3"))
	if want := (Result{Code: 3, Out: "out\n", Err: "err\n"}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestUntilTriesAgainAfterEachPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		begun, tries := time.Now(), 0
		Poll{Within: time.Minute, Every: time.Second}.Until(t, "the third try", func() error {
			tries++
			if tries < 3 {
				return errors.New("not yet")
			}
			return nil
		})
		if took := time.Since(begun); took != 2*time.Second {
			t.Errorf("it took %v", took)
		}
	})
}

func TestAProcessKeepsItsLogOverStartsAndIsKilledIfItHangs(t *testing.T) {
	p := Process{Log: filepath.Join(t.TempDir(), "log")}
	for _, c := range []struct {
		script string
		limit  time.Duration
		want   int
	}{{"echo one >&2", time.Minute, 0}, {"echo two >&2; exit 75", time.Minute, 75}, {"exec /bin/sleep 60", 0, -1}} {
		if err := p.Start(exec.Command("/bin/sh", "-c", c.script)); err != nil {
			t.Fatal(err)
		}
		if got := p.Wait(c.limit); got != c.want {
			t.Errorf("%s: exit code %d, want %d", c.script, got, c.want)
		}
	}
	p.Kill() // it is down already
	if got := p.Tail(); got != "\n  one\n  two" {
		t.Errorf("the log is %q", got)
	}
}
