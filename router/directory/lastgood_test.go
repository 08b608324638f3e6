package directory_test

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/router/directory"
)

func full(name fleet.Region) *directory.Region {
	r := directory.NewRegion("test", name, at(0))
	g := gen
	r.Merge(directory.Entry{Region: name, Rank: "1", Generation: &g}, at(0))
	r.Merge(directory.Entry{Region: name, Rank: "2", Record: &appreport.Region{
		Name: name, Locality: "eu", SchemaHash: 9, Gateways: []appreport.Gateway{{Node: "w1", Address: "10.0.0.1:7000"}},
		Rank: appreport.Rank{Generation: gen, Timestamp: 5, Reporter: "w1"},
	}}, at(0))
	r.Merge(entry("web", 3, 1), at(0))
	r.Merge(entry("gone", 0, 2), at(0))
	return r
}

// buffer is a file in memory.
type buffer []byte

func (b *buffer) WriteAt(p []byte, off int64) (int, error) {
	*b = append(*b, make([]byte, max(0, int(off)+len(p)-len(*b)))...)
	return copy((*b)[off:], p), nil
}

func file(regions ...*directory.Region) []byte {
	var names []fleet.Region
	for _, r := range regions {
		names = append(names, r.Name())
	}
	return fileOf(names, func(b []byte, name fleet.Region) []byte { return regions[slices.Index(names, name)].AppendSection(b) })
}

func fileOf(names []fleet.Region, section func([]byte, fleet.Region) []byte) []byte {
	var b buffer
	f := directory.File{Fleet: "test", Written: at(0).UnixNano, Heard: at(0).UnixNano}
	if size, err := directory.WriteFile(&b, f, names, section); err != nil || size != int64(len(b)) {
		panic(fmt.Sprint(size, " of ", len(b), " bytes: ", err))
	}
	return b
}

// Other releases read the file. Earlier ones do not pad the length of a section.
func TestFileKeepsItsBytes(t *testing.T) {
	const (
		magic   = "66697265627265616b206469726563746f727920310a"
		begin   = "04746573748080d0e2c6bfce972f8080d0e2c6bfce972f0103696164"
		section = "01000000000000000701310132026575000000000000000901000000" +
			"000000000705027731010277310d31302e302e302e313a37303030000204676f6e650000083030303030303032037765" +
			"620600083030303030303031"
		earlier = magic + "25" + begin + "58" + "b475988badb95c96" + "b749ff5a6f022db8" + section
		want    = magic + "2a" + begin + "d88080808000" + "b475988badb95c96" + "83f2c62fea1d966c" + section
	)
	data, _ := hex.DecodeString(earlier)
	f, refused, err := directory.ReadFile(data, "test", at(0))
	if err != nil || len(refused) > 0 || hex.EncodeToString(file(f.Regions...)) != want {
		t.Errorf("a file without settings: %v, %v", err, refused)
	}
	if got := hex.EncodeToString(file(full("iad"))); got != want {
		t.Errorf("got %s", got)
	}
}

func TestFileComesBackAsItWas(t *testing.T) {
	data := file(full("ams"), full("iad"))
	f, refused, err := directory.ReadFile(data, "test", at(time.Minute))
	if err != nil || len(refused) > 0 {
		t.Fatal(err, refused)
	}
	if diff := cmp.Diff(data, file(f.Regions...)); diff != "" {
		t.Error(diff)
	}
	r := f.Regions[1]
	r.Confirm(confirm(digestOf(r), at(time.Minute)), at(time.Minute))
	if !r.AppStatus("other", at(time.Minute+time.Second)).MayPrune() {
		t.Error("the digest of the rows was not restored")
	}
}

// digestOf returns the digest of the apps in full.
func digestOf(r *directory.Region) appreport.Digest {
	h := appreport.NewHasher("test", r.Name())
	return h.App("web").Add(h.Region(r.Record()))
}

// A last-good file, or a region's part of it, that is cut, flipped, of another format or
// of another fleet.
func TestDamageIsRefusedByNameAndTheRestKept(t *testing.T) {
	data := file(full("ams"), full("iad"))
	for i := range data {
		flipped := bytes.Clone(data)
		flipped[i] ^= 0x10
		f, refused, err := directory.ReadFile(flipped, "test", at(0))
		switch {
		case errors.Is(err, directory.ErrFile):
		case err != nil:
			t.Fatalf("byte %d: %v", i, err)
		case len(refused) != 1 || len(f.Regions) != 1:
			t.Fatalf("byte %d flipped: refused %v, kept %d", i, refused, len(f.Regions))
		}
		cut, refused, err := directory.ReadFile(data[:i], "test", at(0))
		if err == nil && len(refused) == 0 {
			t.Fatalf("cut at %d: taken whole, %d regions", i, len(cut.Regions))
		}
	}
	if _, _, err := directory.ReadFile(data, "other", at(0)); !errors.Is(err, directory.ErrFile) {
		t.Errorf("of another fleet: %v", err)
	}
}

func FuzzReadFile(f *testing.F) {
	f.Add(file(full("iad")))
	f.Add(file())
	f.Add([]byte("firebreak directory 1\n"))
	f.Fuzz(func(t *testing.T, data []byte) {
		got, _, err := directory.ReadFile(data, "test", at(0))
		if err != nil {
			return
		}
		for _, r := range got.Regions {
			r.AppStatus("web", at(time.Second))
			if again := file(r); len(again) == 0 {
				t.Error("a region that was read cannot be written")
			}
		}
	})
}

// A section with a valid checksum can still be invalid, for example if a later version
// wrote it.
func FuzzSection(f *testing.F) {
	f.Add(full("iad").AppendSection(nil))
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, data []byte) {
		sealed := fileOf([]fleet.Region{"iad"}, func([]byte, fleet.Region) []byte { return data })
		got, refused, err := directory.ReadFile(sealed, "test", at(0))
		if err != nil || len(got.Regions)+len(refused) != 1 {
			t.Fatalf("err %v, regions %d, refused %v", err, len(got.Regions), refused)
		}
	})
}
