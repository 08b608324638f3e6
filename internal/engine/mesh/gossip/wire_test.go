package gossip

import (
	"bufio"
	"bytes"
	"encoding/hex"
	"errors"
	"io"
	"net/netip"
	"runtime"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/hashicorp/memberlist"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
)

var (
	goldenCluster = cluster{"acme", "region/iad", Generation{1, 0xdeadbeef}}
	goldenInfo    = nodeInfo{
		node: "w1", incarnation: incarnation{1790000000, 7}, locality: "us-east", gateway: "10.0.0.1:7943",
		address: netip.MustParseAddrPort("10.0.0.1:7946"), protocol: 5,
	}
)

// The messages that doc.go describes. Their bytes change only with the protocol.
func TestWireBytesAreTheDocumentedOnes(t *testing.T) {
	for _, g := range []struct {
		name string
		got  []byte
		want string
	}{
		{"hello", encodeHello(goldenCluster, goldenInfo),
			"0a0461636d65120a726567696f6e2f6961641a08080110effdb6f50d220277312880f7c4d50630073a0775732d656173744005480552" +
				"0d31302e302e302e313a373934365a0d31302e302e302e313a37393433"},
		{"control stream", append([]byte{kindControl}, appendFrame(nil, []byte{controlLeaving, byte(mesh.Draining)})...), "01 02 0205"},
		{"envelope", appendEnvelope(nil, mesh.Flow{Class: mesh.Push}), "01 00"},
		{"envelope of a shard", appendEnvelope(nil, mesh.Flow{Shard: "iad", Class: mesh.Sync}), "02 03 696164"},
		{"frame", appendFrame(nil, bytes.Repeat([]byte{0xaa}, 200))[:4], "c801 aaaa"},
		{"metadata", encodeMeta(mesh.Restarting, goldenInfo),
			"04 220277312880f7c4d50630073a0775732d65617374520d31302e302e302e313a373934365a0d31302e302e302e313a37393433"},
	} {
		if got, want := hex.EncodeToString(g.got), strings.ReplaceAll(g.want, " ", ""); got != want {
			t.Errorf("%s:\n got %s\nwant %s", g.name, got, want)
		}
	}
}

func TestHelloSurvivesTheWire(t *testing.T) {
	got, odd, refused := decodeHello(goldenCluster, encodeHello(goldenCluster, goldenInfo))
	if refused != nil || odd || got != goldenInfo {
		t.Errorf("got %+v, unknown fields %v, %v; want %+v", got, odd, refused, goldenInfo)
	}
	s, about, err := decodeMeta("w1", encodeMeta(mesh.Draining, goldenInfo))
	about.protocol = goldenInfo.protocol // only a hello carries it
	if err != nil || s != mesh.Draining || about != goldenInfo {
		t.Errorf("metadata gave %v %+v, %v", s, about, err)
	}
	if _, _, err := decodeMeta("w2", encodeMeta(mesh.Alive, goldenInfo)); err == nil {
		t.Error("metadata of w1 was taken for w2")
	}
}

func TestTheLargestMetadataFits(t *testing.T) {
	big := nodeInfo{
		node: "w123456789012345678901234567890123456789012345678901234567890ab", incarnation: incarnation{1<<64 - 1, 1<<64 - 1},
		locality: strings.Repeat("l", 32), gateway: strings.Repeat("g", maxHostPort),
		address: netip.MustParseAddrPort("[ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff]:65535"),
	}
	if n := len(encodeMeta(mesh.Alive, big)); n > memberlist.MetaMaxSize {
		t.Errorf("%d bytes, and memberlist panics above %d", n, memberlist.MetaMaxSize)
	}
}

// A stream that ends within a frame gives an error and no part of the frame.
func TestAStreamCutAnywhereGivesNoHalfFrame(t *testing.T) {
	stream := appendFrame(appendFrame(nil, []byte("first")), bytes.Repeat([]byte("x"), 300))
	for cut := range len(stream) {
		r := bufio.NewReader(iotest.OneByteReader(bytes.NewReader(stream[:cut])))
		for {
			frame, err := readFrame(r, mesh.MaxFrame)
			if err != nil {
				if clean := cut == 0 || cut == 6; clean != errors.Is(err, io.EOF) {
					t.Errorf("cut at %d: %v", cut, err)
				}
				break
			}
			if string(frame) != "first" {
				t.Errorf("cut at %d: frame of %d bytes", cut, len(frame))
			}
		}
	}
}

// A length over the limit is refused before memory is allocated for it.
func TestALengthAloneTakesNoMemory(t *testing.T) {
	lie := appendLength(nil, mesh.MaxFrame)
	const runs = 100
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for range runs {
		readFrame(bufio.NewReader(bytes.NewReader(lie)), mesh.MaxFrame)
	}
	runtime.ReadMemStats(&after)
	if allocated := (after.TotalAlloc - before.TotalAlloc) / runs; allocated > mesh.MaxFrame/8 {
		t.Errorf("%d bytes for a frame that never comes", allocated)
	}
}

func FuzzHello(f *testing.F) {
	f.Add(encodeHello(goldenCluster, goldenInfo))
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, b []byte) {
		about, _, refused := decodeHello(goldenCluster, b)
		if refused != nil {
			if refused.Reason == "" || refused.Code == 0 {
				t.Fatalf("refused without a reason: %+v", refused)
			}
			return
		}
		if !about.address.IsValid() || about.node == "" || about.incarnation.boot == 0 {
			t.Fatalf("accepted %+v", about)
		}
		again, _, refused := decodeHello(goldenCluster, encodeHello(goldenCluster, about))
		if refused != nil || again != about {
			t.Fatalf("%+v came back as %+v, %v", about, again, refused)
		}
	})
}

func FuzzMeta(f *testing.F) {
	f.Add("w1", encodeMeta(mesh.Alive, goldenInfo))
	f.Fuzz(func(t *testing.T, name string, b []byte) {
		if _, about, err := decodeMeta(name, b); err == nil && string(about.node) != name {
			t.Fatalf("metadata of %q taken for %q", about.node, name)
		}
	})
}

func FuzzEnvelope(f *testing.F) {
	f.Add(append(appendEnvelope(nil, mesh.Flow{Shard: "iad", Class: mesh.Push}), "frame"...))
	f.Add(appendEnvelope(nil, mesh.Flow{Class: classMembership}))
	f.Fuzz(func(t *testing.T, b []byte) {
		flow, frame, err := openEnvelope(b)
		if err != nil {
			return
		}
		if flow.Class != classMembership && checkFlow(flow) != nil {
			t.Fatalf("flow %+v was taken", flow)
		}
		if got := append(appendEnvelope(nil, flow), frame...); !bytes.Equal(got, b) {
			t.Fatalf("%x came back as %x", b, got)
		}
	})
}

func FuzzFrames(f *testing.F) {
	f.Add(appendFrame(appendFrame(nil, []byte("frame")), nil))
	f.Add(appendLength(nil, mesh.MaxFrame))
	f.Fuzz(func(t *testing.T, b []byte) {
		r, total := bufio.NewReader(bytes.NewReader(b)), 0
		for {
			frame, err := readFrame(r, maxEnvelope)
			if err != nil {
				break
			}
			total += len(frame)
		}
		if total > len(b) {
			t.Fatalf("%d bytes of frames from %d bytes", total, len(b))
		}
	})
}

// The length of a shard's name comes from the peer.
func TestEnvelopeOfAShardThatIsTooLongIsRefused(t *testing.T) {
	for _, length := range []byte{maxShard + 1, 253, 254, 255} {
		b := append([]byte{byte(mesh.Push), length}, make([]byte, 300)...)
		if f, _, err := openEnvelope(b); err == nil {
			t.Errorf("a shard of %d bytes was read as one of %d", length, len(f.Shard))
		}
	}
}
