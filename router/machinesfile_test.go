package router

import (
	"encoding/binary"
	"testing"

	"github.com/zeebo/xxh3"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/directory"
	"github.com/firebreak-dev/firebreak/router/watch"
)

// machinesBody returns a file of three apps, without its checksum.
func machinesBody() []byte {
	two := []*regionv1.Machine{{Id: "m1"}, {Id: "m2"}}
	file := encodeMachines("test", map[fleet.Region][]watch.LastKnown{
		"iad": {{App: "web", Machines: two, Untried: 1}, {App: "api", Machines: two}},
		"ams": {{App: "web", Machines: two, Untried: 2}},
	})
	return file[:len(file)-8]
}

func sealed(body []byte) []byte {
	return binary.BigEndian.AppendUint64(body[:len(body):len(body)], xxh3.Hash(body))
}

func TestTheFileOfMachinesSaysWhichAreUntried(t *testing.T) {
	body := machinesBody()
	for name, c := range map[string]struct {
		body []byte
		want [3]int
	}{"of this release": {body, [3]int{1, 0, 2}}, "of an older one": {body[:len(body)-3], [3]int{}}} {
		all, err := decodeMachines(sealed(c.body), "test", directory.Instant{})
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if got := [3]int{all["iad"][0].Untried, all["iad"][1].Untried, all["ams"][0].Untried}; got != c.want {
			t.Errorf("%s: untried %v, want %v", name, got, c.want)
		}
	}
}

func FuzzDecodeMachines(f *testing.F) {
	f.Add(machinesBody())
	f.Fuzz(func(t *testing.T, body []byte) {
		all, _ := decodeMachines(sealed(body), "test", directory.Instant{})
		for _, lasts := range all {
			for _, l := range lasts {
				if l.Untried < 0 || l.Untried > len(l.Machines) {
					t.Errorf("%d of %d machines are untried", l.Untried, len(l.Machines))
				}
			}
		}
	})
}
