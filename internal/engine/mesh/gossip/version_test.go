package gossip

import (
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
)

func peerOf(n *Node, name record.Node) mesh.Peer {
	for _, p := range n.Peers() {
		if p.Node == name {
			return p
		}
	}
	return mesh.Peer{}
}

func TestPeersLearnEachOthersVersionAndProtocol(t *testing.T) {
	l := newLab(t)
	start := func(name record.Node, protocol uint32) *Node {
		cfg := l.config(t, name, 10, 1)
		cfg.Version = "version of " + string(name)
		m := l.open(t, cfg)
		info := *m.self.info.Load()
		info.protocol = protocol
		m.self.info.Store(&info)
		return (&Node{Name: name}).Start(t, m)
	}
	sender, same, newer := start("w0", protocolMax), start("w1", protocolMax), start("w2", protocolMax+1)
	Meet(t, sender, same, newer)
	for _, n := range []*Node{same, newer} {
		Until(t, string(n.Name)+" has the version", func() bool { return peerOf(n, "w0").Version == "version of w0" })
	}
	if got := [2]uint32{peerOf(sender, "w1").Protocol, peerOf(sender, "w2").Protocol}; got != [2]uint32{protocolMax, protocolMax + 1} {
		t.Errorf("the sender knows the protocols %v", got)
	}
}

func FuzzVersion(f *testing.F) {
	f.Add([]byte("1.2.3"))
	f.Add([]byte("\x1b[2J\xff\n" + strings.Repeat("ü", 100)))
	f.Fuzz(func(t *testing.T, b []byte) {
		got := readVersion(b)
		if len(got) > maxVersion || strings.ContainsFunc(got, func(r rune) bool { return r < ' ' || r > '~' }) {
			t.Errorf("%q became %q", b, got)
		}
	})
}
