package packed_test

import (
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/watch/packed"
)

func TestTheEpochIsReadWithoutUnpacking(t *testing.T) {
	const likeAnEpoch = "\x58\x07" // the encoding of epoch 7
	for _, epoch := range []uint64{0, 1, 2, 128, claim.DestroyEpoch} {
		p, err := packed.Pack(&regionv1.Machine{Worker: "w1", Id: "m", Metadata: likeAnEpoch, Epoch: epoch, MovedTo: "ams/w9", Routable: true})
		if err != nil || p.Epoch() != epoch {
			t.Errorf("the epoch is %d, want %d; error: %v", p.Epoch(), epoch, err)
		}
	}
	for _, damaged := range []packed.Machine{packed.None, "\x58", "\x58\x80", "\x0a\xff\x58\x07"} {
		if got := damaged.Epoch(); got != 0 {
			t.Errorf("%q has the epoch %d", damaged, got)
		}
	}
}
