package main

import (
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// stage runs the sample tests. It returns the file with their events, and whether they passed.
func stage(t *testing.T, flag string) (file string, passed bool) {
	t.Helper()
	events, failure := exec.Command("go", "test", "-json", "-vet=off", "-count=1", flag, "./testdata/sample").Output()
	file = filepath.Join(t.TempDir(), "events")
	if err := os.WriteFile(file, events, 0o600); err != nil {
		t.Fatal(err)
	}
	return file, failure == nil
}

func TestSkippedTestsAreListedWithTheirReasons(t *testing.T) {
	t.Setenv("NEED_ALL", "")
	long, _ := stage(t, "-short=false")
	short, _ := stage(t, "-short")
	const want = `Skipped tests: 4 of 5
  cmd/lab/skipped/testdata/sample TestLongAndMissing: missing: the program no-such-program (run make deps)
  cmd/lab/skipped/testdata/sample TestMissingUnlessShort: missing: 64 cores
  cmd/lab/skipped/testdata/sample TestOnRequest: on request: -measure
  cmd/lab/skipped/testdata/sample TestPlainSkip: psql is not installed
`
	for _, files := range [][]string{{long, short}, {short, long}} {
		var out strings.Builder
		if err := run(files, &out); err != nil {
			t.Error(err)
		}
		if diff := cmp.Diff(want, out.String()); diff != "" {
			t.Errorf("output (-want +got):\n%s", diff)
		}
	}
}

func TestCIAcceptsOnlySkipsOnRequest(t *testing.T) {
	t.Setenv("NEED_ALL", "1")
	for _, c := range []struct {
		test   string
		passes bool
		want   error
	}{
		{"TestOnRequest", true, nil},
		{"TestPlainSkip", true, errSkipped},
		{"TestLongAndMissing", false, errFailed},
	} {
		file, passed := stage(t, "-run="+c.test)
		if err := run([]string{file}, io.Discard); passed != c.passes || !errors.Is(err, c.want) {
			t.Errorf("%s: passed %v and %v, want %v and %v", c.test, passed, err, c.passes, c.want)
		}
	}
}
