//go:build alone

package upgrade

import (
	"bytes"
	"encoding/json"
	"os/exec"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/dev/session"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

const rehearsedProcesses = 8

func TestAnUpgradeFromThePreviousReleaseIsRehearsed(t *testing.T) {
	previous, _ := releases(t)
	cmd := exec.CommandContext(t.Context(), harness.Build(t, "cmd/firebreak"),
		"dev", "upgrade", "--from", previous.firebreak, "--regions", "iad", "--pause", "300ms", "-o", "json")
	var progress bytes.Buffer
	cmd.Stderr = &progress
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%v\n%s%s", err, &progress, out)
	}
	var got session.Rehearsal
	harness.Check(t, json.Unmarshal(out, &got))
	if !got.OK || got.Up.From == got.Up.To || got.Up.Restarts != rehearsedProcesses {
		t.Errorf("want %d processes that change their version:\n%s", rehearsedProcesses, out)
	}
	for _, step := range []string{"on an empty disk", "from a checkpoint"} {
		if n := bytes.Count(progress.Bytes(), []byte(step)); n != 1 {
			t.Errorf("%d nodes started %s, want 1", n, step)
		}
	}
}
