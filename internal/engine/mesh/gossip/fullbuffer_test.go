//go:build integration

package gossip

import (
	"log/slog"
	"net"
	"os/exec"
	"runtime"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"golang.org/x/sys/unix"

	"github.com/firebreak-dev/firebreak/internal/testkit/need"
)

// Packets for a host that does not answer ARP stay in the send buffer for seconds. A send that waited
// for room would wait that long, and drop nothing.
func TestAFullSendBufferDropsPackets(t *testing.T) {
	runtime.LockOSThread() // never unlocked, so the thread ends with the test, and its network too
	need.Program(t, "ip")
	if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
		need.Missing(t, "the privilege to make a network namespace: %v", err)
	}
	const script = "ip link add v0 type veth peer name v1 && ip addr add 192.0.2.1/24 dev v0 && ip link set v0 up && ip link set v1 up"
	if out, err := exec.Command("sh", "-c", script).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	udp, err := net.ListenUDP("udp", nil)
	if err != nil {
		t.Fatal(err)
	}
	defer udp.Close()
	if err := udp.SetWriteBuffer(16 << 10); err != nil {
		t.Fatal(err)
	}
	unsent := prometheus.NewCounter(prometheus.CounterOpts{Name: "unsent"})
	socket := shareSocket(udp, nil, unsent, slog.New(slog.DiscardHandler))
	const packets = 40
	for range packets {
		if _, err := socket.WriteTo(make([]byte, 1000), &net.UDPAddr{IP: net.IPv4(192, 0, 2, 2), Port: 7946}); err != nil {
			t.Fatal(err)
		}
	}
	if n := testutil.ToFloat64(unsent); n == 0 || n == packets {
		t.Errorf("%v of %d packets were dropped, want those that did not fit", n, packets)
	}
}
