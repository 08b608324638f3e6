package gossip

import (
	"bytes"
	"errors"
	"net"
	"testing"

	"golang.org/x/net/ipv4"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
)

// couple starts two nodes. The frames that the second one receives are sent to the channel.
func couple(t *testing.T) (a, b *Mesh, got <-chan string) {
	t.Helper()
	l, frames := newLab(t), make(chan string, 10)
	x := l.node(t, l.config(t, "w0", 10, 1))
	y := (&Node{Name: "w1", OnFrame: func(_ mesh.Peer, _ mesh.Flow, f []byte) { frames <- string(f) }}).Start(t, l.open(t, l.config(t, "w1", 10, 2)))
	Meet(t, x, y)
	b = y.Mesh.(*Mesh)
	<-b.peers.linkOf("w0").announced // it drops packets until then
	return x.Mesh.(*Mesh), b, frames
}

// packet encrypts a frame of class Push as a packet from a to b.
func packet(a *Mesh, frame string) []byte {
	b := append(appendEnvelope(make([]byte, sealedHead, maxDatagram), mesh.Flow{Class: mesh.Push}), frame...)
	return a.peers.linkOf("w1").out.seal(b)
}

func TestAPacketThatWasTouchedIsNotTaken(t *testing.T) {
	a, b, got := couple(t)
	whole := packet(a, "touched")
	for i := range whole {
		for _, bit := range []byte{1, 0x20} {
			bad := bytes.Clone(whole)
			bad[i] ^= bit
			b.receiver.receivePacket(bad)
		}
		b.receiver.receivePacket(whole[:i])
	}
	b.receiver.receivePacket(packet(a, "whole"))
	if f := <-got; f != "whole" {
		t.Errorf("got %q", f)
	}
}

// QUIC reads packets in batches. It gets exactly its own packets, complete and in order.
func TestSealedPacketsAreTakenOutOfABatch(t *testing.T) {
	a, b, got := couple(t)
	socket, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	conn := shareSocket(socket, b.receiver.receivePacket, b.metrics.unsent, b.log).(udpConn)
	for _, p := range [][]byte{packet(a, "1"), {0x40, 1}, {0x80, 2, 2}, packet(a, "2"), {0xc0}, packet(a, "3")} {
		if _, err := conn.WriteTo(p, socket.LocalAddr()); err != nil {
			t.Fatal(err)
		}
	}
	var quic [][]byte
	for len(quic) < 3 {
		ms := make([]ipv4.Message, 8)
		for i := range ms {
			ms[i] = ipv4.Message{Buffers: [][]byte{make([]byte, maxDatagram)}, OOB: make([]byte, 64)}
		}
		n, err := conn.ReadBatch(ms, 0)
		if err != nil || n == 0 {
			t.Fatalf("%d packets, %v", n, err)
		}
		for _, m := range ms[:n] {
			if m.Addr.String() != socket.LocalAddr().String() {
				t.Errorf("a packet from %v", m.Addr)
			}
			quic = append(quic, m.Buffers[0][:m.N])
		}
	}
	if want := [][]byte{{0x40, 1}, {0x80, 2, 2}, {0xc0}}; !bytes.Equal(bytes.Join(quic, nil), bytes.Join(want, nil)) {
		t.Errorf("QUIC got %x, want %x", quic, want)
	}
	for _, want := range []string{"1", "2"} { // the third one may arrive after QUIC's last packet
		if f := <-got; f != want {
			t.Errorf("frame %q, want %q", f, want)
		}
	}
}

func TestAPacketIsTakenOnceInAnyOrder(t *testing.T) {
	a, b, got := couple(t)
	first, second, old := packet(a, "first"), packet(a, "second"), packet(a, "old")
	for _, p := range [][]byte{second, first, second, first, old} {
		b.receiver.receivePacket(p)
	}
	key := a.peers.linkOf("w1").out
	key.sent.Add(replayWindow)
	var later [][]byte // they use every slot of the window again
	for len(later) < 4*replayWindow {
		later = append(later, key.seal(appendEnvelope(make([]byte, sealedHead, maxDatagram), mesh.Flow{Class: 99})))
	}
	for _, p := range append(later, old, packet(a, "last")) {
		b.receiver.receivePacket(p)
	}
	for _, want := range []string{"second", "first", "old", "last"} {
		if f := <-got; f != want {
			t.Fatalf("got %q, want %q", f, want)
		}
	}
}

func TestAForgedNumberBlocksNoPacket(t *testing.T) {
	a, b, got := couple(t)
	whole := packet(a, "whole")
	forged := bytes.Clone(whole)
	forged[9] = 0x7f // a far later number with the same slot
	for _, p := range [][]byte{forged, whole, packet(a, "last")} {
		b.receiver.receivePacket(p)
	}
	if f := <-got; f != "whole" {
		t.Errorf("got %q", f)
	}
}

func TestTooManyForgedPacketsEndTheConnection(t *testing.T) {
	a, b, _ := couple(t)
	l, whole := b.peers.linkOf("w0"), packet(a, "whole")
	forged := bytes.Clone(whole)
	forged[len(forged)-1]++
	l.in.forged.Store(maxForged - 1)
	b.receiver.receivePacket(forged)
	if _, err := l.in.open(whole); !errors.Is(err, errKeyWorn) {
		t.Fatalf("a packet was opened with %v", err)
	}
	b.receiver.receivePacket(whole)
	<-l.done()
}
