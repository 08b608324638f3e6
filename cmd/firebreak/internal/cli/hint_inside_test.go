package cli

import (
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/ops/inspect/risk"
	"github.com/firebreak-dev/firebreak/internal/ops/manual"
)

func TestAlarmsAndRisksThatNameAPageSayWhereTheManualIs(t *testing.T) {
	for remedy, want := range map[string]int{"See docs/guides/upgrade.md.": 2, "Start it.": 0} {
		var out strings.Builder
		p := &printer{&out, &out, formatTable}
		_ = printAttention(p, []alarm.Alarm{{Steps: []alarm.Step{{Text: remedy}}}})
		_ = printRisks(p, risk.Report{Risks: []risk.Risk{{Remedy: remedy}}})
		if strings.Count(out.String(), manual.Location) != want {
			t.Errorf("want the manual's location %d times:\n%s", want, &out)
		}
	}
}
