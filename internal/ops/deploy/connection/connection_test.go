package connection

import (
	"fmt"
	"net"
	"os"
	"slices"
	"testing"

	"github.com/vishvananda/netlink"
)

func TestOnlyAConnectionWithAnOpenRequestIsBusy(t *testing.T) {
	listener := &netlink.InetDiagTCPInfoResp{InetDiagMsg: &netlink.Socket{State: netlink.TCP_LISTEN, ID: netlink.SocketID{SourcePort: 80}}}
	waiting := netlink.TCPInfo{Last_data_recv: 20_000, Last_data_sent: 20_010, Bytes_received: 9, Bytes_sent: 9}
	for name, c := range map[string]struct {
		port uint16
		from string
		info netlink.TCPInfo
		want bool
	}{
		"the client waits":        {80, "10.0.0.1", waiting, true},
		"for its first answer":    {80, "10.0.0.1", netlink.TCPInfo{Last_data_recv: 20_000, Last_data_sent: 20_000, Bytes_received: 9}, true},
		"an answer streams":       {80, "10.0.0.1", netlink.TCPInfo{Last_data_recv: 20_000, Last_data_sent: 500, Bytes_sent: 9}, true},
		"the client reads slowly": {80, "10.0.0.1", netlink.TCPInfo{Last_data_recv: 20_000, Last_data_sent: 9_000, Bytes_sent: 9, Notsent_bytes: 9}, true},
		"it is kept alive":        {80, "10.0.0.1", netlink.TCPInfo{Last_data_recv: 20_000, Last_data_sent: 20_000, Bytes_received: 9, Bytes_sent: 9}, false},
		"it was never used":       {80, "10.0.0.1", netlink.TCPInfo{Last_data_recv: 20_000, Last_data_sent: 20_000}, false},
		"it leads to a database":  {40_000, "10.0.0.1", waiting, false},
		"it is a HEALTHCHECK":     {80, "127.0.0.1", waiting, false},
	} {
		id := netlink.SocketID{SourcePort: c.port, Destination: net.ParseIP(c.from)}
		s := &netlink.InetDiagTCPInfoResp{InetDiagMsg: &netlink.Socket{State: netlink.TCP_ESTABLISHED, ID: id}, TCPInfo: &c.info}
		if got := len(busy([]socket{s, listener})) == 1; got != c.want {
			t.Errorf("%s: busy is %v", name, got)
		}
	}
}

func TestAServerIsFinishingOnceItHasClosedItsPort(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	client, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	accepted, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	server := ServerOf("/proc", os.Getpid())
	own := fmt.Sprintf("%04X", listener.Addr().(*net.TCPAddr).Port)
	server.ports = slices.DeleteFunc(server.ports, func(port string) bool { return port != own }) // other tests share the network
	got := []bool{server.IsFinishing()}
	listener.Close()
	got = append(got, server.IsFinishing())
	accepted.Close()
	if got = append(got, server.IsFinishing()); !slices.Equal(got, []bool{false, true, false}) {
		t.Errorf("listening, closed and done give %v", got)
	}
}
