// Package diskfault makes the disk fail for one process. It compiles a small library, which the
// process loads before libc (LD_PRELOAD) and which intercepts the system calls of SQLite that
// write. Rules say which calls on which files fail, are slow, or hang. They are read from a file,
// so a test can change them while the process runs. Files that Go itself writes are not affected,
// because Go does not use libc for that.
package diskfault

import (
	"cmp"
	_ "embed"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

//go:embed testdata/shim.c
var source []byte

// Disk is a disk that can fail. Start the process with the environment that Env returns.
type Disk struct {
	library, rules string
}

// New compiles the library in dir, which must be empty. It fails if there is no C compiler.
func New(dir string) (*Disk, error) {
	c, so := filepath.Join(dir, "shim.c"), filepath.Join(dir, "shim.so")
	if err := os.WriteFile(c, source, 0o600); err != nil {
		return nil, err
	}
	if out, err := exec.Command("gcc", "-shared", "-fPIC", "-O1", "-Wall", "-Werror", "-o", so, c, "-ldl").CombinedOutput(); err != nil {
		return nil, fmt.Errorf("compile the faulty disk: %w: %s", err, out)
	}
	d := &Disk{so, filepath.Join(dir, "rules")}
	return d, d.Set()
}

// Env returns the environment variables for the process.
func (d *Disk) Env() []string {
	return []string{"LD_PRELOAD=" + d.library, "FIREBREAK_DISKFAULT=" + d.rules}
}

// Rule says what happens to one kind of system call.
type Rule struct {
	Call   string // write, sync or truncate
	Suffix string // of the file's path; empty for every file
	what   string
}

// Fail makes the call fail.
func (r Rule) Fail(e syscall.Errno) Rule { r.what = fmt.Sprintf("fail %d", int(e)); return r }

// Slow delays the call.
func (r Rule) Slow(d time.Duration) Rule { r.what = fmt.Sprintf("slow %d", d.Milliseconds()); return r }

// Hang blocks the call until the rule is removed.
func (r Rule) Hang() Rule { r.what = "hang 0"; return r }

// Set replaces all rules. Without rules, the disk works normally.
func (d *Disk) Set(rules ...Rule) error {
	var b strings.Builder
	for _, r := range rules {
		fmt.Fprintf(&b, "%s %s %s\n", r.Call, cmp.Or(r.Suffix, "*"), r.what)
	}
	tmp := d.rules + ".new"
	if err := os.WriteFile(tmp, []byte(b.String()), 0o600); err != nil {
		return err
	}
	return os.Rename(tmp, d.rules)
}
