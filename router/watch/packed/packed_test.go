package packed_test

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/watch/packed"
)

func TestAMachineKeepsItsNameAndContent(t *testing.T) {
	for _, id := range []string{"m", strings.Repeat("x", 127), strings.Repeat("x", fleet.MaxMachineID)} {
		m := &regionv1.Machine{Worker: "w1", Id: id, App: "web", Metadata: strings.Repeat("y", 1000), Services: []*regionv1.Service{{Port: 80}}}
		m.ProtoReflect().SetUnknown([]byte{0xf8, 0x07, 1}) // a field of a later release
		p, err := packed.Pack(m)
		if err != nil {
			t.Fatal(err)
		}
		if worker, got := p.Name(); worker != "w1" || string(got) != id {
			t.Errorf("the name is %q of %q, want %q", got, worker, id)
		}
		if got := p.Unpack(); !proto.Equal(got, m) {
			t.Errorf("got %v", got)
		}
	}
	if packed.None.Unpack() != nil {
		t.Error("None is a machine")
	}
	if _, err := packed.Pack(&regionv1.Machine{Id: "\xff"}); err == nil {
		t.Error("an id that is not UTF-8 is packed")
	}
}

func TestOnlyARoutableMachineWithAWeightServes(t *testing.T) {
	long := strings.Repeat(" ", 16_000)
	for m, want := range map[*regionv1.Machine]bool{
		{}:                              false,
		{Id: "m", Current: true}:        false,
		{Routable: true}:                true,
		{Routable: true, Suspect: true}: false,
		{Routable: true, Id: "m", Metadata: `{"firebreak":{"weight":2}}`}:    true,
		{Routable: true, Id: "m", Metadata: `{"firebreak":{"weight":0}}`}:    false,
		{Routable: true, Metadata: `{` + long + `"firebreak":{"weight":0}}`}: false,
	} {
		if p, err := packed.Pack(m); err != nil || p.Serves() != want {
			t.Errorf("%.100v: want %v; error: %v", m, want, err)
		}
	}
}

func FuzzName(f *testing.F) {
	for _, seed := range []string{"\x0a\x02w1\x12\x01m", "\x0a\xff\xff", "\x12\x80\x01"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, s string) {
		if worker, id := packed.Machine(s).Name(); len(worker)+len(id) > len(s) { // any bytes may come from a file
			t.Errorf("%q has the name %q of %q", s, id, worker)
		}
		packed.Machine(s).Serves() // must not panic
		m := packed.Machine(s).Unpack()
		if fleet.Worker(m.GetWorker()).Check() != nil || fleet.MachineID(m.GetId()).Check() != nil {
			return
		}
		p, err := packed.Pack(m)
		if worker, id := p.Name(); err != nil || string(worker) != m.GetWorker() || string(id) != m.GetId() {
			t.Errorf("%v has the name %q of %q: %v", m, id, worker, err)
		}
	})
}
