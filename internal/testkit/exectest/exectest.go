// Package exectest runs programs for a test: commands that end by themselves, and processes that
// the test signals and kills. It also waits for their effects.
package exectest

import (
	"context"
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
)

// Result is what a command did.
type Result struct {
	Code     int // -1 if a signal ended it
	Out, Err string
}

func (r Result) String() string { return fmt.Sprintf("exit %d: %s%s", r.Code, r.Out, r.Err) }

// Run runs a command to its end. It fails the test only if the command does not start.
func Run(t testing.TB, cmd *exec.Cmd) Result {
	t.Helper()
	var out, errs strings.Builder
	cmd.Stdout, cmd.Stderr = &out, &errs
	if err := cmd.Run(); cmd.ProcessState == nil {
		t.Fatalf("%v: %v", cmd, err)
	}
	return Result{cmd.ProcessState.ExitCode(), out.String(), errs.String()}
}

// Poll says how a test waits for a condition.
type Poll struct {
	Within time.Duration // then the test fails
	Every  time.Duration // pause between two tries; a start of firebreak costs about 40 ms of processor time
}

// Until calls holds until it returns nil, and logs how long that took. After the limit it fails the
// test with the last error.
func (p Poll) Until(t testing.TB, what string, holds func() error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), p.Within)
	defer cancel()
	begun := time.Now()
	for err := holds(); err != nil; err = holds() {
		if backoff.Wait(ctx, p.Every) != nil {
			t.Fatalf("%s: not within %v: %v", what, p.Within, err)
		}
	}
	t.Logf("%5.1f s  %s", time.Since(begun).Seconds(), what)
}
