package gossip

import (
	"errors"
	"net"
	"os"
	"testing"
	"time"
	"unsafe"

	"golang.org/x/net/ipv4"
	"golang.org/x/sys/unix"
)

func openRawSocket(t *testing.T, ip string) (*rawSocket, *net.UDPConn) {
	t.Helper()
	udp, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.ParseIP(ip)})
	if err != nil {
		t.Fatalf("this host lacks %s: %v", ip, err)
	}
	t.Cleanup(func() { _ = udp.Close() })
	conn, err := udp.SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	_ = udp.SetReadDeadline(time.Now().Add(time.Minute))
	return &rawSocket{conn: conn}, udp
}

func emptyMessages(n int) (ms []ipv4.Message) {
	for range n {
		ms = append(ms, ipv4.Message{Buffers: [][]byte{make([]byte, 100)}, OOB: make([]byte, 128)})
	}
	return ms
}

func TestARawSocketDeliversPacketsWithTheirSender(t *testing.T) { deliverPackets(t, "127.0.0.1") }

func deliverPackets(t *testing.T, ip string) {
	sender, from := openRawSocket(t, ip)
	receiver, to := openRawSocket(t, ip)
	missing := map[string]bool{}
	for size := range 2*maxBatch + 1 {
		packet := "abcdefghijklmnopqrstuvwxyz"[:size]
		missing[packet] = true
		if err := sender.write([]byte(packet), nil, to.LocalAddr().(*net.UDPAddr)); err != nil {
			t.Fatal(err)
		}
	}
	for ms := emptyMessages(maxBatch + 1); len(missing) > 0; {
		n, err := receiver.read(ms, 0)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range ms[:n] {
			packet := string(m.Buffers[0][:m.N])
			if !missing[packet] || m.NN != 0 || m.Addr.String() != from.LocalAddr().String() {
				t.Fatalf("unexpected packet %q from %v with %d control bytes", packet, m.Addr, m.NN)
			}
			delete(missing, packet)
		}
	}
}

func TestARawSocketPassesControlMessagesBothWays(t *testing.T) {
	s, udp := openRawSocket(t, "127.0.0.1")
	if err := ipv4.NewPacketConn(udp).SetControlMessage(ipv4.FlagDst, true); err != nil {
		t.Fatal(err)
	}
	source := ipv4.ControlMessage{Src: net.IPv4(127, 0, 0, 2)}
	if err := s.write([]byte("x"), source.Marshal(), udp.LocalAddr().(*net.UDPAddr)); err != nil {
		t.Fatal(err)
	}
	ms := emptyMessages(1)
	if _, err := s.read(ms, 0); err != nil {
		t.Fatal(err)
	}
	var got ipv4.ControlMessage
	err := got.Parse(ms[0].OOB[:ms[0].NN])
	if err != nil || got.Dst.String() != "127.0.0.1" || !ms[0].Addr.(*net.UDPAddr).IP.Equal(source.Src) {
		t.Errorf("packet from %v to %v: %v", ms[0].Addr, got.Dst, err)
	}
}

func TestARawSocketReturnsTheErrorsThatQUICLooksFor(t *testing.T) {
	s, udp := openRawSocket(t, "127.0.0.1")
	self := udp.LocalAddr().(*net.UDPAddr)
	if err := s.write(make([]byte, 1<<16), nil, self); !errors.Is(err, unix.EMSGSIZE) {
		t.Errorf("large packet: %v", err)
	}
	_ = udp.SetReadDeadline(time.Unix(1, 0))
	if _, err := s.read(emptyMessages(1), 0); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("read after the deadline: %v", err)
	}
	_ = udp.Close()
	if _, err := s.read(emptyMessages(1), 0); !errors.Is(err, net.ErrClosed) {
		t.Errorf("read after close: %v", err)
	}
	if err := s.write(nil, nil, self); !errors.Is(err, net.ErrClosed) {
		t.Errorf("write after close: %v", err)
	}
}

func TestALinkLocalAddressKeepsItsInterface(t *testing.T) {
	var s rawSocket
	for _, zone := range []string{"lo", "1", "lo"} {
		a := s.encode(&net.UDPAddr{IP: net.ParseIP("fe80::1"), Port: 7946, Zone: zone})
		index := (*unix.RawSockaddrInet6)(unsafe.Pointer(&a)).Scope_id
		if got := s.decode(&a).String(); index != 1 || got != "[fe80::1%lo]:7946" {
			t.Errorf("zone %s: interface %d, address %s", zone, index, got)
		}
	}
}
