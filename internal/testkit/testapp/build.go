package testapp

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// Build builds the machine of the folder program into a directory, and returns its path. It links
// statically, so that the machine also runs in an empty container.
func Build(ctx context.Context, dir string) (string, error) {
	const program = "github.com/firebreak-dev/firebreak/internal/testkit/testapp/program"
	path := filepath.Join(dir, "machine")
	build := exec.CommandContext(ctx, "go", "build", "-ldflags=-s -w", "-o", path, program)
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build the machine: %w: %s", err, out)
	}
	return path, nil
}
