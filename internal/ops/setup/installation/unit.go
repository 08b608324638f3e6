package installation

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

// Unit returns the name of a role's systemd unit.
func Unit(role config.Role) string { return "firebreak-" + string(role) }

// Systemctl runs systemctl with the unit of a role as the last argument.
func Systemctl(ctx context.Context, role config.Role, args ...string) error {
	args = append(args, Unit(role))
	if out, err := systemctl(ctx, args...); err != nil {
		return fmt.Errorf("systemctl %s: %w: %s\n'journalctl -u %s' has the log",
			strings.Join(args, " "), err, out, Unit(role))
	}
	return nil
}

// systemctl runs systemctl, and returns what it has printed.
func systemctl(ctx context.Context, args ...string) (string, error) {
	c := exec.CommandContext(ctx, "systemctl", args...)
	c.WaitDelay = time.Second
	out, err := c.CombinedOutput()
	if errors.Is(err, exec.ErrWaitDelay) {
		err = nil
	}
	return strings.TrimSpace(string(out)), err
}

// Runs reports whether the process of a role runs or waits for its files, or its unit is about to start it.
func (l Layout) Runs(ctx context.Context, role config.Role, f config.File) bool {
	if inUse := InUse(f.Shared().Data); inUse || !l.Units {
		return inUse
	}
	return UnitRuns(ctx, role)
}

// UnitRuns reports whether the unit of a role is active, or about to start its process.
func UnitRuns(ctx context.Context, role config.Role) bool {
	out, err := exec.CommandContext(ctx, "systemctl", "is-active", Unit(role)).Output()
	return err == nil || strings.TrimSpace(string(out)) == "activating" // for which it exits with 3
}

// Start enables and starts the unit of a role. It does not wait for the process, which may itself wait
// for a file. Without units, it creates the directories that the unit would.
func (l Layout) Start(ctx context.Context, role config.Role) error {
	if l.Units {
		return Systemctl(ctx, role, "enable", "--now", "--no-block")
	}
	return errors.Join(l.Owner.makeDir(l.State), l.Owner.makeDir(l.Run))
}

// RunCommand returns the shell command that runs a role without a unit.
func (l Layout) RunCommand(role config.Role) string {
	command := fleet.Command(l.runArgs(role)...)
	if l.Owner != nil {
		return "runuser -u " + l.Owner.Name + " -- " + command
	}
	return command
}

func (l Layout) runArgs(role config.Role) []string {
	return []string{"run", "--role", string(role), "-c", l.ConfigFile(role)}
}

// LogOf says where the log of a role is.
func (l Layout) LogOf(role config.Role) string {
	if l.Units {
		return "'journalctl -u " + Unit(role) + "'"
	}
	return "its log"
}

// Disable stops and disables the unit of a role. A process without a unit gets SIGTERM. Disable
// returns when the process has ended.
func (l Layout) Disable(ctx context.Context, role config.Role, f config.File) error {
	if l.Units {
		if err := Systemctl(ctx, role, "disable", "--now"); err != nil {
			return err
		}
	}
	data := f.Shared().Data
	if !InUse(data) {
		return nil
	}
	pid := holderOf(filepath.Join(data, LockFile))
	if pid <= 1 { // the end of a container's first process would end this one too
		return fmt.Errorf("the process that uses %s cannot be stopped from here: stop it or its container, "+
			"and run this command again with the same directory", data)
	}
	if err := syscall.Kill(pid, syscall.SIGTERM); err != nil {
		return fmt.Errorf("stop process %d: %w", pid, err)
	}
	for InUse(data) {
		if backoff.Wait(ctx, 50*time.Millisecond) != nil {
			return fmt.Errorf("a process still uses %s: stop it and its supervisor, and run this command again", data)
		}
	}
	return nil
}

// holderOf returns the process that a lock file names, if that has the file open; else 0. The number
// may be of another container.
func holderOf(lock string) int {
	text, _ := os.ReadFile(lock)
	pid, _ := strconv.Atoi(strings.TrimSpace(string(text)))
	want, _ := os.Stat(lock)
	open, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid))
	for _, path := range open {
		if got, err := os.Stat(path); err == nil && os.SameFile(got, want) {
			return pid
		}
	}
	return 0
}
