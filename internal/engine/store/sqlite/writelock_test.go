package sqlite_test

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/lab/plainsqlite"
)

// holderPath is the database that another process holds the write lock of, until
// its input ends.
const holderPath = "FIREBREAK_TEST_HOLDER"

func holdWriteLock(path string) {
	p, err := plainsqlite.Open(path, plainsqlite.Config{})
	dieOf(err)
	dieOf(p.Script("BEGIN IMMEDIATE"))
	fmt.Println("held")
	_, _ = io.Copy(io.Discard, os.Stdin)
	dieOf(errors.Join(p.Script("ROLLBACK"), p.Close()))
	os.Exit(0)
}

// publicDir returns a temporary directory. If the test runs as root, other users can read it.
func publicDir(t *testing.T) string {
	t.Helper()
	if os.Geteuid() != 0 {
		return t.TempDir()
	}
	dir, err := os.MkdirTemp("/tmp", "fb") // TMPDIR may be below a private directory
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	if err := os.Chmod(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	return dir
}

// After a restore by another user the file is not this one's.
func TestFileOfAnotherUserIsNamed(t *testing.T) {
	dir := publicDir(t)
	path := filepath.Join(dir, "node.db")
	if err := openAt(t, path, sqlite.Config{}).Close(); err != nil {
		t.Fatal(err)
	}
	program := filepath.Join(dir, "test")
	if out, err := exec.Command("/bin/cp", os.Args[0], program).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	cmd := exec.Command(program)
	cmd.Env = append(os.Environ(), childPath+"="+path, childKind+"=serve")
	for _, name := range []string{path, path + ".lock", path + ".intents"} {
		if err := os.Chmod(name, 0o444); err != nil {
			t.Fatal(err)
		}
	}
	if os.Geteuid() == 0 { // who may write everything
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 65534, Gid: 65534}}
		if err := os.Chmod(program, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	out, err := cmd.CombinedOutput()
	if err == nil || !strings.Contains(string(out), " belongs to user ") || !strings.Contains(string(out), "this process runs as ") {
		t.Errorf("%v: %s", err, out)
	}
}
