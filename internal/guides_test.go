package internal

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/transcript"
)

// The test that runs a page has its file name in a string.
func TestEveryGuideWithCommandsIsNamedByAnEndToEndTest(t *testing.T) {
	pageName := regexp.MustCompile(`["/]([\w-]+\.md)"`)
	named := map[string]bool{}
	for _, path := range filesBelow(t, filepath.Join(root, "cmd/firebreak/e2e")) {
		for _, m := range pageName.FindAllStringSubmatch(readFile(t, path), -1) {
			named[m[1]] = true
		}
	}
	for _, page := range slices.Concat(filesBelow(t, root+"/docs/guides"), filesBelow(t, root+"/docs/runbooks")) {
		if filepath.Ext(page) == ".md" && len(transcript.Read(t, page)) > 0 && !named[filepath.Base(page)] {
			t.Errorf("no test runs the commands of %s", page)
		}
	}
}

func TestEachPageOfThePathForAPlatformLinksToTheNext(t *testing.T) {
	path := []string{"install.md", "two-regions.md", "worker-daemon.md", "route.md", "own-failover.md", "before-production.md"}
	for i, next := range path[1:] {
		if !strings.Contains(readFile(t, root, "docs/guides", path[i]), "]("+next) {
			t.Errorf("%s has no link to %s", path[i], next)
		}
	}
}
