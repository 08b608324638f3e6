package internal

import (
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/release"
)

// mayNameReleases has files and folders, by their paths in the repository.
var mayNameReleases = []string{
	"CHANGELOG.md",
	"internal/releases_test.go",

	// The tests of an upgrade, and what builds their program.
	"cmd/firebreak/e2e/install/upgrade",
	"cmd/firebreak/e2e/install/hosts/upgrade_test.go",
	".ci/previous",

	// Readers of stored data, and their tests.
	"internal/engine/store/sqlite/testdata/format5",
}

// A space in these patterns also matches a line break within a comment. "The previous release" is
// allowed: it is whichever came before this one.
var earlierRelease = regexp.MustCompile(strings.ReplaceAll(`(?i)`+strings.Join([]string{
	`\b(releases?|firebreak)( up to| before)? 0\.\d+\b`,
	`(^|[^.\d])0\.\d+('s\b| (node|router|edge|worker|daemon|catalog|proxy|peer|fleet)s?\b)`,
	`Release0\d`,
	`(earlier|older) releases?|(Earlier|Older)Release`,
	`\bolder (nodes|routers?|edges?|peers?|daemons?|gateways?|catalogs?|programs?)\b`,
}, "|"), " ", `(?:[ \t]+|\n[ \t]*(?://|#)?[ \t]*)`))

// A peer is never older than the previous release, and a reader of stored data describes the stored form.
func TestNoLineNamesAnEarlierRelease(t *testing.T) {
	current := release.Number[:strings.LastIndex(release.Number, ".")]
	notSource := []string{".git", ".tools", "bin", "dist", "node_modules"}
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		name := strings.TrimPrefix(path, root+"/")
		isExempt := slices.Contains(mayNameReleases, name) || slices.Contains(notSource, d.Name())
		if isExempt && d.IsDir() {
			return filepath.SkipDir
		}
		if isExempt || !d.Type().IsRegular() {
			return nil
		}
		lines := strings.SplitAfter(readFile(t, path)+"\n", "\n")
		for i, line := range lines[:len(lines)-1] {
			if !mayBeginAName(line) {
				continue
			}
			text := line + lines[i+1]
			for _, at := range earlierRelease.FindAllStringIndex(text, -1) {
				if found := text[at[0]:at[1]]; at[0] < len(line) && !strings.Contains(found, current) {
					t.Errorf("%s:%d has %q: describe the present, or the stored form", name, i+1, found)
				}
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

// mayBeginAName spares most lines the slow pattern.
func mayBeginAName(line string) bool {
	return slices.ContainsFunc([]string{"elease", "Firebreak", "0.", "arlier", "lder"}, func(part string) bool { return strings.Contains(line, part) })
}
