//go:build idle

package packaged

import (
	"debug/elf"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/external/podmantest"
	"github.com/firebreak-dev/firebreak/internal/testkit/need"
)

func TestTheRelease(t *testing.T) {
	podmantest.Require(t)
	emulator, err := exec.LookPath("qemu-aarch64-static")
	if err != nil {
		need.Missing(t, "an emulator of arm64 (run apt-get install qemu-user-static)")
	}

	t.Run("HasOneProgramForEachArchitecture", func(t *testing.T) {
		shell(t, "cd dist/release; sha256sum $(ls | grep -vx SHA256SUMS) | sort | diff - <(sort SHA256SUMS)")
		checkStatic(t, unpackAll(t, "amd64", "x86_64"), elf.EM_X86_64, 4<<10)
		root := unpackAll(t, "arm64", "aarch64")
		checkStatic(t, root, elf.EM_AARCH64, 64<<10)
		shell(t, `cp "$1" "$2/emulator"; chroot "$2" /emulator /usr/bin/curl --version`, emulator, root)
	})
	t.Run("HasTheSourceOfEachCLibrary", func(t *testing.T) {
		for _, arch := range []string{"amd64", "arm64"} {
			checkLibcSource(t, built(t, "dist/release/*"+arch+".tar.gz"), built(t, "dist/release"))
		}
	})
	t.Run("MixesArchitecturesInOneRegion", func(t *testing.T) {
		runScript(t, "deploy/package/test-static", built(t, "dist/release/*amd64.tar.gz"), built(t, "dist/release/*arm64.tar.gz"), emulator)
	})
	t.Run("HasAnImageThatRunsAFleet", func(t *testing.T) {
		runScript(t, "deploy/package/test-image", ".tools/versitygw", built(t, "dist/release/*image-amd64.tar"))
	})
	t.Run("EqualsASecondBuild", func(t *testing.T) {
		if os.Getenv("COLD") != "" { // otherwise the second build reuses the compiled packages
			t.Setenv("GOCACHE", t.TempDir())
		}
		shell(t, `[ -z "$(git status --porcelain)" ] || { echo "commit your changes first"; exit 1; }
			umask 077
			git clone -q . "$1"
			TZ=Asia/Tokyo unshare --uts sh -c 'hostname second && exec "$@"' - \
				make -C "$1" -o vulncheck -o "$PWD/.tools/nfpm" TOOLS="$PWD/.tools" release
			diff {.,"$1"}/dist/release/SHA256SUMS`, t.TempDir())
	})
	t.Run("RunsAFleetAfterGoInstall", func(t *testing.T) {
		runScript(t, "deploy/package/test-go-install", t.TempDir())
	})
}

// unpackAll checks that the four formats hold the same program. It returns the image's root directory.
func unpackAll(t *testing.T, arch, rpmArch string) string {
	t.Helper()
	root := t.TempDir()
	shell(t, `cd dist/release
		for layer in base firebreak; do tar -xOf *-image-$2.tar $layer.tar.gz | tar -C "$1" -xz; done
		program=$1/usr/bin/firebreak
		tar -xOzf *-linux-$2.tar.gz --wildcards '*/usr/bin/firebreak' | cmp - "$program"
		dpkg-deb --fsys-tarfile *_$2.deb | tar -xO ./usr/bin/firebreak | cmp - "$program"
		rpm --dbpath "$1/rpm" -qp --dump *.$3.rpm | grep "^/usr/bin/firebreak .* $(sha256sum <"$program" | cut -c-64) "`, root, arch, rpmArch)
	return root
}

// checkLibcSource checks that a directory has the complete source package of the glibc that a tarball's
// notices name.
func checkLibcSource(t *testing.T, tarball, dir string) {
	t.Helper()
	shell(t, `version=$(tar -xOzf "$1" --wildcards '*/share/firebreak/THIRD-PARTY-NOTICES' | grep -oP '^This build comes from.* glibc \(= \K[^)]+')
		cd "$2"
		test -e "glibc_$version.dsc"
		for dsc in *.dsc; do
			grep -E '^ [0-9a-f]{64} [0-9]+ ' "$dsc" | awk '{print $1 "  " $3}' | sha256sum --check
		done`, tarball, dir)
}

// checkStatic checks that the program below root needs no loader, and fits the largest page size of its machine.
func checkStatic(t *testing.T, root string, machine elf.Machine, pageSize uint64) {
	t.Helper()
	program, err := elf.Open(filepath.Join(root, "usr/bin/firebreak"))
	if err != nil {
		t.Fatal(err)
	}
	defer program.Close()
	if program.Machine != machine {
		t.Errorf("the program is for %v, want %v", program.Machine, machine)
	}
	for _, segment := range program.Progs {
		if segment.Type == elf.PT_INTERP {
			t.Errorf("the program for %v is not static", machine)
		}
		if segment.Type == elf.PT_LOAD && segment.Align < pageSize {
			t.Errorf("a segment for %v is aligned to %d bytes, want %d", machine, segment.Align, pageSize)
		}
	}
}
