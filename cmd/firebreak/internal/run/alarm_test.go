//go:build integration

package run_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/testkit/diskfault"
	"github.com/firebreak-dev/firebreak/internal/testkit/need"
)

func smallDisk(t *testing.T, dir string) diskfault.Small {
	t.Helper()
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	s, err := diskfault.MountSmall(dir, t.TempDir())
	if errors.Is(err, syscall.EPERM) {
		need.Missing(t, "the privilege to mount")
	} else if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Errorf("unmount: %v", err)
		}
	})
	return s
}

// refusesToStart starts a process that must report why it cannot run. Its exit
// code must be one after which a supervisor restarts it.
func refusesToStart(t *testing.T, file, socket, why string) {
	t.Helper()
	n := startNode(t, file, socket)
	select {
	case <-n.ended:
	case <-time.After(time.Minute):
		t.Fatalf("the process goes on:\n%s", n.errs)
	}
	if code := n.cmd.ProcessState.ExitCode(); code != 1 || !strings.Contains(n.errs.String(), why) {
		t.Errorf("exit %d, want 1 and %q:\n%s", code, why, n.errs)
	}
}

// The disk with all files of a node is full, including its checkpoints. The
// node refuses writes, answers reads, and reports the problem. It can be
// restarted, and works again when there is space.
func TestNodeOutlivesAFullDisk(t *testing.T) {
	h := newHost(t)
	file, data, socket := h.region("w1", fmt.Sprintf("[checkpoint]\ndir = %q\n", filepath.Join(h.dir, "w1", "copies")))
	disk := smallDisk(t, data)
	n := startNode(t, file, socket)
	n.eventually("the node takes a machine", func() bool { return n.publish("m1") })
	free, err := disk.Fill()
	if err != nil {
		t.Fatal(err)
	}
	more := 0 // fill the disk until the WAL has used its reserved space and what the checkpoint child frees
	n.eventually("a write is refused", func() bool {
		more++
		out, code := n.call("machine", "publish", fmt.Sprint("more-", more), "--app", "web")
		return code != 0 && strings.Contains(out, "full")
	})
	if out, code := n.call("machine", "list"); code != 0 || !strings.Contains(out, `"m1"`) {
		t.Errorf("a read: exit %d: %s", code, out)
	}
	n.eventually("status says so", func() bool {
		out, _ := n.call("status")
		return strings.Contains(out, "cannot write to its disk: ")
	})
	if err := n.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	<-n.ended // with an error, because it could not close its files properly
	refusesToStart(t, file, socket, "the disk is full")
	if err := free(); err != nil {
		t.Fatal(err)
	}
	again := startNode(t, file, socket)
	again.eventually("the node takes machines again", func() bool { return again.publish("m2") })
	if out, _ := again.call("machine", "list"); !strings.Contains(out, `"m1"`) {
		t.Errorf("the machine of before is gone: %s", out)
	}
	again.stop()

	again.eventually("nobody writes to the disk any more, and it is read-only", func() bool { return disk.ReadOnly(true) == nil })
	refusesToStart(t, file, socket, "read-only file system")
}
