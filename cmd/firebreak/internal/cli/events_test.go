package cli_test

import (
	"bufio"
	"context"
	"io"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/cli"
)

// begin starts a command and returns its output line by line. The returned
// function interrupts the command and returns its exit code.
func begin(t *testing.T, args ...string) (lines <-chan string, end func() int) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	r, w := io.Pipe()
	out, code := make(chan string, 1000), make(chan int, 1)
	go func() {
		defer w.Close()
		code <- cli.Main(ctx, cli.Config{Args: args, In: strings.NewReader(""), Out: w, Err: t.Output(), Version: "test"})
	}()
	go func() {
		defer close(out)
		for in := bufio.NewScanner(r); in.Scan(); {
			out <- in.Text()
		}
	}()
	end = sync.OnceValue(func() int { cancel(); return <-code })
	t.Cleanup(func() { end() })
	return out, end
}

// reads waits for a line that contains want.
func reads(t *testing.T, lines <-chan string, want string) {
	t.Helper()
	var seen []string
	for end := time.After(60 * time.Second); ; {
		select {
		case line, ok := <-lines:
			if seen = append(seen, line); strings.Contains(line, want) {
				return
			}
			if !ok {
				t.Fatalf("it ended without %q:\n%s", want, strings.Join(seen, "\n"))
			}
		case <-end:
			t.Fatalf("no line %q among\n%s", want, strings.Join(seen, "\n"))
		}
	}
}

func TestEventsTellWhatChangedAndWhatChanges(t *testing.T) {
	t.Parallel()
	s := newServed(t, "ams", "iad")
	second, stop := s.Router("r2", s.global)
	comesTo(t, func(o outcome) bool { return strings.Contains(o.out, "iad") }, words("status --router "+second, s.flags[2:]...)...)
	s.workers["iad"].says("publish m1 --app web --address 10.0.0.1", 0)
	comesTo(t, func(o outcome) bool { return ok(o) && strings.Contains(o.out, "  app web came to iad\n") }, words("events", s.flags...)...)
	if got := run(t, "", words("events", s.flags...)...); !regexp.MustCompile(`(?m)^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ   app web came to iad$`).MatchString(got.out) {
		t.Errorf("no time as --at of other commands takes it: %v", got)
	}
	s.workers["ams"].says("publish m2 --app api --address 10.0.0.2", 0)
	comesTo(t, func(o outcome) bool { return strings.Contains(o.out, `"api"`) }, words("events --json", s.flags...)...)
	for line, want := range map[string]int{
		"events --app web": 1, "events --region ams": 1, "events --since 1h": 2, "events --since 1ns": 0, "events --app api --region iad": 0, "events --json": 2,
	} {
		if got := run(t, "", words(line, s.flags...)...); !ok(got) || strings.Count(got.out, "came to") != want {
			t.Errorf("%s: %v, want %d apps that came", line, got, want)
		}
	}

	lines, end := begin(t, words("events --follow --router "+second, s.flags...)...)
	reads(t, lines, "app web came to iad")
	reads(t, lines, "app api came to ams")
	stop()
	s.workers["ams"].says("publish m3 --app late --address 10.0.0.3", 0)
	reads(t, lines, "app late came to ams")
	s.workers["iad"].says("withdraw m1", 0)
	reads(t, lines, "app web left iad")
	if code := end(); code != 0 {
		t.Errorf("exit %d after an interrupt", code)
	}
}
