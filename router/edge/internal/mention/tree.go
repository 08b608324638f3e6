package mention

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/router/edge/internal/listing"
)

const (
	maxFiles     = 20_000
	maxFileBytes = 16 << 20
)

// parsed is what a scanner keeps of one file.
type parsed interface {
	included() (patterns []string)
}

// tree has some files of a proxy's configuration, and all that they include.
type tree[T parsed] map[listing.File]T

// reread returns the tree as it is now, and parses only the files that have changed. The arguments are as for
// [Scanner.Apps]. The paths of includes are relative to the first file, as in nginx.
func (before tree[T]) reread(output string, patterns []string, parse func(text string) T) tree[T] {
	own, _ := os.Stat(output) // it may not exist yet
	now := tree[T]{}
	var visit func(root, path string)
	visit = func(root, path string) {
		f := listing.Stat(path)
		if _, visited := now[f]; visited || !f.Regular || f.Size > maxFileBytes || len(now) >= maxFiles {
			return
		}
		content, known := before[f]
		if !known {
			if info, err := os.Stat(path); err != nil || os.SameFile(info, own) {
				return
			}
			text, err := os.ReadFile(path)
			if err != nil {
				return
			}
			content = parse(string(text))
		}
		now[f] = content
		for _, pattern := range content.included() {
			for _, included := range glob(root, pattern) {
				visit(root, included)
			}
		}
	}
	for _, pattern := range patterns {
		for _, path := range glob(filepath.Dir(output), pattern) {
			visit(filepath.Dir(path), path)
		}
	}
	return now
}

// glob skips hidden files, as the proxies do.
func glob(dir, pattern string) []string {
	if !filepath.IsAbs(pattern) {
		pattern = filepath.Join(dir, pattern)
	}
	paths, _ := filepath.Glob(pattern) // a bad pattern matches nothing
	return slices.DeleteFunc(paths, func(path string) bool { return strings.HasPrefix(filepath.Base(path), ".") })
}
