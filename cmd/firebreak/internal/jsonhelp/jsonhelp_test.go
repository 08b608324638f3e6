package jsonhelp_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/jsonhelp"
)

func TestSectionIsAlignedAndWrapped(t *testing.T) {
	c := &cobra.Command{Annotations: jsonhelp.Section(`
apps | one object for each app that has a machine in at least one region
  app, machines |
  propagation_p50_ms, rows | too wide for its column
 | one possible value, whose text also needs a second line
`, "A paragraph has no keys.")}
	want := `  apps                    one object for each app that has a machine in at least
                          one region
    app, machines
    propagation_p50_ms, rows
                          too wide for its column
                          - one possible value, whose text also needs a second
                            line

  A paragraph has no keys.
`
	if diff := cmp.Diff(want, jsonhelp.Text(c)); diff != "" {
		t.Errorf("text (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff([]string{"apps", "app", "machines", "propagation_p50_ms", "rows"}, jsonhelp.Keys(c)); diff != "" {
		t.Errorf("keys (-want +got):\n%s", diff)
	}
	if got := jsonhelp.Text(&cobra.Command{}); got != "" {
		t.Errorf("a command without a section has the text %q", got)
	}
}
