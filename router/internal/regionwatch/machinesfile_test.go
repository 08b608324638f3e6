package regionwatch

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"maps"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/zeebo/xxh3"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/watch"
	"github.com/firebreak-dev/firebreak/router/watch/packed"
)

func packAll(machines ...*regionv1.Machine) (out []packed.Machine) {
	for _, m := range machines {
		p, _ := packed.Pack(m) // the machines of these tests are valid
		out = append(out, p)
	}
	return out
}

// machinesBody returns a file of three apps, without its checksum.
func machinesBody() []byte {
	two := packAll(&regionv1.Machine{Id: "m1"}, &regionv1.Machine{Id: "m2"})
	file := encodeMachines("test", machinesFile{regions: map[fleet.Region][]watch.LastKnown{
		"iad": {{App: "web", Machines: two}, {App: "api", Machines: two}},
		"ams": {{App: "web", Machines: two}},
	}})
	return file[:len(file)-8]
}

func sealed(body []byte) []byte {
	return binary.BigEndian.AppendUint64(body[:len(body):len(body)], xxh3.Hash(body))
}

// Other releases read the file.
func TestTheFileOfMachinesKeepsItsBytes(t *testing.T) {
	const want = "66697265627265616b206d616368696e657320310a04746573740103696164010377656280e091e1b1bece972f010412" +
		"026d31612551d8945bdea8"
	at := instant.Of(time.Unix(1_700_000_000, 0), 0)
	known := map[fleet.Region][]watch.LastKnown{"iad": {{App: "web", At: at, Machines: packAll(&regionv1.Machine{Id: "m1"})}}}
	if got := hex.EncodeToString(encodeMachines("test", machinesFile{regions: known})); got != want {
		t.Errorf("got %s", got)
	}
}

// A stored file may have a number for each app after the machines.
func TestAFileOfMachinesWithTrailingNumbersOpensWhole(t *testing.T) {
	all, err := decodeMachines(sealed(append(machinesBody(), 2, 1, 0)), "test", instant.Instant{})
	if err != nil {
		t.Fatal(err)
	}
	if got := [3]int{len(all.regions["ams"][0].Machines), len(all.regions["iad"][0].Machines), len(all.regions["iad"][1].Machines)}; got != [3]int{2, 2, 2} {
		t.Errorf("machines: %v", got)
	}
}

func TestPositionsAndDeparturesFollowAllThatThePreviousReleaseReads(t *testing.T) {
	one := packAll(&regionv1.Machine{Id: "m1"})
	want := machinesFile{regions: map[fleet.Region][]watch.LastKnown{
		"iad": {{App: "web", Machines: one}, {App: "api", Machines: one}}, "ams": {{App: "web", Machines: one}}, "nrt": nil,
	}}
	before := encodeMachines("test", want)
	want.regions["iad"][1].AsOf = []claim.Position{{Boot: 3, Sequence: 7}}
	want.departures = map[fleet.Region][]byte{"nrt": []byte("some")}
	file := encodeMachines("test", want)
	if !bytes.HasPrefix(file, before[:len(before)-8]) {
		t.Error("the machines have other bytes")
	}
	got, err := decodeMachines(file, "test", instant.Instant{})
	if diff := cmp.Diff(want, got, cmp.AllowUnexported(machinesFile{}), cmpopts.IgnoreFields(watch.LastKnown{}, "At")); err != nil || diff != "" {
		t.Errorf("error %v (-want +got):\n%s", err, diff)
	}
}

func TestTheFileOfMachinesKeepsTheRemovals(t *testing.T) {
	saved := machinesFile{removals: map[fleet.Region]int64{"iad": 0, "lax": 7}}
	got, err := decodeMachines(encodeMachines("test", saved), "test", instant.Instant{})
	if err != nil || !maps.Equal(got.removals, saved.removals) {
		t.Errorf("got %v, %v", got.removals, err)
	}
}

func FuzzDecodeMachines(f *testing.F) {
	f.Add(machinesBody())
	whole := encodeMachines("test", machinesFile{
		regions:    map[fleet.Region][]watch.LastKnown{"iad": {{App: "web", Machines: packAll(&regionv1.Machine{Id: "m1"}), AsOf: []claim.Position{{Boot: 3, Sequence: 7}}}}},
		removals:   map[fleet.Region]int64{"iad": 7},
		departures: map[fleet.Region][]byte{"iad": []byte("some")},
	})
	f.Add(whole[:len(whole)-8])
	f.Fuzz(func(t *testing.T, body []byte) {
		if all, err := decodeMachines(sealed(body), "test", instant.Instant{}); err != nil && all.regions != nil {
			t.Errorf("machines beside the error %v", err)
		}
	})
}
