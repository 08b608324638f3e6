package sqlite

import (
	"bufio"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
)

// hold has another process take the write lock of a database. Between them is a
// shell unless the process is to be this one's child.
func hold(t *testing.T, path string, child bool) (release func()) {
	t.Helper()
	cmd := exec.Command(os.Args[0])
	if !child {
		cmd = exec.Command("/bin/sh", "-c", `"$0"; exit $?`, os.Args[0])
	}
	cmd.Env = append(os.Environ(), "FIREBREAK_TEST_HOLDER="+path)
	cmd.Stderr = os.Stderr
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	if line, err := bufio.NewReader(out).ReadString('\n'); line != "held\n" {
		t.Fatalf("%q, %v", line, err)
	}
	return func() {
		_ = in.Close()
		if err := cmd.Wait(); err != nil {
			t.Error(err)
		}
	}
}

// whileHeld writes while another process holds the write lock, until the write
// has waited in vain once.
func whileHeld(t *testing.T, child bool) error {
	var waited atomic.Pointer[func()] // called once the write has waited in vain
	db := openInside(t, Config{Durability: OS, Progress: func() {
		if fn := waited.Load(); fn != nil {
			(*fn)()
		}
	}})
	return db.writer.locked(func() error {
		if err := db.writer.c.Script("PRAGMA busy_timeout = 1"); err != nil {
			return err
		}
		release := sync.OnceFunc(hold(t, db.cfg.Path, child))
		defer release()
		if child {
			waited.Store(&release)
		}
		return db.writer.transaction(func(*work) error { return nil })
	})
}

// A checkpoint of this node may hold the lock for longer than a write waits at
// once.
func TestWriteOutlastsTheLockOfACheckpoint(t *testing.T) {
	if err := whileHeld(t, true); err != nil {
		t.Error(err)
	}
}

func TestProgramThatHoldsTheWriteLockIsNamed(t *testing.T) {
	if err := whileHeld(t, false); err == nil || !strings.Contains(err.Error(), "(sqlite.test) holds the write lock of ") {
		t.Errorf("a write while another program holds the lock: %v", err)
	}
}
