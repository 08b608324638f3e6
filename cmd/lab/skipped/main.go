// Command skipped lists the tests that make test did not run, with their reasons. Its arguments are
// files with the output of go test -json, one for each stage. A test that one stage leaves to
// another is not listed.
//
// If NEED_ALL is set, the command fails unless each listed test runs only on request: see package
// internal/lab/need. It always fails if a test failed, in case a TestMain drops its exit code.
package main

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/lab/need"
)

func main() {
	if err := run(os.Args[1:], os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(files []string, out io.Writer) error {
	all := results{}
	for _, file := range files {
		if err := all.read(file); err != nil {
			return err
		}
	}
	reasons := all.skipped()
	fmt.Fprintf(out, "Skipped tests: %d of %d\n", len(reasons), len(all))
	var err error
	for _, name := range slices.Sorted(maps.Keys(reasons)) {
		fmt.Fprintf(out, "  %s: %s\n", name, reasons[name])
		if need.All() && !strings.HasPrefix(reasons[name], need.RequestPrefix) {
			err = errSkipped
		}
	}
	for name, test := range all {
		if test.failed {
			err = errors.Join(err, fmt.Errorf("%s: %w", name, errFailed))
		}
	}
	return err
}

var (
	errSkipped = errors.New("NEED_ALL is set, so only tests that call need.Request may be skipped")
	errFailed  = errors.New("the test failed")
)
