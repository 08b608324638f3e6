package docker

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/firebreak-dev/firebreak/region/worker"
)

func numbersOf(m worker.Machine) string {
	if m.Err != nil {
		return m.Err.Error()
	}
	text := fmt.Sprint(m.Addresses)
	for _, s := range m.Services {
		text += fmt.Sprint(" ", s.Port)
	}
	return text
}

func TestAPortHasTheNumberOfItsAddressFamily(t *testing.T) {
	const (
		noIPv4 = "its address is IPv4, but its port 80 is not published for IPv4: run it with -p 0.0.0.0::80"
		noIPv6 = "its address is IPv6, but its port 80 is not published for IPv6: run it with -p [::]::80"
	)
	for _, c := range []struct{ bindings, onIPv4, onIPv6 string }{
		{"80/tcp 0.0.0.0 32771,80/tcp :: 32770", "[] 32771", "[] 32770"},
		{"80/tcp 0.0.0.0 32771", "[] 32771", noIPv6},
		{"80/tcp :: 32770", noIPv4, "[] 32770"},
		{"80/tcp :: 32770,80/tcp 10.0.0.5 8080", "[10.0.0.5] 8080", "[] 32770"},
		{"80/tcp 0.0.0.0 32771,80/tcp :: 32770,81/tcp 2001:db8::5 8081", "[2001:db8::5] 32770 8081", "[2001:db8::5] 32770 8081"},
		{"80/tcp 0.0.0.0 32771,80/tcp :: 32770,81/tcp 10.0.0.5 8081", "[10.0.0.5] 32771 8081", "[10.0.0.5] 32771 8081"},
		{"80/tcp 0.0.0.0 32771,81/tcp 2001:db8::5 8081", noIPv6, noIPv6},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFake(t)
			f.start("a", withPorts(strings.Split(c.bindings, ",")...))
			both := func(m worker.Machine) string { return numbersOf(m) + " | " + numbersOf(*m.OnIPv6) }
			expect(t, watched(t, f), both, c.onIPv4+" | "+c.onIPv6)
		})
	}
}

func TestASignalEndsAContainerInBothFamilies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t)
		f.start("a")
		source := watched(t, f)
		onIPv6 := func(m worker.Machine) string { return condition(*m.OnIPv6) }
		expect(t, source, onIPv6, "a running unchecked")
		f.send("a", "kill", "9")
		expect(t, source, onIPv6, "a stopping unchecked")
	})
}

func TestABindingOfPodmanCountsForBothFamilies(t *testing.T) {
	c := container{podman: true, ipv6: true}
	c.NetworkSettings.Ports = map[string][]struct{ HostIP, HostPort string }{"80/tcp": {{"0.0.0.0", "40001"}}}
	if _, services, err := c.published("", nil); err != nil || services[0].Port != 40001 {
		t.Errorf("got %v, %v", services, err)
	}
}
