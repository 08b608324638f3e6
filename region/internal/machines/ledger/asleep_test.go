package ledger_test

import (
	"errors"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/region/internal/machines/ledger"
	"github.com/firebreak-dev/firebreak/region/machine"
)

// mostlyAsleep returns 100 machines, of which only the first ones are awake.
func mostlyAsleep(awake int) []machine.Input {
	list := ins(100)
	for i := awake; i < len(list); i++ {
		list[i].Machine.State = claim.Stopping
		list[i].Machine.Metadata = `{"firebreak":{"asleep":true}}`
	}
	return list
}

func TestAListThatLosesTheAwakeMachinesMustSaySo(t *testing.T) {
	w := newWorld(t)
	w.publish(ins(100)...)
	list := mostlyAsleep(20)
	if _, err := w.Reconcile(t.Context(), list, false); err != nil {
		t.Errorf("falling asleep: %v", err)
	}
	_, err := w.Reconcile(t.Context(), list[20:], false)
	if got, ok := errors.AsType[*ledger.ShrinkError](err); !ok || *got != (ledger.ShrinkError{Ends: 20, Claims: 20, OnlyAwake: true}) {
		t.Errorf("without the awake machines: %v", err)
	}
	if _, err := w.Reconcile(t.Context(), list[:60], false); err != nil {
		t.Errorf("without 40 sleeping machines: %v", err)
	}
}

func TestOnlyAwakeMachinesCountInABulkRemoval(t *testing.T) {
	w := newWorld(t)
	list := mostlyAsleep(20)
	w.publish(list...)
	withdraw := func(part []machine.Input) ledger.BulkRemoval {
		var ids []fleet.MachineID
		for _, in := range part {
			ids = append(ids, in.Machine.ID)
		}
		out, _, err := w.Withdraw(t.Context(), ids, claim.Withdrawn)
		if err != nil {
			t.Fatal(err)
		}
		return out.BulkRemoval
	}
	if got := withdraw(list[45:]); len(got.Ended) > 0 {
		t.Errorf("55 sleeping machines: %d of %d", len(got.Ended), got.Total)
	}
	w.settleHub()
	if got := w.hub.AwakeOf("w1"); got != 20 {
		t.Errorf("%d are awake", got)
	}
	if got := withdraw(list[:20]); len(got.Ended) != 20 || got.Total != 20 {
		t.Errorf("all 20 awake machines: %d of %d", len(got.Ended), got.Total)
	}
}
