package wire_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport/wire"
	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
)

var rank = appreport.Rank{Generation: appreport.Generation{Number: 3, Bits: 1 << 63}, Timestamp: 1_700_000_000_000, Reporter: "iad-1"}

func TestRecordsSurviveTheWire(t *testing.T) {
	for _, r := range []appreport.Record{
		{Region: "iad", App: "web", Class: 5, Rank: rank},
		{Region: "iad", App: "web", WithdrawnSince: 1_600_000_000_000, Rank: rank},
	} {
		var m globalv1.Presence
		reread(t, wire.EncodeRecord(r), &m)
		if diff := cmp.Diff(r, wire.DecodeRecord(r.Region, &m)); diff != "" {
			t.Error(diff)
		}
	}
	r := appreport.Region{Name: "iad", Locality: "us", SchemaHash: 9, Gateways: []appreport.Gateway{{Node: "iad-1", Address: "[::1]:80"}}, Rank: rank}
	var m globalv1.RegionRecord
	reread(t, wire.EncodeRegion(r), &m)
	if diff := cmp.Diff(r, wire.DecodeRegion(&m)); diff != "" {
		t.Error(diff)
	}
}

func TestAClassBeyondAllStaysBad(t *testing.T) {
	r := wire.DecodeRecord("iad", &globalv1.Presence{App: "web", Class: 1 << 20, Stamp: 1, Reporter: "n", Generation: wire.EncodeGeneration(rank.Generation)})
	if r.Check() == nil {
		t.Errorf("class 1<<20 became %d and passed", r.Class)
	}
}

func TestAnEmptyMessageIsNoRecord(t *testing.T) {
	if wire.DecodeRecord("iad", nil).Check() == nil || wire.DecodeRegion(nil).Check() == nil {
		t.Error("a missing message passed")
	}
}

func reread(t *testing.T, from, to proto.Message) {
	t.Helper()
	b, err := proto.Marshal(from)
	if err == nil {
		err = proto.Unmarshal(b, to)
	}
	if err != nil {
		t.Fatal(err)
	}
}
