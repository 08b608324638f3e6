package hosttest

import (
	"context"
	"crypto/sha256"
	_ "embed"
	"fmt"
	"os"
	"path/filepath"
	"syscall"

	"github.com/firebreak-dev/firebreak/internal/dev/realproxy"
)

//go:embed image.sh
var recipe string

// cache is the directory for images and for the files of the current run.
type cache string

func (c cache) image() string {
	sum := sha256.Sum256([]byte(recipe))
	return filepath.Join(string(c), fmt.Sprintf("image-%x", sum[:8]))
}

// scratch returns the directory that lasts for one run.
func (c cache) scratch() string { return filepath.Join(string(c), labName()) }

// buildImage builds the image unless it exists. The image gets its name only when it is complete.
func (c cache) buildImage(ctx context.Context) error {
	if _, err := os.Stat(c.image()); err == nil {
		return nil
	}
	fmt.Printf("building %s, which takes a few minutes\n", c.image())
	unfinished := filepath.Join(c.scratch(), "image")
	caddy := filepath.Join(realproxy.Tools(), "caddy")
	if _, err := output(isolated(ctx, "sh", "-c", recipe, "image.sh", unfinished, caddy)); err != nil {
		return fmt.Errorf("build the image: %w", err)
	}
	syscall.Sync()
	return os.Rename(unfinished, c.image())
}
