//go:build integration

package run_test

import (
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/testkit/diskfault"
	"github.com/firebreak-dev/firebreak/internal/testkit/need"
)

// After a failed fsync, `firebreak run` ends with its own exit code. After the
// supervisor has restarted it, all acknowledged writes are there.
func TestFailedFsyncEndsRunWithItsOwnCode(t *testing.T) {
	need.Program(t, "gcc")
	disk, err := diskfault.New(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	file, _, socket := newHost(t).region("w1", "")
	n := startNode(t, file, socket, disk.Env()...)
	n.eventually("the node takes a machine", func() bool { return n.publish("m1") })
	if err := disk.Set(diskfault.Rule{Call: "sync", Suffix: ".db-wal"}.Fail(syscall.EIO)); err != nil {
		t.Fatal(err)
	}
	if n.publish("m2") {
		t.Error("a write that the disk did not confirm was acknowledged")
	}
	select {
	case <-n.ended:
	case <-time.After(time.Minute):
		t.Fatalf("the process goes on:\n%s", n.errs)
	}
	if code := n.cmd.ProcessState.ExitCode(); code != 74 || !strings.Contains(n.errs.String(), "fsync") {
		t.Errorf("exit %d:\n%s", code, n.errs)
	}
	if err := disk.Set(); err != nil {
		t.Fatal(err)
	}
	n = startNode(t, file, socket, disk.Env()...)
	n.eventually("the node takes machines again", func() bool { return n.publish("m3") })
	out, _ := n.call("machine", "list")
	if !strings.Contains(out, `"m1"`) || !strings.Contains(out, `"m3"`) {
		t.Errorf("after the restart: %s", out)
	}
	n.stop()
}
