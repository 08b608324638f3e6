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

// After a restore by another user the file is not this one's.
func TestFileOfAnotherUserIsNamed(t *testing.T) {
	path := filepath.Join(t.TempDir(), "node.db")
	if err := openAt(t, path, sqlite.Config{}).Close(); err != nil {
		t.Fatal(err)
	}
	program := filepath.Join(t.TempDir(), "test") // where other users may run it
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
		for dir := filepath.Dir(program); dir != os.TempDir() && dir != "/"; dir = filepath.Dir(dir) {
			if err := errors.Join(os.Chmod(dir, 0o755), os.Chmod(filepath.Dir(path), 0o755)); err != nil {
				t.Fatal(err)
			}
		}
	}
	out, err := cmd.CombinedOutput()
	if err == nil || !strings.Contains(string(out), " belongs to user ") || !strings.Contains(string(out), "this process runs as ") {
		t.Errorf("%v: %s", err, out)
	}
}
