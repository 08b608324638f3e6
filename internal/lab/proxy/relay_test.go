package proxy_test

import (
	"io"
	"net"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/lab/proxy"
	"github.com/firebreak-dev/firebreak/internal/lab/routertest"
)

func TestARelayDelaysBothDirections(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	lis, err := net.Listen("tcp", "127.0.0.1:0")
	must(err)
	defer lis.Close()
	relay, err := proxy.OpenRelay(lis.Addr().String())
	must(err)
	routertest.Run(t, relay.Run)
	client, err := net.Dial("tcp", relay.Addr)
	must(err)
	defer client.Close()
	router, err := lis.Accept()
	must(err)
	defer router.Close()
	relay.SetRoundTrip(80 * time.Millisecond)
	for _, way := range [][2]net.Conn{{client, router}, {router, client}} {
		sent := time.Now()
		_, err := way[0].Write([]byte{1})
		must(err)
		_, err = io.ReadFull(way[1], []byte{0})
		must(err)
		if took := time.Since(sent); took < 40*time.Millisecond { // load can only make it longer
			t.Errorf("a byte took %v", took)
		}
	}
}
