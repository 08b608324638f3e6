package watch

import (
	"testing"

	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/watch/packed"
)

func TestFallingAsleepIsAWithdrawalUnlessItBringsANewAddress(t *testing.T) {
	pack := func(m *regionv1.Machine) packed.Machine {
		p, err := packed.Pack(m)
		if err != nil {
			t.Fatal(err)
		}
		return p
	}
	awake := &regionv1.Machine{Worker: "w1", Id: "m1", Current: true, Routable: true, Addresses: []string{"10.0.0.1"}}
	for _, test := range []struct {
		addresses []string
		want      bool
	}{{awake.Addresses, true}, {nil, true}, {[]string{"10.0.0.2"}, false}} {
		asleep := &regionv1.Machine{
			Worker: "w1", Id: "m1", Current: true, Addresses: test.addresses,
			State: regionv1.MachineState_MACHINE_STATE_STOPPING, Metadata: `{"firebreak":{"asleep":true}}`,
		}
		if got := withdraws(pack(awake), pack(asleep)); got != test.want {
			t.Errorf("with the addresses %v: %v", test.addresses, got)
		}
	}
}
