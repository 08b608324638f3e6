// Package gobuild builds the programs of this source tree for tests and benchmarks. It keeps them in
// the user's cache directory, so that each is linked once for all packages.
package gobuild

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"

	"golang.org/x/sys/unix"
)

// built has the paths of the programs that this process has built. Even a build that finds
// nothing to do takes a second.
var built sync.Map

// Program builds a program, such as cmd/firebreak, and returns its path. Ldflags are further flags
// for the linker. It is safe for concurrent use.
func Program(ctx context.Context, program string, ldflags ...string) (string, error) {
	// -w leaves out the debugging information, which takes most of the linker's time.
	flags := "-ldflags=-w " + strings.Join(ldflags, " ")
	module, err := exec.CommandContext(ctx, "go", "env", "GOMOD").Output()
	if err != nil {
		return "", fmt.Errorf("find the source of firebreak: %w", err)
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	key := fnv.New64a()
	fmt.Fprint(key, string(module), program, flags)
	binary := filepath.Join(cache, "firebreak-lab", strconv.FormatUint(key.Sum64(), 16), filepath.Base(program))
	lock, err := lockDir(filepath.Dir(binary))
	if err != nil {
		return "", fmt.Errorf("build %s: %w", program, err)
	}
	defer lock.Close()
	if _, done := built.Load(binary); done {
		return binary, nil
	}
	build := exec.CommandContext(ctx, "go", "build", "-buildvcs=false", flags, "-o", binary, "github.com/firebreak-dev/firebreak/"+program)
	if out, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build %s: %w: %s", program, err, strings.TrimSpace(string(out)))
	}
	built.Store(binary, true)
	return binary, nil
}

// lockDir makes a directory, and waits for an exclusive lock on it. Closing the file unlocks it.
func lockDir(dir string) (*os.File, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	file, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	if err := unix.Flock(int(file.Fd()), unix.LOCK_EX); err != nil {
		return nil, errors.Join(fmt.Errorf("lock %s: %w", dir, err), file.Close())
	}
	return file, nil
}
