package global_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport/wire"
	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
)

func TestAnEmptyNodeFollowsAReseedButChoosesNoGeneration(t *testing.T) {
	w := newWorld(t)
	g1 := w.start("g1")
	directory := globalv1.NewDirectoryServiceClient(w.operator(g1))
	eventually(t, "the node serves", func() error {
		_, err := directory.ListRegions(t.Context(), &globalv1.ListRegionsRequest{})
		return err
	})
	report := func(name string, number, bits uint64) *gateway {
		return w.report(g1, "iad", name, &globalv1.ReportHello{
			Region: "iad", Reporter: name, Generation: wire.EncodeGeneration(appreport.Generation{Number: number, Bits: bits}),
		})
	}
	alarmSays := func(text string) bool {
		s, err := directory.Status(t.Context(), &globalv1.StatusRequest{})
		if err != nil {
			t.Fatal(err)
		}
		return slices.ContainsFunc(s.GetAlarms(), func(one string) bool { return strings.Contains(one, text) })
	}

	report("missed", 1, 9).own()
	report("reseeded", 2, 5).own()
	if err := report("missed", 1, 9).ended(); !strings.Contains(err.Error(), "was reseeded") || alarmSays("--undo") {
		t.Errorf("a fenced generation is accepted, or offered to the operator: %v", err)
	}
	if err := report("other", 2, 6).ended(); !strings.Contains(err.Error(), "keep the node's data") {
		t.Errorf("a conflicting generation: %v", err)
	}
	if !alarmSays("firebreak region reseed iad --undo=2-0000000000000006") {
		t.Error("no alarm offers the conflicting generation")
	}
	report("other", 2, 5).own()
	if alarmSays("--undo") || alarmSays("authority use") || alarmSays("finish-rebuild") {
		t.Error("an alarm remains, though the conflict is over, and the fleet never had an issuing key")
	}
}
