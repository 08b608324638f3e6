package driver_test

import (
	"bytes"
	"context"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/region/handover/driver"
)

var self = claim.Location{Region: "iad", Worker: "w1"}

// worker runs the machine m in epoch 5.
type worker struct {
	driver.Ledger
	driver.Lists
	listed bool
}

func (w worker) DaemonHasListed() bool { return w.listed }

func (worker) OwnRow(_ context.Context, id fleet.MachineID) (claim.Row, bool, error) {
	if id != "m" {
		return claim.Row{}, false, nil
	}
	return claim.Row{Location: self, ID: id, State: claim.Started, Epoch: 5}, true, nil
}

func (w worker) answer(ctx context.Context, question string) ([]byte, error) {
	return driver.New(driver.Config{Self: self, Ledger: w, Lists: w}).Answer(ctx, "w2", []byte(question))
}

func TestAWorkerConfirmsOnlyALaterCopyThatItsDaemonHasListed(t *testing.T) {
	const question = "\x04\x01m" + "\x06\x01m" + "\x04\x05other" // an earlier epoch, a later one, another machine
	for listed, want := range map[bool][]byte{true: {1, 0, 0}, false: {0, 0, 0}} {
		if got, err := (worker{listed: listed}).answer(t.Context(), question); err != nil || !bytes.Equal(got, want) {
			t.Errorf("listed %v: %v, %v, want %v", listed, got, err, want)
		}
	}
}

func TestACutQuestionGetsNoAnswer(t *testing.T) {
	for _, question := range []string{"\x04", "\x04\x02m", "\x04\x01m\x80"} {
		if got, err := (worker{listed: true}).answer(t.Context(), question); err == nil {
			t.Errorf("%q: %v", question, got)
		}
	}
}

func FuzzAnswer(f *testing.F) {
	f.Add("\x04\x01m")
	f.Add("\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01m")
	f.Fuzz(func(t *testing.T, question string) {
		if got, _ := (worker{listed: true}).answer(t.Context(), question); len(got) > len(question)/2 {
			t.Errorf("%d answers to %d bytes", len(got), len(question))
		}
	})
}
