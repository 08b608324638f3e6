package region_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/global"
	"github.com/firebreak-dev/firebreak/internal/dev/fault/link"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/fleettest"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/region/internal/nodes/expiry"
	"github.com/firebreak-dev/firebreak/router"
)

// spotRegion is a region of short-lived hosts with a global node and a router, on a network that can be cut.
type spotRegion struct {
	*cluster
	limits expiry.Limits
	links  *link.Links
	global global.Addresses
	router routerv1.RouterServiceClient
}

func newSpotRegion(t *testing.T, limits expiry.Limits) *spotRegion {
	if testing.Short() {
		t.Skip("it waits for dead nodes to be noticed")
	}
	t.Parallel()
	f := fleettest.New(t)
	s := &spotRegion{cluster: newCluster(t), limits: limits, links: link.New(link.Config{})}
	s.ca = f.CA
	s.global, _ = f.Global("g1")
	s.links.Name(s.global.GRPC, "g1")
	r, err := router.New(t.Context(), router.Config{
		Fleet: "acme", Node: "r1", Identity: f.Source(identity.ID{Role: identity.Router, Name: "r1"}), Network: s.open("r1"),
		Data: t.TempDir(), GRPC: "127.0.0.1:0", Globals: []string{s.global.GRPC}, Version: "test",
	})
	if err != nil {
		t.Fatal(err)
	}
	f.Go(r.Run)
	s.router = routerv1.NewRouterServiceClient(s.connect(r.Addresses().GRPC, identity.ID{Role: identity.Client, Name: "e1" + identity.ReaderSuffix}))
	return s
}

func (s *spotRegion) open(name string) *link.Port {
	port := s.links.Open(link.Node(name))
	s.t.Cleanup(func() { port.Close() })
	return port
}

// add starts a host with one machine of web. The first host is the gateway.
func (s *spotRegion) add(base string) *node {
	name := fleet.ShortLivedName(base, "key")
	port := s.open(base)
	cfg := s.config(name)
	cfg.Network = port
	cfg.Expiry = s.limits
	cfg.Gateway = len(s.nodes) == 0
	cfg.Globals = []string{s.global.GRPC}
	n := s.startWith(name, cfg)
	s.links.Name(n.addr.Gossip, link.Node(base))
	s.links.Name(n.addr.GRPC, link.Node(base))
	s.seeds = append(s.seeds, n.addr.Gossip)
	m := mach(base, "web")
	m.Addresses = []string{fmt.Sprint("10.0.0.", len(s.nodes))}
	n.publish(m)
	return n
}

func (s *spotRegion) awaitNoAlarm() {
	s.t.Helper()
	eventually(s.t, "the router has no alarm", func() bool {
		ctx, cancel := context.WithTimeout(s.t.Context(), 10*time.Second)
		defer cancel()
		f, err := s.router.Fleet(ctx, &routerv1.FleetRequest{})
		return err == nil && f.GetComplete() && !slices.ContainsFunc(f.GetTroubles(), isNotOfThisHost)
	})
}

// isNotOfThisHost leaves out the alarms about the disk, the processors and the buffers of the test's host.
func isNotOfThisHost(t *routerv1.Trouble) bool {
	return !slices.Contains([]string{"alarm", "disk", "disk-slow", "router-starved"}, t.GetKind())
}

// awaitWeb waits until a node shows web's machines, and says whether it is ready.
func (n *node) awaitWeb(want string) {
	n.t.Helper()
	last := ""
	eventually(n.t, n.name+" shows "+want, func() bool {
		var words []string
		for _, m := range n.list("web") {
			words = append(words, m.GetId()+markOf(m))
		}
		slices.Sort(words)
		if n.status().GetFit() {
			words = append(words, "ready")
		}
		if got := strings.Join(words, " "); got != last {
			n.t.Logf("%s %s: %s", time.Now().Format(time.TimeOnly), n.name, got)
			last = got
		}
		return last == want
	})
}

func markOf(m *regionv1.Machine) string {
	switch {
	case m.GetExpired():
		return ":expired"
	case m.GetRestarting():
		return ":restarting"
	case m.GetSuspect():
		return ":suspect"
	}
	return ""
}

func TestHostsThatStopExpireAtOnceAndTheLastOneStaysReady(t *testing.T) {
	s := newSpotRegion(t, expiry.Limits{})
	a := s.add("a")
	b := s.add("b")
	c := s.add("c")
	s.together()
	b.stop()
	c.stop()
	eventually(t, "both have expired", func() bool {
		return !slices.ContainsFunc(a.status().GetMembers(), func(m *regionv1.Member) bool { return m.GetState() != "expired" })
	})
	s.awaitNoAlarm()
	d := s.add("d") // two of four nodes would not be enough
	d.awaitWeb("a b:expired c:expired d ready")
}

func TestNewShortLivedHostsPublishAtOnceAndAreReadyOnlyWhenARouterSaysSo(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.seeds = []string{nobody(t)}
	a := c.start(fleet.ShortLivedName("a", "key"))
	a.publish(mach("a", "web"))
	c.seeds = append(c.seeds, a.addr.Gossip)
	c.start(fleet.ShortLivedName("b", "key")).publish(mach("b", "web"))
	for _, n := range c.nodes {
		n.awaitWeb("a b")
		if s := n.status(); !s.GetNewcomer() || slices.Contains(s.GetAlarmKinds(), "alone") {
			t.Errorf("%s: newcomer is %v, with the alarms %v", n.name, s.GetNewcomer(), s.GetAlarmKinds())
		}
	}
	asRouter := a.dial(identity.ID{Role: identity.Router, Name: "r1"})
	if _, err := asRouter.ReportContact(minute(t), &regionv1.ReportContactRequest{Last: true}); err != nil {
		t.Fatal(err)
	}
	c.together()
}
