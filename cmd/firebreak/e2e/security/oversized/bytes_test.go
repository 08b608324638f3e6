//go:build integration

package oversized

import (
	"bytes"
	"crypto/tls"
	"io"
	"net"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/serve/join/renewal"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

// endless sends more bytes than a process has memory. Most ports hang up, and DNS refuses one message after another.
func endless(t *testing.T, conn net.Conn) {
	defer conn.Close()
	harness.Check(t, conn.SetDeadline(time.Now().Add(harness.Patience)))
	go func() { _, _ = io.Copy(io.Discard, conn) }() // ends with the connection
	chunk := bytes.Repeat([]byte{0x7f}, 1<<20)       // a long length, and no end of a line
	for range 200 {
		if _, err := conn.Write(chunk); err != nil {
			return
		}
	}
}

func floodTCP(t *testing.T, p *process, addresses ...string) {
	for _, address := range addresses {
		conn, err := net.Dial("tcp", address)
		harness.Check(t, err)
		endless(t, conn)
	}
	p.survives(t, "endless bytes")
}

// floodJoin calls as a host without a certificate does.
func floodJoin(t *testing.T, p *process) {
	config := &tls.Config{InsecureSkipVerify: true, NextProtos: []string{rpc.JoinProtocol}}
	conn, err := tls.Dial("tcp", renewal.AddressesOf(p.file).GetGrpc(), config)
	harness.Check(t, err)
	endless(t, conn)
	p.survives(t, "an endless request to join")
}

func floodUDP(t *testing.T, p *process, address string) {
	conn, err := net.Dial("udp", address)
	harness.Check(t, err)
	defer conn.Close()
	for b := range 256 {
		_, err := conn.Write(bytes.Repeat([]byte{byte(b)}, 65_000))
		harness.Check(t, err)
	}
	p.survives(t, "datagrams")
}
