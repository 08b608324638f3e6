package actor_test

import (
	"testing"
	"uuid"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/region/actor"
)

// An actor id contains the node and the boot number, so a read can wait for a write of
// a start that this node does not know yet.
func TestIDTellsItsNodeAndBoot(t *testing.T) {
	seen := map[actor.ID]record.Incarnation{}
	for _, w := range []record.Incarnation{
		{Node: "w1", Boot: 1797628773, Bits: 1}, {Node: "w1", Boot: 1797628773, Bits: 2}, {Node: "w1", Boot: 1797628774, Bits: 1}, {Node: "w2", Boot: 1<<40 - 1, Bits: 1}, {Node: "w2", Boot: 1},
	} {
		id := actor.Of(w)
		if other, ok := seen[id]; ok {
			t.Errorf("%v and %v have one id", w, other)
		}
		seen[id] = w
		if id.Boot() != w.Boot || !id.IsOf(w.Node) || id.IsOf(w.Node+"x") {
			t.Errorf("%v: boot %d, of its node %v", w, id.Boot(), id.IsOf(w.Node))
		}
		if u, err := uuid.Parse(id.String()); err != nil || u[6]>>4 != 4 || u[8]>>6 != 0b10 { // version and variant
			t.Errorf("%v is no UUID as others are: %v", id, err)
		}
		for _, text := range []string{id.String() + ":7", uuid.UUID(id).String() + ":7"} {
			if got, err := actor.ParseWrite(text); err != nil || got != (actor.Write{Actor: id, Version: 7}) || got.String() != id.String()+":7" {
				t.Errorf("%s: %v %v", text, got, err)
			}
		}
	}
	for _, text := range []string{"", "x:1", uuid.New().String(), uuid.New().String() + ":0", uuid.New().String() + ":-1", uuid.New().String() + ":1:2"} {
		if got, err := actor.ParseWrite(text); err == nil {
			t.Errorf("%q is taken as %v", text, got)
		}
	}
}
