package nameserver

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
)

// largeFixture is a server whose app web has the machines that a test sets, without a trip through a router.
type largeFixture struct {
	*fixture
	view   catalog.View
	x      exchange
	buffer []byte
}

func startLarge(t testing.TB) *largeFixture { return startLargeEdge(t, "") }

func startLargeEdge(t testing.TB, name string) *largeFixture {
	f := &largeFixture{fixture: &fixture{Router: routertest.Start(t), t: t}, buffer: make([]byte, dns.MaxMsgSize)}
	f.catalog, _ = f.Catalog(catalog.Config{})
	routertest.Located(t, f.catalog, "web")
	var err error
	f.server, err = Open(Config{Name: name, Listen: netip.MustParseAddrPort("127.0.0.1:0"), Domain: "fleet.test", Rate: unlimited, Catalog: f.catalog})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = f.server.Close() })
	f.server.zone.snapshots.lookup = func(string) (catalog.View, bool) { return f.view, true }
	return f
}

// set replaces the machines. The next answer has them.
func (f *largeFixture) set(home string, machines []endpoint.Endpoint) {
	f.change(home, machines)
	f.server.Refresh("web")
}

func (f *largeFixture) change(home string, machines []endpoint.Endpoint) {
	candidates := endpoint.Place{Home: home}.Arrange(slices.Clone(machines))
	f.view = catalog.View{Candidates: candidates, Whole: true, Covered: true, WasCovered: true}
}

// machinesIn returns n healthy machines, whose numbers begin at first.
func machinesIn(region string, first, n int) (machines []endpoint.Endpoint) {
	for i := first; i < first+n; i++ {
		machines = append(machines, endpoint.Endpoint{
			App: "web", Region: region, Worker: fmt.Sprint("w", i/100), Machine: fmt.Sprintf("m%05d", i), Weight: 1, Tags: []string{"blue"},
			Addresses: []string{fmt.Sprintf("10.1.%d.%d", i>>8, i&255)}, Services: []endpoint.Service{{Name: "http", Port: 80}},
		})
	}
	return machines
}

func (f *largeFixture) query(name string, qtype, size uint16) []byte {
	q := question(name+".fleet.test.", qtype)
	if size > dns.MinMsgSize {
		q.SetEdns0(size, false)
	}
	return packed(f.t, q)
}

// reply returns the reply to a query from a port of this host, and whether it needed a new part.
func (f *largeFixture) reply(query []byte, port uint16) (_ []byte, built bool) {
	x := &f.x
	f.server.begin(x, query, source{addr: netip.IPv6Loopback()})
	x.tcpPort = port
	f.server.names.answer(f.t.Context(), x)
	if x.deferredTo != nil {
		f.server.buildAnswer(f.t.Context(), x)
	}
	return f.server.finish(x, f.buffer), x.mayBuild
}

func (f *largeFixture) decoded(query []byte, port uint16) *dns.Msg {
	f.t.Helper()
	message, _ := f.reply(query, port)
	reply := new(dns.Msg)
	if err := reply.Unpack(message); err != nil {
		f.t.Fatal(err)
	}
	return reply
}

func targetsIn(reply *dns.Msg) map[string]bool {
	targets := map[string]bool{}
	for _, rr := range reply.Answer {
		targets[rr.(*dns.SRV).Target] = true
	}
	return targets
}

type kindOfQuery struct {
	about, name string
	qtype, size uint16
}

func kindsOfQueries(machine *endpoint.Endpoint) []kindOfQuery {
	return []kindOfQuery{
		{"A", "web", dns.TypeA, 1232},
		{"A-512", "web", dns.TypeA, 512},
		{"A-65535", "web", dns.TypeA, 65535},
		{"AAAA", "web", dns.TypeAAAA, 1232},
		{"SRV", "_http._tcp.web", dns.TypeSRV, 1232},
		{"SRV-65535", "_http._tcp.web", dns.TypeSRV, 65535},
		{"ANY", "web", dns.TypeANY, 1232},
		{"MX", "web", dns.TypeMX, 1232},
		{"tag", "blue._tag.iad.web", dns.TypeA, 1232},
		{"machine", backend.Label(machine) + ".iad.web", dns.TypeA, 1232},
		{"unknown", "green._tag.web", dns.TypeA, 1232},
		{"one", "one.web.http._app", dns.TypeSRV, 1232},
		{"retry", "not-10-1-0-1-80.web.http._app", dns.TypeSRV, 1232},
	}
}

func TestOnlyTheFirstAnswerReadsAllMachines(t *testing.T) {
	f := startLarge(t)
	machines := machinesIn("iad", 0, 5000)
	for _, home := range []string{"", "iad"} {
		f.set(home, machines)
		for _, k := range kindsOfQueries(&machines[4999]) {
			query := f.query(k.name, k.qtype, k.size)
			f.reply(query, 1)
			if _, built := f.reply(query, 2); built {
				t.Errorf("home %q, %s: the second answer has built a part", home, k.about)
			}
		}
	}
}

func TestInventedMachinesAndPoolsBuildNothing(t *testing.T) {
	f := startLarge(t)
	f.set("iad", machinesIn("iad", 0, 500))
	for i := range 100 {
		for _, format := range []string{"x%d.iad.web", "one.web.x%d._app"} {
			if _, built := f.reply(f.query(fmt.Sprintf(format, i), dns.TypeSRV, 0), 1); built && i > 0 {
				t.Fatalf("%s has built a part", format)
			}
		}
	}
}

func TestSnapshotsAreBoundedAndEnd(t *testing.T) {
	f := startLarge(t)
	machines := machinesIn("iad", 0, 100)
	for i := range machines {
		for tag := range 2 * partsPerMachine {
			machines[i].Tags = append(machines[i].Tags, fmt.Sprint("t", tag))
		}
	}
	f.set("", machines)
	for tag := range 2 * partsPerMachine {
		if reply := f.decoded(f.query(fmt.Sprintf("t%d._tag.web", tag), dns.TypeA, 0), 1); len(reply.Answer) == 0 {
			t.Fatal(reply)
		}
	}
	s := f.server.zone.snapshots
	if parts := len(s.apps["web"].snapshot.parts); parts != partsPerMachine {
		t.Errorf("%d parts", parts)
	}
	s.sweep()
	kept := len(s.apps)
	s.sweep()
	if kept != 1 || len(s.apps) != 0 {
		t.Errorf("%d apps after one sweep, and %d after two", kept, len(s.apps))
	}
}

func TestAnAppThatChangesAllTheTimeGetsFewSnapshots(t *testing.T) {
	const machines = 1000
	lists := [][]endpoint.Endpoint{machinesIn("iad", 0, machines), machinesIn("iad", 1, machines), machinesIn("iad", 0, 1)}
	current := lists[0]
	s := newSnapshots(func(string) (catalog.View, bool) { return catalog.View{Candidates: current}, true })
	now := time.Unix(1, 0)
	takenAt := map[*snapshot]time.Time{}
	for range 100 {
		now = now.Add(time.Millisecond)
		current = slices.Clone(current)
		taken := s.view("web", now).snapshot
		if takenAt[taken].IsZero() {
			takenAt[taken] = now
		}
		if age := now.Sub(takenAt[taken]); age >= machines*agePerMachine {
			t.Fatalf("a snapshot is outdated by %v", age)
		}
	}
	if len(takenAt) != 10 {
		t.Errorf("%d snapshots for 100 changes in 100 ms", len(takenAt))
	}
	isCurrent := func() bool { return &s.view("web", now).Candidates[0] == &current[0] }
	if s.refresh("web"); !isCurrent() {
		t.Error("the view is outdated after refresh")
	}
	for _, current = range [][]endpoint.Endpoint{lists[2], lists[1]} {
		if !isCurrent() {
			t.Error("an old snapshot returns after the app was small")
		}
	}
}

func TestALargeAppDelaysNoOther(t *testing.T) {
	f := start(t, unlimited)
	for _, app := range []string{"slow", "other"} {
		var machines []routertest.Machine
		for i := range fewMachines + 1 {
			machines = append(machines, healthy("iad", fmt.Sprint(app, i), fmt.Sprint("10.0.0.", i+1), onPort80))
		}
		f.Set(app, machines...)
		routertest.Located(t, f.catalog, app)
	}
	slow := f.server.zone.snapshots.view("slow", time.Now()).snapshot.app
	slow.building.Lock()
	slow.waiting.Add(maxDeferredOne - 1)
	conn := f.dial("udp")
	for _, app := range []string{"slow", "slow", "other"} {
		if err := conn.WriteMsg(question(app+".fleet.test.", dns.TypeA)); err != nil {
			t.Fatal(err)
		}
	}
	next := func() string {
		reply, _ := f.read(conn)
		return fmt.Sprint(reply.Question[0].Name, " ", dns.RcodeToString[reply.Rcode], " ", len(reply.Answer))
	}
	got := slices.Sorted(slices.Values([]string{next(), next()}))
	slow.building.Unlock()
	got = append(got, next())
	if want := []string{"other.fleet.test. NOERROR 29", "slow.fleet.test. SERVFAIL 0", "slow.fleet.test. NOERROR 29"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestEachTargetOfALongAnswerHasItsOwnAddresses(t *testing.T) {
	f := startLarge(t)
	machines := slices.Concat(machinesIn("iad", 0, 200), machinesIn("ams-2", 200, 200))
	want := map[string][]string{}
	for i := range machines {
		e := &machines[i]
		e.Addresses = append(e.Addresses, fmt.Sprintf("fd00::%x", i+1))
		want[backend.Label(e)+"."+e.Region+".web.fleet.test."] = e.Addresses
	}
	f.set("", machines)
	reply := f.decoded(f.query("web", dns.TypeSRV, 65535), 1)
	got := map[string][]string{}
	for _, rr := range reply.Extra[:len(reply.Extra)-1] {
		got[rr.Header().Name] = append(got[rr.Header().Name], dns.Field(rr, 1))
	}
	if len(targetsIn(reply)) != len(machines) || reply.Truncated || fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("%d targets, of which %d have addresses: %v", len(targetsIn(reply)), len(got), got)
	}
}

func BenchmarkAnswer(b *testing.B) {
	f := startLarge(b)
	for _, n := range []int{10, fewMachines, 200, 20_000} {
		machines := machinesIn("iad", 0, n)
		f.set("iad", machines)
		for _, k := range kindsOfQueries(&machines[n-1]) {
			b.Run(fmt.Sprintf("machines=%d/%s", n, k.about), func(b *testing.B) {
				query := f.query(k.name, k.qtype, k.size)
				f.reply(query, 1)
				b.ReportAllocs()
				for b.Loop() {
					f.reply(query, uint16(rand.Uint32()))
				}
			})
		}
	}
}

func BenchmarkFirstAnswerAfterAChange(b *testing.B) {
	f := startLarge(b)
	machines := machinesIn("iad", 0, 20_000)
	f.set("iad", machines)
	lists := [2][]endpoint.Endpoint{f.view.Candidates, slices.Clone(f.view.Candidates)}
	turn := 0
	for _, k := range kindsOfQueries(&machines[0]) {
		b.Run(k.about, func(b *testing.B) {
			query := f.query(k.name, k.qtype, k.size)
			b.ReportAllocs()
			for b.Loop() {
				turn++
				f.view.Candidates = lists[turn%2]
				f.server.Refresh("web")
				f.reply(query, 1)
			}
		})
	}
}
