package run_test

import (
	"context"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/cli"
	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/run"
)

// unread starts this program with an output pipe that has no reader.
func unread(t *testing.T, in io.Reader, args ...string) *exec.Cmd {
	t.Helper()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(os.Args[0], args...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = in, w, w
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	return cmd
}

func TestAProcessOutlivesTheReaderOfItsLog(t *testing.T) {
	h, s := newHost(t), newSupervisor(t)
	cmd := unread(t, nil, "run", "--role", "router", "-c", h.router(routerID, filepath.Join(h.dir, "data"), "127.0.0.1:0"))
	s.expect("READY=1")
	if err := cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Wait(); err != nil {
		t.Errorf("a node whose log nobody reads: %v", err)
	}
	child := unread(t, strings.NewReader("no order\n"), "checkpoint", "child")
	if _ = child.Wait(); child.ProcessState.ExitCode() != 1 {
		t.Errorf("a checkpoint child that nobody hears: %v, want its own exit code", child.ProcessState)
	}
}

// stuck is a log whose reader does not read until the channel is closed.
type stuck struct{ until <-chan struct{} }

func (s stuck) Write(p []byte) (int, error) { <-s.until; return len(p), nil }

func TestAStuckReaderOfTheLogHoldsNothingUp(t *testing.T) {
	h, s := newHost(t), newSupervisor(t)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	ended := make(chan int, 1)
	go func() {
		ended <- cli.Main(ctx, cli.Config{
			Args: []string{"run", "--role", "router", "-c", h.router(routerID, filepath.Join(h.dir, "data"), "127.0.0.1:0")},
			In:   strings.NewReader(""), Out: io.Discard, Err: stuck{t.Context().Done()}, Extra: []*cobra.Command{run.Command("test")},
		})
	}()
	s.expect("READY=1")
	stop()
	select {
	case code := <-ended:
		if code != 0 {
			t.Errorf("exit %d after a stop", code)
		}
	case <-time.After(time.Minute):
		t.Error("the node does not end")
	}
}
