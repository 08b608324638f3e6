package hosttest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"
)

// cacheVariable names the cache. It is set only inside the namespaces.
const cacheVariable = "FIREBREAK_HOSTTEST_CACHE"

// labName names this run's lock, its scratch directory, and the parent of its hosts' control groups.
func labName() string {
	return "firebreak-lab-" + url.QueryEscape(cmp.Or(os.Getenv("LAB"), "hosts"))
}

// prepare sets up the namespaces, and runs its arguments. It mounts the control groups of version 2
// from $0 at their usual place. The shell stays as process 1, and reaps orphans.
const prepare = `
mount -t tmpfs tmpfs /run
mount --bind "$0" ` + cgroupMount + `
ip link set lo up
ip link add br0 address 02:77:00:00:00:01 up type bridge
ip address add ` + gateway + `/24 dev br0
"$@"
exit`

// Main runs the tests in namespaces of their own, and returns the exit code for TestMain. A missing
// program or privilege is a failure.
func Main(m *testing.M) int {
	if os.Getenv(cacheVariable) != "" {
		return m.Run()
	}
	if err := supervise(); err != nil {
		fmt.Fprintln(os.Stderr, "tests on real hosts:", err)
		return 1
	}
	return 0
}

// supervise runs this program again in the namespaces, and cleans up before and after it.
func supervise() error {
	if os.Geteuid() != 0 {
		return errors.New("only root can boot hosts")
	}
	lock, err := lockLab()
	if err != nil {
		return err
	}
	defer lock.Close()
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	dir, err := os.UserCacheDir()
	if err != nil {
		return err
	}
	c := cache(filepath.Join(dir, "firebreak-lab", "hosts"))
	clean := func() error {
		return errors.Join(removeCgroup(filepath.Join(cgroupRoot(), labName())), os.RemoveAll(c.scratch()))
	}
	if err := clean(); err != nil {
		return fmt.Errorf("clean up after an earlier run: %w", err)
	}
	err = runInside(ctx, c)
	return errors.Join(err, clean())
}

func runInside(ctx context.Context, c cache) error {
	runtime.LockOSThread() // see isolated
	syscall.Umask(0o022)   // users other than root read the hosts' files
	if err := os.MkdirAll(c.scratch(), 0o700); err != nil {
		return err
	}
	if err := c.buildImage(ctx); err != nil {
		return err
	}
	cmd := isolated(ctx, append([]string{"--net", "sh", "-ec", prepare, cgroupRoot()}, os.Args...)...)
	cmd.Env = append(os.Environ(), cacheVariable+"="+string(c), "TMPDIR="+c.scratch())
	cmd.Stdout = os.Stdout
	cmd.Stderr = os.Stderr
	return cmd.Run()
}

// lockLab waits until no other run uses this lab. Closing the file unlocks it.
func lockLab() (*os.File, error) {
	file, err := os.Create("/run/" + labName() + ".lock")
	if err != nil {
		return nil, err
	}
	if syscall.Flock(int(file.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) != nil {
		fmt.Println("waiting for another run to release", file.Name())
	}
	if err := syscall.Flock(int(file.Fd()), syscall.LOCK_EX); err != nil {
		return nil, errors.Join(fmt.Errorf("lock %s: %w", file.Name(), err), file.Close())
	}
	return file, nil
}
