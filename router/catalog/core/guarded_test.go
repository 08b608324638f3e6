package core_test

import (
	"fmt"
	"testing"
	"time"

	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/catalog/core"
)

func TestAProxyAsksThePublicHostsOfDockerForAdmission(t *testing.T) {
	want := func(c *core.Core, after time.Duration, want string) {
		t.Helper()
		if got := fmt.Sprint(c.GuardedHosts(now.Add(after))); got != want {
			t.Fatalf("after %v: got %s, want %s", after, got, want)
		}
	}
	docker := func(m *regionv1.Machine) { m.Metadata = `{"firebreak":{"source":"docker"}}` }
	starting := func(m *regionv1.Machine) { m.Routable = false }
	c := served()
	want(c.Core, 0, "[] true")
	c.feed(
		in("iad", machine("private", "10.0.0.7", docker)), in("iad", machine("by-hand", "192.0.2.9")),
		in("iad", machine("one", "192.0.2.1", docker)), in("ams", machine("two", "2001:db8::2", docker, starting)),
	)
	want(c.Core, 0, "[192.0.2.1 2001:db8::2] true")
	c.feed(in("iad", machine("same-host", "192.0.2.1", docker)), in("ams", &regionv1.MachineGone{Worker: "w1", Id: "two"}))
	want(c.Core, time.Second, "[] false")
	want(c.Core, time.Minute, "[192.0.2.1] true")

	restarted := core.New("")
	if _, err := restarted.Load(c.Append(nil, "test", now), "test", now); err != nil {
		t.Fatal(err)
	}
	want(restarted, 0, "[192.0.2.1] true")
}

func TestABadRegionCrowdsOutNoOtherRegionsAdmission(t *testing.T) {
	docker := func(m *regionv1.Machine) { m.Metadata = `{"firebreak":{"source":"docker"}}` }
	c := served()
	c.Place.Home = "iad"
	c.Place.Failover = []string{"ams", "fra"}
	for i := range 5000 {
		c.Step(in("ams", machine(fmt.Sprint("bad", i), fmt.Sprintf("2001:db8::%x", i+1), docker)), now)
	}
	c.feed(in("fra", machine("good", "2001:db8:1::1", docker)), in("syd", machine("unused", "2001:db8:2::1", docker)))
	hosts, _ := c.GuardedHosts(now)
	if last := hosts[len(hosts)-1].String(); len(hosts) != 513 || last != "2001:db8:1::1" {
		t.Errorf("the proxy calls %d hosts, up to %s; want 512 of ams, and that of fra", len(hosts), last)
	}
}
