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
	if got := rehearse(t, 1, "--from", previous.firebreak, "--one-way"); got.Back != nil {
		t.Errorf("the fleet went back: %+v", got.Back)
	}
}

// Going back to the previous release is not promised, so both programs are of this tree.
func TestARehearsalGoesBackByDefault(t *testing.T) {
	got := rehearse(t, 2, "--from", harness.Build(t, "cmd/firebreak", "-X=main.commit=other"))
	if got.Back == nil || got.Back.To != got.Up.From || got.Back.Restarts != rehearsedProcesses {
		t.Errorf("want %d processes that go back to %s, got %+v", rehearsedProcesses, got.Up.From, got.Back)
	}
}

// rehearse runs dev upgrade, which must succeed with a number of rolls.
func rehearse(t *testing.T, rolls int, flags ...string) (got session.Rehearsal) {
	t.Helper()
	args := append([]string{"dev", "upgrade", "--regions", "iad", "--pause", "300ms", "-o", "json"}, flags...)
	cmd := exec.CommandContext(t.Context(), harness.Build(t, "cmd/firebreak"), args...)
	var progress bytes.Buffer
	cmd.Stderr = &progress
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%v\n%s%s", err, &progress, out)
	}
	harness.Check(t, json.Unmarshal(out, &got))
	if !got.OK || got.Up.From == got.Up.To || got.Up.Restarts != rehearsedProcesses {
		t.Errorf("want %d processes that change their version:\n%s", rehearsedProcesses, out)
	}
	for _, step := range []string{"on an empty disk", "from a checkpoint"} {
		if n := bytes.Count(progress.Bytes(), []byte(step)); n != rolls {
			t.Errorf("%d nodes started %s, want %d", n, step, rolls)
		}
	}
	return got
}
