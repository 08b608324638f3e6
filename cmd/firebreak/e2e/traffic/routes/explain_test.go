//go:build integration

package routes

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/exectest"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

func (f *front) testExplain(t *testing.T) {
	rows := table
	harness.AwaitCommands(t, "explain agrees with the table", func() error {
		for ; len(rows) > 0; rows = rows[1:] {
			url := "http://" + inDomain(rows[0].host, plain) + rows[0].target
			if err := oneOf(url, f.explain(t, url), rows[0].want); err != nil {
				return err
			}
		}
		return nil
	})
}

// explain returns the outcome that the command names for a URL at this edge.
func (f *front) explain(t *testing.T, url string) string {
	result := exectest.Run(t, exec.CommandContext(t.Context(), f.world.binary,
		"explain", url, "--edge", "edge-"+string(f.kind), "--json", "--dev", f.world.Dir()))
	var out struct {
		Route     *struct{ App string }
		SkipsHome bool `json:"skips_home"`
		Complete  bool
	}
	if err := json.Unmarshal([]byte(result.Out), &out); err != nil || !out.Complete {
		return fmt.Sprint(result)
	}
	if out.Route == nil {
		return "404"
	}
	return answerer(out.Route.App, out.SkipsHome)
}
