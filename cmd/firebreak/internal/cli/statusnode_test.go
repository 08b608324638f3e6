package cli_test

import (
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/fleettest"
	"github.com/firebreak-dev/firebreak/region"
)

func TestStatusAtAWorkerSaysWhatItCoversAndWhetherAGlobalNodeAnswers(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	g, _ := f.Global("g1")
	for name, c := range map[string]struct {
		globals []string
		want    string
	}{
		"up":   {[]string{fleettest.Nowhere(t), g.GRPC}, " This covers only up/w1, not the fleet. A global node answers it.\n"},
		"down": {[]string{fleettest.Nowhere(t)}, "No global node answers: down/w1"},
		"none": {nil, " This covers only none/w1, not the fleet. It has the address of no global node.\n"},
	} {
		w := f.workerWith(name, "w1", func(cfg *region.Config) { cfg.Globals = c.globals })
		comesTo(t, func(o outcome) bool {
			first, _, _ := strings.Cut(o.out, "\n")
			return strings.Contains(first+"\n", c.want)
		}, "status", "--socket", w.socket)
		if got := run(t, "", "status", "--strict", "--socket", w.socket); name == "down" && got.code != exit.Partial {
			t.Errorf("--strict ignores that no global node answers: %v", got)
		}
	}
}

func TestOnlyVerboseStatusHasHashesAndCounters(t *testing.T) {
	t.Parallel()
	w := newFleet(t).workerWith("iad", "w1", func(*region.Config) {})
	short := comesTo(t, ok, "status", "--socket", w.socket)
	if !strings.HasPrefix(short.out, "Nothing needs attention. ") || !row(short.out, "region", "iad", "w1", "ready") || strings.Contains(short.out, "HASH") {
		t.Errorf("status: %v", short)
	}
	if long := run(t, "", "status", "-v", "--socket", w.socket); !strings.Contains(long.out, "STATE HASH") {
		t.Errorf("status -v: %v", long)
	}
}
