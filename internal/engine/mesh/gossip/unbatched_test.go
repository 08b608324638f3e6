//go:build !race

// quic-go records without a lock that an interface does not support segmentation. The race
// detector would report that.

package gossip

import (
	"net"
	"os"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
)

// unbatched is a UDP socket on an interface without support for segmentation.
type unbatched struct {
	*net.UDPConn
	refused atomic.Int64
}

func (c *unbatched) WriteMsgUDP(b, oob []byte, to *net.UDPAddr) (n, oobn int, err error) {
	if isSegmented(oob) {
		c.refused.Add(1)
		return 0, 0, &net.OpError{Op: "write", Net: "udp", Err: os.NewSyscallError("sendmsg", syscall.EIO)}
	}
	return c.UDPConn.WriteMsgUDP(b, oob, to)
}

func TestAnInterfaceWithoutBatchesGetsPacketsOneByOne(t *testing.T) {
	l := newLab(t)
	udp, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	socket, got := &unbatched{UDPConn: udp}, make(chan int, 1)
	cfg := l.config(t, "w0", 10, 1)
	cfg.Conn = socket
	a := l.node(t, cfg)
	b := (&Node{Name: "w1", OnFrame: func(_ mesh.Peer, _ mesh.Flow, f []byte) { got <- len(f) }}).Start(t, l.open(t, l.config(t, "w1", 10, 2)))
	Meet(t, a, b)
	if err := a.Send("w1", mesh.Flow{Class: mesh.Push}, make([]byte, 1<<20)); err != nil {
		t.Fatal(err)
	}
	if n := <-got; n != 1<<20 {
		t.Errorf("%d bytes arrived", n)
	}
	if n := socket.refused.Load(); n > 20 {
		t.Errorf("%d batches were tried", n)
	}
}
