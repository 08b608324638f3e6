//go:build alone

package upgrade

import (
	"bytes"
	"encoding/json"
	"os/exec"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/dev/rehearsal"
)

func TestAFleetIsUpgradedAndGoesBackUnderTraffic(t *testing.T) {
	previous, this := releases(t)
	cmd := exec.CommandContext(t.Context(), this.firebreak, "dev", "upgrade", "--from", previous.firebreak, "--regions", "iad", "--pause", "300ms", "-o", "json")
	var progress bytes.Buffer
	cmd.Stderr = &progress
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%v\n%s%s", err, &progress, out)
	}
	var got struct {
		OK       bool
		Up, Back rehearsal.Result
	}
	if err := json.Unmarshal(out, &got); err != nil {
		t.Fatal(err)
	}
	if !got.OK || got.Up.From == got.Up.To || got.Back.To != got.Up.From || got.Up.Restarts != 8 || got.Back.Restarts != 8 {
		t.Errorf("want 8 processes that change their version and change it back:\n%s", out)
	}
	for _, step := range []string{"on an empty disk", "from a checkpoint"} {
		if n := bytes.Count(progress.Bytes(), []byte(step)); n != 2 {
			t.Errorf("%d nodes started %s, want one in each direction", n, step)
		}
	}
	t.Logf("up %+v\nback %+v", got.Up, got.Back)
}
