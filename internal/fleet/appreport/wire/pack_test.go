package wire

import (
	"testing"

	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
)

func TestPackedEntriesAreLimited(t *testing.T) {
	for size, fits := range map[int]bool{maxUnpacked - 100: true, maxUnpacked: false} {
		packed, err := PackEntries([]*globalv1.DirectoryEntry{{Rank: make([]byte, size)}})
		if err != nil {
			t.Fatal(err)
		}
		if got, err := UnpackEntries(packed); (err == nil) != fits || fits && len(got[0].GetRank()) != size {
			t.Errorf("a rank of %d bytes: %v", size, err)
		}
	}
}

func FuzzUnpackEntries(f *testing.F) {
	packed, _ := PackEntries([]*globalv1.DirectoryEntry{{Region: "iad", Presence: &globalv1.Presence{App: "web"}}})
	f.Add(packed)
	f.Add(packed[:len(packed)-1])
	f.Fuzz(func(t *testing.T, data []byte) {
		if entries, err := UnpackEntries(data); err != nil && entries != nil {
			t.Errorf("%d entries and %v", len(entries), err)
		}
	})
}
