//go:build integration

package packaged

import (
	"debug/buildinfo"
	"os"
	"os/exec"
	"path/filepath"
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

func read(t *testing.T, path string) string {
	t.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}
