package check

import (
	"context"
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// letters are the results in a script. An s is a shortage of this host.
var letters = map[byte]Result{
	'p': {Status: Passing, Summary: "p"}, 'w': {Status: Warning, Summary: "w"},
	'f': {Status: Failing, Summary: "f"}, 'g': {Status: Failing, Summary: "g"}, 's': {Status: Failing, Summary: "s"},
}

// play follows a machine that gives the results of a script. It returns the script with a dot for
// each result that was not reported, and the time of each check. Call it in a bubble.
func play(t *testing.T, c Check, was Result, script string) (string, []time.Duration) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var times []time.Duration
	start, reports := time.Now(), []byte(strings.Repeat(".", len(script)))
	follow(ctx, c.withDefaults(), func(context.Context) (Result, bool) {
		if len(times) == len(script) {
			cancel()
			return letters['g'], false
		}
		letter := script[len(times)]
		times = append(times, time.Since(start))
		r := letters[letter]
		r.Output = fmt.Sprint(len(times))
		return r, letter == 's'
	}, was, func(r Result) { reports[len(times)-1] = r.Summary[0] })
	return string(reports), times
}

func TestOnlyLastingChangesAreReported(t *testing.T) {
	for _, c := range []struct {
		name         string
		check        Check
		was          byte
		script, want string
	}{
		{"at rest", Check{}, 'p', "pppp", "...."},
		{"single failures", Check{}, 'p', "fpfpfp", "......"},
		{"fails and recovers", Check{}, 'p', "fffpp", ".f.p."},
		{"counts", Check{Passes: 2, Failures: 3}, 'p', "ffpfffpfpp", ".....f...p"},
		{"two causes in turns", Check{Failures: 1}, 'p', "fgfgfg", "f....."},
		{"two causes add up", Check{}, 'p', "fgfgfg", ".g...."},
		{"warning and failure in turns", Check{Failures: 1}, 'p', "fwfwfw", "f....."},
		{"a warning becomes a failure", Check{}, 'p', "wwfg", ".w.g"},
		{"the cause changes", Check{}, 'f', "gggg", "..g."},
		{"a shortage", Check{}, 'p', "ssssp", "....."},
		{"a failure as the end comes", Check{Failures: 1}, 'p', "p", "."},
		{"a normal start", Check{}, 0, "ffffffpp", "......p."},
		{"a start that fails", Check{}, 0, "ffffffffffffffp", "............f.p"},
		{"a start in a shortage", Check{}, 0, "sssssssssssssp", "............sp"},
	} {
		synctest.Test(t, func(t *testing.T) {
			if got, _ := play(t, c.check, letters[c.was], c.script); got != c.want {
				t.Errorf("%s: results %s give the reports %s, want %s", c.name, c.script, got, c.want)
			}
		})
	}
}

func TestNewMachineIsAskedQuicklyUntilItPasses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, times := play(t, Check{}, Result{}, "ffppp")
		if got, want := fmt.Sprint(times), "[0s 100ms 225ms 5.25s 10.25s]"; got != want {
			t.Errorf("asked at %s, want %s", got, want)
		}
		_, times = play(t, Check{}, Result{}, strings.Repeat("f", 25))
		if last := times[24] - times[23]; last != 5*time.Second {
			t.Errorf("a machine that keeps failing is asked every %v", last)
		}
	})
}

func TestKnownMachinesAreSpreadOverTheSlotsOfTheInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		starts := map[time.Duration]bool{}
		for range 200 {
			_, times := play(t, Check{}, letters['p'], "p")
			starts[times[0]] = true
		}
		if len(starts) < slots/2 || len(starts) > slots+1 {
			t.Errorf("first checks at %v", starts)
		}
	})
}

func TestFaultsOfThisHostAreNotTheMachines(t *testing.T) {
	for _, c := range []struct {
		err   error
		after time.Duration
		ours  bool
	}{
		{os.NewSyscallError("socket", syscall.EMFILE), 0, true},
		{os.NewSyscallError("connect", syscall.ECONNREFUSED), 0, false},
		{os.ErrDeadlineExceeded, time.Second, false},
		{os.ErrDeadlineExceeded, time.Minute, true}, // the process was paused
	} {
		synctest.Test(t, func(t *testing.T) {
			r, ours := timed(time.Second, func(context.Context, time.Time) (Result, error) {
				time.Sleep(c.after)
				return Result{}, c.err
			})(t.Context())
			if ours != c.ours || r.Status != Failing {
				t.Errorf("%v after %v: %+v, ours is %v", c.err, c.after, r, ours)
			}
		})
	}
}
