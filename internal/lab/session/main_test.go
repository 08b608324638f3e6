package session

import (
	"context"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/run"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/lab/testmain"
)

// asNode makes this binary a node's: a fleet of processes starts it again
// with the arguments of `firebreak run`.
const asNode = "FIREBREAK_TEST_AS_NODE"

func TestMain(m *testing.M) {
	if os.Getenv(asNode) == "" {
		testmain.Overlap(4)
		os.Exit(m.Run())
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	root := &cobra.Command{Use: "firebreak"}
	root.AddCommand(run.Command("test"))
	root.SetArgs(os.Args[1:])
	os.Exit(exit.Code(root.ExecuteContext(ctx)))
}

func writeFile(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}
