package devcmd

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/dev/session"
)

func TestTheTableIsMarkdown(t *testing.T) {
	var b strings.Builder
	err := table{
		Fault: "storm region iad", Regions: 3, Workers: 3,
		TwoLevels: session.Side{Nodes: 9, Touched: 3, Rows: 100, Bytes: 900, Requests: 50},
		Flat:      session.Side{Nodes: 9, Touched: 9, Rows: 300, Bytes: 20 << 20, Restarts: 1, Requests: 50, Failed: 2},
	}.write(&b)
	want := `| storm region iad, 3 regions × 3 workers | two levels | one flat cluster |
|-----------------------------------------|------------|------------------|
| region nodes affected                   | 3 of 9     | 9 of 9           |
| rows written                            | 100        | 300              |
| bytes between region nodes              | 900 B      | 20 MiB           |
| restarts                                | 0          | 1                |
| failed requests                         | 0 of 50    | 2 of 50          |
`
	if diff := cmp.Diff(want, b.String()); diff != "" || err != nil {
		t.Errorf("(-want +got):\n%s%v", diff, err)
	}
}

func TestASideWithoutRequestsGetsNoVerdict(t *testing.T) {
	var b strings.Builder
	if err := (table{TwoLevels: session.Side{Requests: 3}}).write(&b); err != nil || !strings.Contains(b.String(), "| 0 of 3     | no requests served |") {
		t.Errorf("%s%v", &b, err)
	}
}

func TestTheTableOfPoisonedEdgesShowsWhetherOtherAppsWereLate(t *testing.T) {
	var b strings.Builder
	err := table{
		Fault: "poison-edge region iad", OfEdges: true,
		TwoLevels: session.Side{Edges: 30, Lost: 2, Requests: 90, Failed: 7, AtLost: 6, Stopped: 4},
		Flat:      session.Side{Edges: 30, Lost: 30, Requests: 90, Failed: 70, AtLost: 70},
	}.write(&b)
	want := `| poison-edge region iad, 30 edges  | two levels, canaries | one flat cluster, no canaries |
|-----------------------------------|----------------------|-------------------------------|
| edges lost                        | 2 of 30              | 30 of 30                      |
| failed requests                   | 7 of 90              | 70 of 90                      |
| of those, at working edges        | 1                    | 0                             |
| requests sent to stopped machines | 4                    | 0                             |
`
	if diff := cmp.Diff(want, b.String()); diff != "" || err != nil {
		t.Errorf("(-want +got):\n%s%v", diff, err)
	}
}
