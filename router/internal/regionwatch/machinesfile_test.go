package regionwatch

import (
	"bytes"
	"encoding/binary"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/firebreak-dev/firebreak/internal/fleet"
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
	file := encodeMachines("test", machinesFile{regions: map[fleet.Region]watch.Saved{
		"iad": {Apps: []watch.LastKnown{{App: "web", Machines: two}, {App: "api", Machines: two, Untried: true}}, Marks: []byte("some")},
		"ams": {Apps: []watch.LastKnown{{App: "web", Machines: two}}},
	}, removals: map[fleet.Region]int64{"iad": 7}})
	return file[:len(file)-8]
}

func sealed(body []byte) []byte {
	return binary.BigEndian.AppendUint64(body[:len(body):len(body)], xxh3.Hash(body))
}

// Parts of a stored file: machine m1 of web in iad, a removal of lax, and a section that the reader skips.
const (
	storedMachines  = "firebreak machines 1\n\x04test\x01\x03iad\x01\x03web\x80\xe0\x91\xe1\xb1\xbe\xce\x97\x2f\x01\x04\x12\x02m1"
	storedRemovals  = "removals\n\x01\x03lax\x0e"
	storedPositions = "positions 1\n\x01\x03\x07\x01\x03iad\x04some"
)

func TestTheFileOfMachinesKeepsItsBytes(t *testing.T) {
	web := watch.LastKnown{App: "web", At: instant.Of(time.Unix(1_700_000_000, 0), 0), Machines: packAll(&regionv1.Machine{Id: "m1"})}
	got := encodeMachines("test", machinesFile{
		regions:  map[fleet.Region]watch.Saved{"iad": {Apps: []watch.LastKnown{web}, Marks: []byte("some")}},
		removals: map[fleet.Region]int64{"lax": 7},
	})
	if !bytes.Equal(got, sealed([]byte(storedMachines+storedRemovals+"marks 1\n\x04some\x00"))) {
		t.Errorf("got %q", got)
	}
}

func TestAStoredFileOpensWhateverFollowsItsMachines(t *testing.T) {
	for rest, want := range map[string]struct {
		removal int64
		marks   string
	}{
		"":                                       {},
		"\x02":                                   {},
		storedPositions:                          {},
		storedRemovals + storedPositions:         {removal: 7},
		storedRemovals + "marks 1\n\x04some\x00": {7, "some"},
	} {
		got, err := decodeMachines(sealed([]byte(storedMachines+rest)), "test", instant.Instant{})
		iad := got.regions["iad"]
		if err != nil || len(iad.Apps) != 1 || !slices.Equal(iad.Apps[0].Machines, packAll(&regionv1.Machine{Id: "m1"})) {
			t.Errorf("%q: got %v, %v", rest, iad.Apps, err)
		}
		if got.removals["lax"] != want.removal || string(iad.Marks) != want.marks {
			t.Errorf("%q: got the removals %v and the marks %q", rest, got.removals, iad.Marks)
		}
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
	f.Add([]byte(storedMachines + storedRemovals + storedPositions))
	f.Fuzz(func(t *testing.T, body []byte) {
		if all, err := decodeMachines(sealed(body), "test", instant.Instant{}); err != nil && all.regions != nil {
			t.Errorf("machines beside the error %v", err)
		}
	})
}
