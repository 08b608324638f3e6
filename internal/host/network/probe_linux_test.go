package network

import (
	"net"
	"net/netip"
	"testing"
	"time"
)

// The kernel completes a handshake if this process stalls, so the program may see some attempts.
func TestAProgramDoesNotSeeThatItsPortIsTried(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	open := 0
	for range 50 {
		if Probe(t.Context(), l.Addr().String(), time.Minute) == nil {
			open++
		}
	}
	last, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer last.Close()
	for range open {
		conn, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if conn.RemoteAddr().String() == last.LocalAddr().String() {
			return
		}
	}
	t.Errorf("the program has accepted all %d attempts that found its port open", open)
}

func TestListenerNamesTheSocketThatHasAPort(t *testing.T) {
	for _, bind := range []string{"127.0.0.1:0", "0.0.0.0:0", ":0"} {
		l, err := net.Listen("tcp", bind)
		if err != nil {
			t.Fatal(err)
		}
		at := netip.AddrPortFrom(netip.MustParseAddr("127.0.0.1"), l.Addr().(*net.TCPAddr).AddrPort().Port())
		first := Listener(at)
		if again := Listener(at); first == 0 || again != first {
			t.Errorf("%s: the listener is %d, and then %d", bind, first, again)
		}
		l.Close()
		if got := Listener(at); got == first {
			t.Errorf("%s: the closed socket still has the port", bind)
		}
	}
}
