//go:build integration

package run_test

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"
)

// An upgrade replaces the file of a running program.
func TestANodeCopiesWithItsOwnProgram(t *testing.T) {
	h := newHost(t)
	program, err := os.ReadFile(os.Args[0])
	if err != nil {
		t.Fatal(err)
	}
	old, next := filepath.Join(h.dir, "firebreak"), filepath.Join(h.dir, "next")
	if err := os.WriteFile(old, program, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(next, []byte("#!/bin/sh\nexit 3\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	file, _, socket := h.region("w1", "[checkpoint]\ndir = \""+filepath.Join(h.dir, "copies")+"\"\n")
	n := startProgram(t, old, file, socket)
	n.eventually("there is a copy", func() bool { return n.complete().Unix() > 0 })
	if err := os.Rename(next, old); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Kill(n.child(), syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	killed := time.Now()
	n.eventually("there are copies again", func() bool { return n.complete().After(killed) })
	n.stop()
}
