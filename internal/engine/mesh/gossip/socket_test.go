package gossip

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	quicgo "github.com/quic-go/quic-go"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
)

// refusing is a socket that fails to send on request.
type refusing struct {
	net.PacketConn
	with atomic.Pointer[error]
}

func (c *refusing) WriteTo(b []byte, to net.Addr) (int, error) {
	if err := c.with.Load(); err != nil {
		return 0, *err
	}
	return c.PacketConn.WriteTo(b, to)
}

func TestPacketsThatTheHostRefusesCountAsLost(t *testing.T) {
	for _, errno := range []syscall.Errno{syscall.EPERM, syscall.ENETUNREACH, syscall.EHOSTUNREACH, syscall.ENOBUFS, syscall.EINVAL, syscall.EIO} {
		t.Run(errno.Error(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSky(t)
				var socket *refusing
				a := s.start(t, 0, 10, func(c *Config) {
					socket = &refusing{PacketConn: c.Conn}
					c.Conn = socket
				})
				s.start(t, 1, 10, nil)
				time.Sleep(5 * time.Second)
				expect(t, "at first", a, "n1", mesh.Alive, true)
				before := a.Mesh.(*Mesh).peers.linkOf("n1")
				var err error = &net.OpError{Op: "write", Net: "udp", Err: os.NewSyscallError("sendmsg", errno)}
				socket.with.Store(&err)
				for _, size := range []int{10, 10 << 10} {
					if err := a.Send("n1", mesh.Flow{Class: mesh.Push}, make([]byte, size)); err != nil {
						t.Error(err)
					}
				}
				time.Sleep(time.Second)
				socket.with.Store(nil)
				time.Sleep(5 * time.Second)
				expect(t, "a second without a route later", a, "n1", mesh.Alive, true)
				if a.Mesh.(*Mesh).peers.linkOf("n1") != before {
					t.Error("the connection was lost")
				}
				if testutil.ToFloat64(a.Mesh.(*Mesh).metrics.unsent) == 0 {
					t.Error("no packet was counted")
				}
			})
		})
	}
}

// measured is a UDP socket that records the size of the largest packet.
type measured struct {
	*net.UDPConn
	largest atomic.Int64
}

func (c *measured) WriteMsgUDP(b, oob []byte, to *net.UDPAddr) (n, oobn int, err error) {
	for n := int64(len(b)); ; {
		if was := c.largest.Load(); n <= was || c.largest.CompareAndSwap(was, n) {
			return c.UDPConn.WriteMsgUDP(b, oob, to)
		}
	}
}

// The MTU of a path can shrink at any time to 1,280 bytes, the minimum for IPv6.
func TestPacketsNeverOutgrowTheSmallestPath(t *testing.T) {
	t.Setenv("QUIC_GO_DISABLE_GSO", "true") // so that each call sends one packet
	l := newLab(t)
	udp, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	socket, got := &measured{UDPConn: udp}, make(chan int, 1)
	cfg := l.config(t, "w0", 10, 1)
	cfg.Conn = socket
	a := l.node(t, cfg)
	b := (&Node{Name: "w1", OnFrame: func(_ mesh.Peer, _ mesh.Flow, f []byte) { got <- len(f) }}).Start(t, l.open(t, l.config(t, "w1", 10, 2)))
	Meet(t, a, b)
	frames := 20
	if testing.Short() {
		frames = 2
	}
	for range frames {
		if err := a.Send("w1", mesh.Flow{Class: mesh.Push}, make([]byte, 1<<20)); err != nil {
			t.Fatal(err)
		}
		<-got
	}
	if n := socket.largest.Load(); n > 1280-48 {
		t.Errorf("a packet had %d bytes", n)
	}
}

func TestASmallBufferIsReported(t *testing.T) {
	l := newLab(t)
	m := l.open(t, l.config(t, "w0", 10, 1))
	socket := l.sockets[m].(*net.UDPConn)
	if err := socket.SetReadBuffer(100 << 10); err != nil {
		t.Fatal(err)
	}
	if size := m.SmallBuffer(); size != 0 {
		t.Fatalf("a buffer of %d bytes is reported before it has overflowed", size)
	}
	for sent := 0; m.SmallBuffer() == 0 && sent < 100_000; sent++ {
		if _, err := socket.WriteTo(make([]byte, 1200), socket.LocalAddr()); err != nil {
			t.Fatal(err)
		}
	}
	if size := m.SmallBuffer(); size != 200<<10 {
		t.Fatalf("a small buffer of %d bytes", size)
	}
	file, err := os.ReadFile("../../../../deploy/systemd/raise-buffers")
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(string(file), "\nwant="+strconv.Itoa(WantBuffer)+"\n") {
		t.Errorf("the package does not raise the limits to %d", WantBuffer)
	}
}

func TestALastingAlarmIsLoggedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, log := newSky(t), &lines{}
		s.start(t, 0, 10, nil)
		s.start(t, 1, 10, func(c *Config) {
			c.Logger = slog.New(slog.NewTextHandler(log, nil))
			c.Seeds = []string{s.addr(0), "gone:port", "10.0.0.77:7946"}
			c.PeersFile = filepath.Join(t.TempDir(), "gone", "peers")
		})
		time.Sleep(10 * time.Minute)
		for _, text := range []string{"cannot resolve seed address", "10.0.0.77", "cannot write the file of known peers"} {
			if n := strings.Count(log.String(), text); n == 0 || n > 2 {
				t.Errorf("%q was logged %d times in ten minutes:\n%s", text, n, log)
			}
		}
	})
}

func TestACrashedPeerSaysSoWhenItIsBackAndAsked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSky(t)
		file := filepath.Join(t.TempDir(), "peers")
		a := s.start(t, 0, 10, nil)
		b := s.start(t, 1, 10, func(c *Config) { c.PeersFile = file })
		time.Sleep(10 * time.Second) // the file with its key is written within two checks
		expect(t, "at first", a, "n1", mesh.Alive, true)
		s.Kill(b.Mesh)
		conn, err := s.net.Listen(netip.MustParseAddrPort(s.addr(1)))
		if err != nil {
			t.Fatal(err)
		}
		cfg := s.config(t, "n1", 11, 11)
		cfg.Conn, cfg.PeersFile = conn, file
		s.open(t, cfg) // its Run was not called, so it dials nobody
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := a.Ask(ctx, "n1", make([]byte, 100)); err == nil || ctx.Err() != nil {
			t.Errorf("a question to the new process: %v", err)
		}
		expect(t, "asked", a, "n1", mesh.Suspected, false)
		if testutil.ToFloat64(a.Mesh.(*Mesh).metrics.closed.WithLabelValues("crashed")) == 0 {
			t.Error("the connection did not end by the word of the new process")
		}
	})
}

func TestALongReasonReachesThePeer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSky(t)
		a, b := s.start(t, 0, 10, nil), s.start(t, 1, 10, nil)
		time.Sleep(5 * time.Second)
		l := b.Mesh.(*Mesh).peers.linkOf("n0")
		a.Mesh.(*Mesh).Drop("n1", strings.Repeat("odd ", 1000))
		time.Sleep(time.Second)
		end, ok := errors.AsType[*quicgo.ApplicationError](context.Cause(l.conn.Context()))
		if !ok || !strings.HasPrefix(end.ErrorMessage, "odd odd") {
			t.Errorf("the peer heard %v", context.Cause(l.conn.Context()))
		}
	})
}
