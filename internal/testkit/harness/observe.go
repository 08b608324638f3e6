package harness

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/testkit/exectest"
)

// Patience is how long a test waits for anything. It is no claim about speed: it only ends a test
// that would wait forever.
const Patience = 3 * time.Minute

// Await calls holds until it returns nil. Holds must change nothing.
func Await(t testing.TB, what string, holds func() error) {
	t.Helper()
	exectest.Poll{Within: Patience, Every: 50 * time.Millisecond}.Until(t, what, holds)
}

// AwaitCommands is Await for a condition that starts programs. It pauses longer, to leave the
// processors to the fleet.
func AwaitCommands(t testing.TB, what string, holds func() error) {
	t.Helper()
	exectest.Poll{Within: Patience, Every: 400 * time.Millisecond}.Until(t, what, holds)
}

// AwaitText waits until the result of read matches a pattern.
func AwaitText(t testing.TB, pattern string, read func() string) {
	t.Helper()
	want := regexp.MustCompile(pattern)
	Await(t, "a text matches "+pattern, func() error {
		if text := read(); !want.MatchString(text) {
			return fmt.Errorf("it is %.1000q", text)
		}
		return nil
	})
}

// observations are the commands that only read.
var observations = []string{
	"status", "where", "explain", "query", "events", "top", "__complete",
	"access list", "app list", "authority status", "canary list", "checkpoint list", "host list",
	"machine get", "machine list", "region list", "route list", "schema status", "token list", "withheld list",
}

// IsObservation reports whether the arguments are those of a command that only reads.
func IsObservation(args ...string) bool {
	line := strings.Join(args, " ") + " "
	return slices.ContainsFunc(observations, func(o string) bool { return strings.HasPrefix(line, o+" ") })
}

// Observe repeats a command that only reads, until it succeeds and its output matches a pattern.
// It returns that output.
func (h *Host) Observe(t testing.TB, pattern string, args ...string) (out string) {
	t.Helper()
	line := strings.Join(args, " ")
	if !IsObservation(args...) {
		t.Fatalf("firebreak %s may change the fleet, so it must not be repeated: use Run", line)
	}
	want := regexp.MustCompile(pattern)
	AwaitCommands(t, fmt.Sprintf("%.60s prints %q", line, pattern), func() error {
		r := h.Try(t, args...)
		out = r.Out
		if r.Code != 0 || !want.MatchString(out) {
			return errors.New(r.String())
		}
		return nil
	})
	return out
}
