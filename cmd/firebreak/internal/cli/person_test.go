package cli_test

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/cli"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
)

// person is a user who has set FIREBREAK_ROUTER and a certificate, and pastes
// printed commands.
type person struct {
	t   *testing.T
	run string // directory with the sockets of the nodes on the user's host; empty if the host has no nodes
}

func (s *served) person() person {
	me := s.Files(identity.ID{Fleet: "acme", Role: identity.Operator, Name: "person"})
	for name, value := range map[string]string{"ROUTER": s.flags[1], "CERT": me.Cert, "KEY": me.Key, "CA": me.CA} {
		s.t.Setenv("FIREBREAK_"+name, value)
	}
	return person{s.t, s.t.TempDir()}
}

// on returns the same user on the host of a worker.
func (p person) on(w *worker) person {
	p.run = p.t.TempDir()
	if err := os.Symlink(w.socket, filepath.Join(p.run, "region.sock")); err != nil {
		p.t.Fatal(err)
	}
	return p
}

func (p person) runs(args ...string) outcome {
	p.t.Helper()
	var out, errs bytes.Buffer
	ctx, cancel := context.WithTimeout(p.t.Context(), time.Minute)
	defer cancel()
	code := cli.Main(ctx, cli.Config{Args: args, In: strings.NewReader(""), Out: &out, Err: &errs, Version: "test", Run: p.run,
		Pause: func(context.Context, time.Duration) error { return nil }})
	return outcome{code, out.String(), errs.String()}
}

// acts runs a command once, and fails the test unless want accepts its outcome.
func (p person) acts(want func(outcome) bool, args ...string) outcome {
	p.t.Helper()
	got := p.runs(append(slices.Clone(args), longTimeout)...)
	if !want(got) {
		p.t.Fatalf("%q: %v", args, got)
	}
	return got
}

// awaitGlobal waits until the router leads to a global node that serves.
func (p person) awaitGlobal() {
	p.t.Helper()
	p.sees(ok, "region", "list")
}

// sees repeats a command that only reads, until want accepts its outcome.
func (p person) sees(want func(outcome) bool, args ...string) outcome {
	p.t.Helper()
	return repeat(p.t, func() outcome { return p.runs(args...) }, want, args)
}
