package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/lab/need"
)

// results has the result of each test, by its package and name.
type results map[string]result

// result is what all stages together did with one test.
type result struct {
	ran     bool   // it passed or failed in a stage
	failed  bool   // it failed in a stage
	reason  string // why a stage skipped it; empty if none did
	lastLog string // the first line of its latest log message
}

// event is a line of go test -json.
type event struct{ Action, Package, Test, Output string }

// logLine matches the first line of a test's log message.
var logLine = regexp.MustCompile(`^ +\S+\.go:\d+: (.*)`)

// read adds the events of one stage.
func (r results) read(file string) error {
	f, err := os.Open(file)
	if err != nil {
		return err
	}
	defer f.Close()
	for events := json.NewDecoder(f); events.More(); {
		var e event
		if err := events.Decode(&e); err != nil {
			return fmt.Errorf("read %s: %w", file, err)
		}
		if e.Test != "" {
			name := strings.TrimPrefix(e.Package, "github.com/firebreak-dev/firebreak/") + " " + e.Test
			r[name] = r[name].after(e)
		}
	}
	return nil
}

func (r result) after(e event) result {
	switch e.Action {
	case "output":
		if m := logLine.FindStringSubmatch(e.Output); m != nil {
			r.lastLog = m[1]
		}
	case "pass":
		r.ran = true
	case "fail":
		r.ran = true
		r.failed = true
	case "skip":
		if !fromNeed(r.reason) {
			r.reason = cmp.Or(r.lastLog, "no reason given")
		}
	}
	return r
}

// fromNeed reports whether package need gave a reason. Such a reason outranks that of -short, and
// counts even if the test's short form ran.
func fromNeed(reason string) bool {
	return strings.HasPrefix(reason, need.MissingPrefix) || strings.HasPrefix(reason, need.RequestPrefix)
}

// skipped returns the reason of each test that did not run.
func (r results) skipped() map[string]string {
	reasons := map[string]string{}
	for name, test := range r {
		if fromNeed(test.reason) || test.reason != "" && !test.ran {
			reasons[name] = test.reason
		}
	}
	return reasons
}
