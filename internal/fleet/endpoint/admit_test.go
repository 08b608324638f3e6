package endpoint_test

import (
	"fmt"
	"net/netip"
	"reflect"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
)

var guarded = endpoint.Place{
	Home:            "iad",
	PrivateNetworks: []netip.Prefix{netip.MustParsePrefix("203.0.113.0/24")},
	HomeAddresses: map[netip.Addr][]string{
		netip.MustParseAddr("10.0.0.5"):    nil,
		netip.MustParseAddr("10.9.0.1"):    {"web"},
		netip.MustParseAddr("10.9.0.2"):    {"billing"},
		netip.MustParseAddr("203.0.113.5"): nil,
		netip.MustParseAddr("192.0.2.5"):   nil,
	},
}

// machineAt returns a machine of web. Each service is NAME/PROTOCOL, and the ports count up from 1.
func machineAt(region, addresses, services string) endpoint.Endpoint {
	e := endpoint.Endpoint{Region: region, App: "web", Addresses: strings.Fields(addresses)}
	for i, s := range strings.Fields(services) {
		name, protocol, _ := strings.Cut(s, "/")
		e.Services = append(e.Services, endpoint.Service{Name: name, Protocol: protocol, Port: uint32(1 + i)})
	}
	return e
}

func TestWhatAProxyAdmits(t *testing.T) {
	for _, c := range []struct{ region, addresses, services, left, warning string }{
		{"iad", "192.0.2.1 10.0.0.5", "http", "192.0.2.1 10.0.0.5 http", ""},
		{"fra", "192.0.2.1", "http", "", "clear-text 192.0.2.1:1"},
		{"fra", "::ffff:192.0.2.1", "admin/tcp", "", "clear-text 192.0.2.1:1"},
		{"fra", "2001:db8::1", "grpc/h2c", "", "clear-text [2001:db8::1]:1"},
		{"fra", "172.32.0.1 100.128.0.1", "http", "", "clear-text 172.32.0.1:1"},
		{"fra", "10.1.0.1 172.31.0.1 192.168.0.1 100.127.0.1 fd00::1", "http", "10.1.0.1 172.31.0.1 192.168.0.1 100.127.0.1 fd00::1 http", ""},
		{"fra", "203.0.113.1", "http", "203.0.113.1 http", ""},
		{"fra", "10.1.0.1 2001:db8::1", "http", "10.1.0.1 http", ""},
		{"fra", "192.0.2.1 10.1.0.1", "http", "10.1.0.1 http", "clear-text 192.0.2.1:1"},
		{"fra", "192.0.2.1", "http/https", "192.0.2.1 http", ""},
		{"fra", "192.0.2.1", "dns/udp", "192.0.2.1 dns", ""},
		{"fra", "192.0.2.1", "", "192.0.2.1", ""},
		{"fra", "192.0.2.1", "http/https metrics", "192.0.2.1 http", ""},
		{"fra", "192.0.2.1", "https http", "192.0.2.1 https", "clear-text 192.0.2.1:2"},
		{"fra", "192.0.2.1", "dns/udp admin", "192.0.2.1 dns", "clear-text 192.0.2.1:2"},
		{"fra", "127.0.0.1", "http", "", ""},

		{"fra", "10.0.0.5", "http", "", "home-address 10.0.0.5:1"},
		{"fra", "10.0.0.5", "https dns/udp", "", "home-address 10.0.0.5:1"},
		{"fra", "10.0.0.5", "", "", "home-address 10.0.0.5:0"},
		{"fra", "10.9.0.1", "http", "10.9.0.1 http", ""},
		{"fra", "10.9.0.2", "http", "", "home-address 10.9.0.2:1"},
		{"fra", "203.0.113.5", "http", "", "home-address 203.0.113.5:1"},
		{"fra", "192.0.2.5", "https", "192.0.2.5 https", ""}, // a public address is the same in all regions
	} {
		e := machineAt(c.region, c.addresses, c.services)
		given := e
		warning := ""
		if r := guarded.Admit(&e); r.Warns {
			warning = fmt.Sprint(r.Cause, " ", r.Socket)
		}
		left := strings.Join(e.Addresses, " ")
		for _, s := range e.Services {
			if left != "" {
				left += " " + s.Name
			}
		}
		if left != c.left || warning != c.warning {
			t.Errorf("%v: left %q, with the warning %q", c, left, warning)
		}
		if !reflect.DeepEqual(given, machineAt(c.region, c.addresses, c.services)) {
			t.Errorf("%v: the machine's slices were modified", c)
		}
	}
}

func TestAdmittingAllocatesNothing(t *testing.T) {
	e := machineAt("fra", "10.1.0.1 fd00::1 203.0.113.1", "http")
	if n := testing.AllocsPerRun(10, func() { guarded.Admit(&e) }); n > 0 {
		t.Errorf("%v allocations", n)
	}
}

func TestAnInvalidNetworkIsRefused(t *testing.T) {
	for _, text := range []string{"", "203.0.113.7", "203.0.113.0/33", "wg0", "::ffff:203.0.113.0/120", "fe80::%eth0/64"} {
		if _, err := endpoint.ParseNetworks([]string{"10.0.0.0/8", text}); err == nil || !strings.Contains(err.Error(), "want a range such as") {
			t.Errorf("%q: got %v", text, err)
		}
	}
}
