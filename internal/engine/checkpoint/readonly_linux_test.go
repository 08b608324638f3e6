//go:build integration

package checkpoint_test

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint"
	"github.com/firebreak-dev/firebreak/internal/testkit/need"
)

// With the packaged systemd unit, every directory outside of the node's data
// directory is read-only.
func TestAReadOnlyDirectoryIsNamedWithTheRemedy(t *testing.T) {
	dir := t.TempDir()
	if err := syscall.Mount("tmpfs", dir, "tmpfs", syscall.MS_RDONLY, ""); err != nil {
		need.Missing(t, "the privilege to mount: %v", err)
	}
	t.Cleanup(func() {
		if err := syscall.Unmount(dir, 0); err != nil {
			t.Error(err)
		}
	})
	path := filepath.Join(t.TempDir(), "node.db")
	db, err := openStore(t.Context(), path)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	sup, err := checkpoint.New(checkpoint.Config{
		To: parse(t, dir), Database: path, State: t.TempDir(), Store: db, Command: []string{os.Args[0]}, Env: []string{childEnv + "=copy"},
		Silence: time.Minute,
	})
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- sup.Run(ctx) }()
	eventually(t, "the failure is told", func() bool { return sup.Failure() != "" })
	if text := sup.Failure(); !strings.Contains(text, "ReadWritePaths="+dir) {
		t.Errorf("failure: %s", text)
	}
	stop()
	if err := <-ended; err != nil {
		t.Error(err)
	}
}
