//go:build integration

package packaged

import (
	"bufio"
	"context"
	"errors"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	"github.com/firebreak-dev/firebreak/internal/testkit/need"
	"github.com/firebreak-dev/firebreak/internal/testkit/transcript"
)

func TestTheGuideRunsTwoHostsWithoutSystemdOrRoot(t *testing.T) {
	need.Root(t, "isolate the fleet's ports")
	_, section, _ := strings.Cut(read(t, filepath.Join(repository, "docs/guides/install.md")), "\n## Without systemd or root\n")
	blocks, err := transcript.Parse(section)
	if err != nil || len(blocks) != 2 {
		t.Fatalf("the section has %d blocks, want 2: %v", len(blocks), err)
	}
	// The shell repeats the second block, which only reads, and ends each output with a zero byte.
	script := "{\n" + blocks[0].Commands + "} >&2\nwhile sleep 0.5; do {\n" + blocks[1].Commands + "} 2>&1 || true; printf '\\0'; done"
	ctx, cancel := context.WithTimeout(t.Context(), harness.Patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, "unshare", "--net", "--pid", "--mount", "--fork", "--kill-child", "--mount-proc", "bash", "-ec", `
		ip link set lo up
		mount -t tmpfs tmpfs /run
		tar -C /run --strip-components=3 -xzf "$1" --wildcards '*/usr/bin/firebreak'
		setpriv --reuid nobody --regid nogroup --clear-groups --pdeathsig keep \
			env -i -C /run HOME=/run PATH=/run:/usr/bin bash -euo pipefail -c "$2"`,
		"shell", built(t, "dist/*.tar.gz"), script)
	var log strings.Builder
	cmd.Stderr = &log
	stdout, err := cmd.StdoutPipe()
	harness.Check(t, err)
	harness.Check(t, cmd.Start())

	outputs := bufio.NewReader(stdout)
	mismatch := errors.New("the first block did not run to its end")
	for mismatch != nil {
		printed, err := outputs.ReadString(0)
		if err != nil {
			break
		}
		mismatch = blocks[1].Check(strings.TrimSuffix(printed, "\x00"))
	}
	cancel()
	_ = cmd.Wait() // it was killed
	if mismatch != nil {
		t.Errorf("%v\n%s", mismatch, &log)
	}
}
