package link

import (
	"io"
	"net"
	"testing"
	"time"
)

// relayed returns a relay, and both ends of a connection through it that has carried a byte.
func relayed(t *testing.T, roundTrip time.Duration) (r *Relay, client, server net.Conn) {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	lis, err := net.Listen("tcp", "127.0.0.1:0")
	must(err)
	r, err = OpenRelay(t.Context(), lis.Addr().String(), roundTrip)
	must(err)
	ended := make(chan struct{})
	go func() { r.Run(t.Context()); close(ended) }()
	client, err = net.Dial("tcp", r.Addr())
	must(err)
	server, err = lis.Accept()
	must(err)
	t.Cleanup(func() { r.Close(); <-ended; lis.Close(); client.Close(); server.Close() })
	for _, way := range [][2]net.Conn{{client, server}, {server, client}} {
		_, err = way[0].Write([]byte{1})
		must(err)
		_, err = way[1].Read(make([]byte, 1))
		must(err)
	}
	return r, client, server
}

func TestARelayAddsItsRoundTripAndAResetEndsBothSides(t *testing.T) {
	const roundTrip = 80 * time.Millisecond
	begun := time.Now()
	r, client, server := relayed(t, roundTrip)
	if took := time.Since(begun); took < roundTrip {
		t.Errorf("a round trip took %v", took)
	}
	r.Reset()
	for _, c := range []net.Conn{client, server} {
		if _, err := c.Read(make([]byte, 1)); err != io.EOF {
			t.Errorf("after the reset: %v", err)
		}
	}
}

func TestASilentRelayPassesOnNeitherBytesNorTheEnd(t *testing.T) {
	r, client, server := relayed(t, 0)
	r.Silence()
	client.Write([]byte{2})
	client.Close()
	server.SetReadDeadline(time.Now().Add(100 * time.Millisecond))
	_, err := server.Read(make([]byte, 1))
	if e, ok := err.(net.Error); !ok || !e.Timeout() {
		t.Errorf("the server's read ended with %v, want its timeout", err)
	}
}
