//go:build idle

package kubecluster

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/exectest"
	"github.com/firebreak-dev/firebreak/internal/testkit/external/podmantest"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	"github.com/firebreak-dev/firebreak/internal/testkit/need"
)

// The other tests use a smaller image, which needs neither the packages nor a download.
func TestTheGuideBuildsAndPushesAnImageThatRunsARegion(t *testing.T) {
	podmantest.Require(t)
	if _, err := os.Stat(repository + ".tools/kubernetes/deb/usr/bin/docker-registry"); err != nil {
		need.Missing(t, "an image registry (run make test-kubernetes)")
	}
	w := newWorld(t)
	build, push, _ := strings.Cut(w.block(regionGuide, "make image").Commands, "\n")
	w.inRepository(build) // needs the network, unlike the rest
	w.subtest("the deb alone gives the same image", (*world).buildImageFromDeb)

	// The cluster reaches no registry, so it gets what Podman has pulled from there.
	archive := filepath.Join(t.TempDir(), "pulled.tar")
	pull := fmt.Sprintf("podman rmi --all --force; podman pull %[1]s; podman save -o %[2]s %[1]s", exampleImage.FindString(push), archive)
	w.inRepository(`cmd/firebreak/e2e/install/kubecluster/testdata/with-registry "$1"`, push+pull)
	pulled, err := os.Open(archive)
	harness.Check(t, err)
	defer pulled.Close()
	harness.Check(t, w.cluster.Load(t.Context(), pulled))

	w.startFleet()
	w.deployApp("web", "fra", 1)
	w.paste(w.global, w.block(regionGuide, "kubectl apply -k fra").Commands, "rollout status", "rollout status --timeout 3m")
	w.global.Observe(t, "fra", "where", "web")
	w.global.Observe(t, "", "status")
}

// buildImageFromDeb runs the guide's command from an unpacked deb, as a user other than root.
func (w *world) buildImageFromDeb() {
	command := regexp.MustCompile("\\| only the deb \\|[^`]*`(.*?)`").FindStringSubmatch(read(repository + "docs/guides/" + regionGuide))
	if command == nil {
		w.t.Fatal("the guide has no command for the deb")
	}
	w.inRepository(`dir=$(mktemp -d)
		trap 'rm -rf "$dir"' EXIT
		cp dist/*.deb "$dir"
		dpkg-deb --extract dist/*.deb "$dir/root"
		chown nobody "$dir"
		env -C "$dir" setpriv --reuid nobody --regid nogroup --clear-groups sh -c "root$1"
		cmp dist/*-image-*.tar "$dir"/*-image-*.tar`, command[1])
}

// inRepository runs commands in the repository's root, with args as $1 and so on.
func (w *world) inRepository(commands string, args ...string) {
	w.t.Helper()
	shell := exec.Command("bash", append([]string{"-euo", "pipefail", "-c", commands, "shell"}, args...)...)
	shell.Dir = repository
	if result := exectest.Run(w.t, shell); result.Code != 0 {
		w.t.Fatalf("%s\n%v", commands, result)
	}
}
