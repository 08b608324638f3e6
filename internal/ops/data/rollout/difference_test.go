package rollout

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestSchemaStatusSaysOnceATableWhatDiffers(t *testing.T) {
	const (
		flags  = `CREATE TABLE "flags" ("name" TEXT NOT NULL, "value" TEXT, PRIMARY KEY ("name")) WITHOUT ROWID`
		turned = `CREATE TABLE "flags" ("value" TEXT, "name" TEXT NOT NULL, PRIMARY KEY ("name")) WITHOUT ROWID`
		more   = `CREATE TABLE "flags" ("name" TEXT NOT NULL, "value" TEXT, "why" TEXT, PRIMARY KEY ("name")) WITHOUT ROWID`
		disks  = `CREATE TABLE "Disks" ("id" TEXT NOT NULL, PRIMARY KEY ("id")) WITHOUT ROWID`
	)
	node := func(region, name, received string, tables ...string) NodeStatus {
		return NodeStatus{Region: region, Node: name, Received: received, Tables: tables}
	}
	if got := differences([]NodeStatus{node("iad", "w1", "a", flags), node("iad", "w2", "a", turned), node("ams", "w1", "b", more)}); len(got) != 0 {
		t.Errorf("equal tables, and another region: %v", got)
	}

	late := node("iad", "w3", "a", flags)
	late.Pending = []Step{{Act: "add column", Table: "flags", Name: "why", Why: "disk full"}}
	idle := Idle{What: "files", Table: "leases", Why: "another definition is in effect: to have it as in the files: firebreak schema apply DIR --node HOST:PORT"}
	first, second := node("iad", "w1", "b", more, disks), node("iad", "w2", "b", more, disks)
	first.Idle, second.Idle = []Idle{idle}, []Idle{idle}
	got := differences([]NodeStatus{first, second, late, node("iad", "w4", "a", flags, disks)})
	want := []Difference{
		{"iad", "", []string{"w3", "w4"}, "has received other definitions than w1; if this persists, 'firebreak status' says why a node is behind"},
		{"iad", "flags", []string{"w3"}, "add column why failed, and is retried automatically: disk full"},
		{"iad", "leases", []string{"w1", "w2"}, idle.Why},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("differences (-want +got):\n%s", diff)
	}
}
