package session

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/run"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
)

// asNode makes this binary a node's: a fleet of processes starts it again
// with the arguments of `firebreak run`.
const asNode = "FIREBREAK_TEST_AS_NODE"

func TestMain(m *testing.M) {
	if os.Getenv(asNode) == "" {
		// Fleets wait far more than they compute. A -parallel that is given counts.
		if err := flag.Set("test.parallel", "4"); err != nil {
			panic(err)
		}
		os.Exit(m.Run())
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	root := &cobra.Command{Use: "firebreak"}
	root.AddCommand(run.Command("test"))
	root.SetArgs(os.Args[1:])
	os.Exit(exit.Code(root.ExecuteContext(ctx)))
}

// nodeBinary is this test's binary as the nodes of a fleet of processes.
func nodeBinary(t *testing.T) string {
	t.Helper()
	binary := filepath.Join(t.TempDir(), "firebreak")
	script := fmt.Sprintf("#!/bin/sh\n%s=1 exec %s \"$@\"\n", asNode, os.Args[0])
	if err := os.WriteFile(binary, []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	return binary
}

func writeFile(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}
