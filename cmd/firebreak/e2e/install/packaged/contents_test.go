//go:build integration

package packaged

import (
	"debug/buildinfo"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func TestTheNoticesNameEverythingThatIsLinked(t *testing.T) {
	root := t.TempDir()
	runScript(t, "tar", "-C", root, "--strip-components=1", "-xzf", built(t, "dist/*.tar.gz"))
	info, err := buildinfo.ReadFile(filepath.Join(root, "usr/bin/firebreak"))
	if err != nil {
		t.Fatal(err)
	}
	want := []string{
		"= Go " + strings.TrimPrefix(info.GoVersion, "go"), "= SQLite 3.", "= The GNU C Library 2.", "GNU LESSER GENERAL PUBLIC LICENSE",
		"go mod download -json github.com/hashicorp/memberlist@", "- NOTICE.txt\n", "- zstd/internal/xxhash/LICENSE.txt\n",
	}
	for _, module := range info.Deps {
		want = append(want, "= "+module.Path+"@"+module.Version+"\n")
	}
	notices := read(t, filepath.Join(root, "usr/share/doc/firebreak/THIRD-PARTY-NOTICES"))
	for _, text := range want {
		if !strings.Contains(notices, text) {
			t.Errorf("the notices lack %q", text)
		}
	}
}

func TestAModuleWithoutALicenceStopsTheBuild(t *testing.T) {
	dir := t.TempDir()
	shell(t, `cd "$1"; mkdir bare
		printf 'module app\nrequire example.com/bare v1.0.0\nreplace example.com/bare => ./bare\n' >go.mod
		echo 'package main; import _ "example.com/bare"' >main.go
		echo 'module example.com/bare' >bare/go.mod
		echo 'package bare' >bare/license.go
		echo 'A notice is no licence.' >bare/NOTICE`, dir)
	cmd := exec.Command(built(t, "deploy/package/notices"), ".")
	cmd.Dir = dir
	var stderr strings.Builder
	cmd.Stderr = &stderr
	if err := cmd.Run(); err == nil || !strings.Contains(stderr.String(), "example.com/bare@v1.0.0 has no licence") {
		t.Errorf("notices: %v: %s", err, &stderr)
	}
	shell(t, `cd "$1"; echo 'Use it freely.' >bare/LICENSE; "$2" . | grep 'Use it freely'`, dir, cmd.Path)
}

// The notices say so. A library for the page would have to be added to them.
func TestTheWebPageHasNoThirdPartyFiles(t *testing.T) {
	foreign := regexp.MustCompile(`(?i)copyright|licen[cs]e|\.min\.|\.woff|\.ttf`)
	for _, path := range filesBelow(t, filepath.Join(repository, "router/web/page")) {
		if sign := foreign.FindString(path + read(t, path)); sign != "" {
			t.Errorf("%s has %q: if it is a third party's, add it to deploy/package/notices", path, sign)
		}
	}
}

func TestTheLinksOfTheInstalledManualWork(t *testing.T) {
	root := t.TempDir()
	runScript(t, "deploy/package/layout", os.DevNull, root)
	doc := filepath.Join(root, "usr/share/doc/firebreak")
	read(t, filepath.Join(doc, "docs/README.md"))
	code := regexp.MustCompile("(?s)```.*?```|`[^`\n]*`")
	link := regexp.MustCompile(`\]\(([^)#:]+)[)#]`)
	for _, page := range filesBelow(t, doc) {
		if filepath.Ext(page) != ".md" {
			continue
		}
		for _, m := range link.FindAllStringSubmatch(code.ReplaceAllString(read(t, page), ""), -1) {
			if _, err := os.Stat(filepath.Join(filepath.Dir(page), m[1])); err != nil {
				t.Errorf("%s links to %s, which deploy/package/layout does not install", strings.TrimPrefix(page, root), m[1])
			}
		}
	}
}

func filesBelow(t *testing.T, dir string) (paths []string) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			paths = append(paths, path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return paths
}

func read(t *testing.T, path string) string {
	t.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}
