package nameserver

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

var healthy = routertest.Healthy

type fixture struct {
	*routertest.Router
	t       testing.TB
	catalog *catalog.Client
	server  *Server
}

func start(t testing.TB, rate int) *fixture {
	f := &fixture{Router: routertest.Start(t), t: t}
	f.catalog, _ = f.Catalog(catalog.Config{Locality: "near"})
	var err error
	if f.server, err = Open(Config{Listen: netip.MustParseAddrPort("127.0.0.1:0"), Domain: "Fleet.Test", TTL: 7, Rate: rate, Catalog: f.catalog}); err != nil {
		t.Fatal(err)
	}
	routertest.Run(t, f.server.Run)
	return f
}

const unlimited = 1 << 30

func question(name string, qtype uint16) *dns.Msg { return new(dns.Msg).SetQuestion(name, qtype) }

// send sends a message, and returns the reply with its size.
func (f *fixture) send(network string, message []byte) (*dns.Msg, int) {
	f.t.Helper()
	conn := f.dial(network)
	defer conn.Close()
	if _, err := conn.Write(message); err != nil {
		f.t.Fatal(err)
	}
	return f.read(conn)
}

func (f *fixture) dial(network string) *dns.Conn {
	f.t.Helper()
	conn, err := dns.Dial(network, f.server.Addr())
	if err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(func() { conn.Close() })
	conn.UDPSize = dns.MaxMsgSize
	_ = conn.SetDeadline(time.Now().Add(time.Minute))
	return conn
}

func (f *fixture) read(conn *dns.Conn) (*dns.Msg, int) {
	f.t.Helper()
	reply := new(dns.Msg)
	b, err := conn.ReadMsgHeader(nil)
	if err == nil {
		err = reply.Unpack(b)
	}
	if err != nil {
		f.t.Fatal(err)
	}
	return reply, len(b)
}

func packed(t testing.TB, m *dns.Msg) []byte {
	b, err := m.Pack()
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// ask returns the response code and the data of the records for a name below the domain.
func (f *fixture) ask(name string, qtype uint16) string {
	f.t.Helper()
	reply, _ := f.send("udp", packed(f.t, question(name+".fleet.test.", qtype)))
	out := dns.RcodeToString[reply.Rcode]
	for _, rr := range reply.Answer {
		out += " " + strings.TrimPrefix(rr.String(), rr.Header().String())
	}
	if denies := len(reply.Answer) == 0 && reply.Rcode != dns.RcodeServerFailure; denies != (len(reply.Ns) == 1) {
		f.t.Errorf("%s: authority section %v", name, reply.Ns)
	}
	return out
}

func (f *fixture) await(name string, qtype uint16, want string) {
	f.t.Helper()
	routertest.Eventually(f.t, want, func() string { return f.ask(name, qtype) })
}

func TestNamesOfAppsRegionsServicesAndMachines(t *testing.T) {
	f := start(t, unlimited)
	f.Set("web",
		healthy("iad", "Suspect", "10.0.0.3", routertest.Suspect), healthy("ams", "far", "10.0.0.2"), healthy("iad", "failing", "10.0.0.4", routertest.Failing),
		healthy("iad", "ü.;\" 1", "10.0.0.1", func(m *regionv1.Machine) {
			m.Addresses = append(m.Addresses, "fd00::1", "no address; }")
			m.Services = append(m.Services, &regionv1.Service{Name: "Admin", Port: 9}, &regionv1.Service{Name: "dns", Port: 53, Protocol: "udp"})
		}))
	f.Set("my_db", healthy("iad", "m", "10.0.1.1", routertest.Serving(&regionv1.Service{Port: 5432})))
	f.Set("starts", healthy("iad", "m", "10.0.2.1", routertest.Starting))
	routertest.Located(t, f.catalog, "web")
	target := strings.Fields(f.ask("_admin._tcp.web", dns.TypeSRV))[4]
	machine := strings.TrimSuffix(target, ".fleet.test.")
	for _, c := range []struct {
		name  string
		qtype uint16
		want  string
	}{
		{"web", dns.TypeA, "NOERROR 10.0.0.1"},
		{"WeB", dns.TypeA, "NOERROR 10.0.0.1"},
		{"web", dns.TypeANY, "NOERROR 10.0.0.1"},
		{"web", dns.TypeAAAA, "NOERROR fd00::1"},
		{"ams.web", dns.TypeA, "NOERROR 10.0.0.2"},
		{"ams.web", dns.TypeAAAA, "NOERROR"},
		{"web", dns.TypeMX, "NOERROR"},
		{"web", 65280, "NOERROR"},
		{machine, dns.TypeA, "NOERROR 10.0.0.1"},
		{"_admin._tcp.iad.web", dns.TypeSRV, "NOERROR 0 256 9 " + target},
		{"_dns._udp.web", dns.TypeSRV, "NOERROR 0 256 53 " + target},
		{"_tcp.web", dns.TypeSRV, "NOERROR"}, // names below it exist
		{"_admin._tcp.web", dns.TypeA, "NOERROR"},
		{"my_db", dns.TypeA, "NOERROR 10.0.1.1"},
		{"starts", dns.TypeA, "NXDOMAIN"},
		{"_http._tcp.starts", dns.TypeSRV, "NXDOMAIN"},
		{"_dns._tcp.web", dns.TypeSRV, "NXDOMAIN"},
		{"_admin._tcp.ams.web", dns.TypeSRV, "NXDOMAIN"},
		{"nrt.web", dns.TypeA, "NXDOMAIN"},
		{"other.iad.web", dns.TypeA, "NXDOMAIN"},
		{"x." + machine, dns.TypeA, "NXDOMAIN"},
		{"absent", dns.TypeA, "NXDOMAIN"},
		{"*", dns.TypeA, "NXDOMAIN"},
		{`we\032b`, dns.TypeA, "NXDOMAIN"},
	} {
		if got := f.ask(c.name, c.qtype); got != c.want {
			t.Errorf("%s %s: %s, want %s", c.name, dns.Type(c.qtype), got, c.want)
		}
	}
	reply, _ := f.send("udp", packed(t, question("_HTTP._tcp.wEb.fleet.TEST.", dns.TypeSRV)))
	var priorities []uint16
	for _, rr := range reply.Answer {
		if priorities = append(priorities, rr.(*dns.SRV).Priority); rr.Header().Name != "_HTTP._tcp.wEb.fleet.TEST." || rr.Header().Ttl != 7 {
			t.Errorf("record %v", rr)
		}
	}
	if !slices.Equal(priorities, []uint16{0, 1, 4}) || len(reply.Extra) != 4 || !reply.Authoritative {
		t.Errorf("SRV: %v", reply)
	}
}

func TestEquallyGoodMachinesTakeTurns(t *testing.T) {
	f := start(t, unlimited)
	f.Set("web", healthy("iad", "a", "10.0.0.1"), healthy("iad", "b", "10.0.0.2"), healthy("iad", "c", "10.0.0.3", routertest.Suspect))
	f.await("web", dns.TypeA, "NOERROR 10.0.0.1 10.0.0.2")
	f.await("web", dns.TypeA, "NOERROR 10.0.0.2 10.0.0.1")
}

func TestANameIsDeniedOnlyIfEveryRegionIsCovered(t *testing.T) {
	f := start(t, unlimited)
	f.Set("web", healthy("ams", "a", "10.0.0.1"))
	f.Set("job", healthy("iad", "a", "10.0.1.1"))
	f.await("web", dns.TypeA, "NOERROR 10.0.0.1")
	f.await("job", dns.TypeA, "NOERROR 10.0.1.1")
	f.await("absent", dns.TypeA, "NXDOMAIN")
	f.Silence("ams")
	f.Set("job")
	f.Set("new", healthy("iad", "a", "10.0.2.1"))
	f.await("absent", dns.TypeA, "SERVFAIL")
	f.await("job", dns.TypeA, "SERVFAIL") // its machine has ended, and ams may have another
	f.await("iad.web", dns.TypeA, "SERVFAIL")
	lastGood := func() {
		t.Helper()
		got := []string{f.ask("web", dns.TypeA), f.ask("web", dns.TypeAAAA), f.ask("new", dns.TypeA), f.ask("new", dns.TypeAAAA), f.ask("absent", dns.TypeA)}
		if want := []string{"NOERROR 10.0.0.1", "NOERROR", "NOERROR 10.0.2.1", "SERVFAIL", "SERVFAIL"}; !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	lastGood()
	f.Stop()
	routertest.Eventually(t, true, func() bool { return f.catalog.Err() != nil })
	lastGood()
}

func TestASilentRegionKeepsNoEndedMachineInAPool(t *testing.T) {
	f := start(t, unlimited)
	f.Set("web", healthy("iad", "a", "10.0.0.1"))
	f.await("web", dns.TypeA, "NOERROR 10.0.0.1")
	f.Silence("ams")
	f.Set("web")
	f.await("web", dns.TypeA, "SERVFAIL")
	f.await("_http._tcp.web", dns.TypeSRV, "NXDOMAIN")
	f.await("_http._tcp.unknown", dns.TypeSRV, "SERVFAIL")
	f.Stop()
	f.await("_http._tcp.web", dns.TypeSRV, "SERVFAIL")
}

func TestWithoutARouterNoQuestionWaits(t *testing.T) {
	f := start(t, unlimited)
	f.await("absent", dns.TypeA, "NXDOMAIN")
	x, q := &exchange{}, packed(t, question("new.fleet.test.", dns.TypeA))
	if x.read(q, source{}); !f.server.names.waits(x) {
		t.Error("with a router it does not wait")
	}
	f.Stop()
	routertest.Eventually(t, false, func() bool { return f.server.names.waits(x) })
	for _, network := range []string{"udp", "tcp"} {
		if reply, _ := f.send(network, q); reply.Rcode != dns.RcodeServerFailure {
			t.Errorf("%s: %v", network, reply)
		}
	}
}

func TestCutSRVAnswersToOneAddressHaveTheSameMachinesWhichTakeTurns(t *testing.T) {
	f := start(t, unlimited)
	var machines []routertest.Machine
	for i := range 40 {
		machines = append(machines, healthy("iad", fmt.Sprint("m", i), fmt.Sprint("10.0.0.", i+1)))
	}
	f.Set("web", machines...)
	routertest.Located(t, f.catalog, "web")
	const questions = 30
	sets, orders := map[string]bool{}, map[string]bool{}
	for range questions { // each from a new socket, as HAProxy has one after a restart of the edge
		reply, _ := f.send("udp", packed(t, question("web.fleet.test.", dns.TypeSRV)))
		sets[fmt.Sprint(slices.Sorted(maps.Keys(targetsIn(reply))))] = true
		orders[fmt.Sprint(reply.Answer)] = true
	}
	if len(sets) != 1 || len(orders) == 1 {
		t.Errorf("%d sets of machines in %d orders", len(sets), len(orders))
	}
	f.send("tcp", packed(t, question("web.fleet.test.", dns.TypeSRV)))
	if got := testutil.ToFloat64(f.server.metrics.truncated); got != questions {
		t.Errorf("%v answers are counted as cut", got)
	}
}

func TestALostRouterEndsDenials(t *testing.T) {
	f := start(t, unlimited)
	f.await("absent", dns.TypeA, "NXDOMAIN")
	f.Stop()
	f.await("absent", dns.TypeA, "SERVFAIL")
}

func TestAQuestionThatWaitsDelaysNoOther(t *testing.T) {
	t.Parallel()
	f := start(t, unlimited)
	f.Set("web", healthy("iad", "a", "10.0.0.1"))
	f.await("web", dns.TypeA, "NOERROR 10.0.0.1")
	f.Mute("slow")
	conn := f.dial("udp")
	for _, app := range []string{"slow", "web"} {
		if err := conn.WriteMsg(question(app+".fleet.test.", dns.TypeA)); err != nil {
			t.Fatal(err)
		}
	}
	first, _ := f.read(conn)
	second, _ := f.read(conn)
	if first.Question[0].Name != "web.fleet.test." || second.Rcode != dns.RcodeServerFailure {
		t.Errorf("first %v\nsecond %v", first, second)
	}
}

func TestNoAnswerIsLargerThanItsQuestionAllows(t *testing.T) {
	if testing.Short() {
		t.Skip("answers for 6,000 machines, one question at a time")
	}
	f := start(t, unlimited)
	many := func(n int) (all []routertest.Machine) {
		for i := range n {
			all = append(all, healthy("iad", fmt.Sprint("m", i), fmt.Sprintf("10.0.%d.%d", i/250, 1+i%250)))
		}
		return append(all, healthy("iad", "suspect", "10.9.9.9", routertest.Suspect))
	}
	f.Set("few", many(6)...)
	f.Set("many", many(199)...)
	f.Set("huge", many(6000)...)
	for _, app := range []string{"few", "many", "huge"} {
		routertest.Located(t, f.catalog, app)
	}
	for _, c := range []struct {
		app, network string
		qtype, edns  uint16
		limit        int
		all          int // records of a whole answer; 0 if it does not fit
		truncated    bool
	}{
		{"many", "udp", dns.TypeA, 0, 512, 0, true},
		{"many", "udp", dns.TypeSRV, 0, 512, 0, true},
		{"many", "udp", dns.TypeANY, 100, 512, 0, true},
		{"many", "udp", dns.TypeA, 1232, 1232, 0, true},
		{"many", "udp", dns.TypeA, 4096, 4096, 199, false},
		{"many", "udp", dns.TypeSRV, 65535, 65000, 200, false},
		{"few", "udp", dns.TypeSRV, 0, 512, 7, false}, // only additional records are left out
		{"many", "tcp", dns.TypeSRV, 512, 65535, 200, false},
		{"huge", "tcp", dns.TypeA, 0, 65535, 0, false},
		{"huge", "tcp", dns.TypeSRV, 0, 65535, 0, false},
		{"huge", "udp", dns.TypeSRV, 65535, 65000, 0, true},
	} {
		q := question(c.app+".fleet.test.", c.qtype)
		if c.edns > 0 {
			q.SetEdns0(c.edns, false)
		}
		reply, size := f.send(c.network, packed(t, q))
		hasSuspect := slices.ContainsFunc(reply.Answer, func(rr dns.RR) bool {
			s := rr.String()
			return strings.Contains(s, "10.9.9.9") || strings.Contains(s, "suspect")
		})
		if size > c.limit || reply.Truncated != c.truncated || c.all > 0 && len(reply.Answer) != c.all || c.all == 0 && size < min(c.limit-100, c.limit*95/100) ||
			hasSuspect != (c.all > 0 && c.qtype == dns.TypeSRV) || (reply.IsEdns0() != nil) != (c.edns > 0) {
			t.Errorf("%+v: %d bytes, %d records, truncated %v, suspect machine %v", c, size, len(reply.Answer), reply.Truncated, hasSuspect)
		}
	}
	q := question("many.fleet.test.", dns.TypeA).SetEdns0(4096, false)
	var x exchange
	if x.read(packed(t, q), source{addr: netip.MustParseAddr("192.0.2.1")}); x.size != 1232 {
		t.Errorf("another host may get %d bytes", x.size)
	}
}

func TestBadQuestionsGetTheCodeOfTheRFCs(t *testing.T) {
	f := start(t, unlimited)
	with := func(change func(*dns.Msg)) []byte {
		m := question("fleet.test.", dns.TypeSOA)
		change(m)
		return packed(t, m)
	}
	good := with(func(*dns.Msg) {})
	for name, c := range map[string]struct {
		message []byte
		rcode   int
	}{
		"the domain":     {good, dns.RcodeSuccess},
		"another domain": {with(func(m *dns.Msg) { m.Question[0].Name = "example.com." }), dns.RcodeRefused},
		"a longer label": {with(func(m *dns.Msg) { m.Question[0].Name = "web.myfleet.test." }), dns.RcodeRefused},
		"an escaped dot": {with(func(m *dns.Msg) { m.Question[0].Name = `web\.fleet.test.` }), dns.RcodeRefused},
		"the root":       {with(func(m *dns.Msg) { m.Question[0].Name = "." }), dns.RcodeRefused},
		"class CH":       {with(func(m *dns.Msg) { m.Question[0].Qclass = dns.ClassCHAOS }), dns.RcodeRefused},
		"zone transfer":  {with(func(m *dns.Msg) { m.Question[0].Qtype = dns.TypeAXFR }), dns.RcodeRefused},
		"update":         {with(func(m *dns.Msg) { m.Opcode = dns.OpcodeUpdate }), dns.RcodeNotImplemented},
		"no question":    {with(func(m *dns.Msg) { m.Question = nil }), dns.RcodeFormatError},
		"two questions":  {with(func(m *dns.Msg) { m.Question = append(m.Question, m.Question...) }), dns.RcodeFormatError},
		"two OPT":        {with(func(m *dns.Msg) { m.SetEdns0(512, false).SetEdns0(512, false) }), dns.RcodeFormatError},
		"EDNS 1":         {with(func(m *dns.Msg) { m.SetEdns0(512, false).IsEdns0().SetVersion(1) }), dns.RcodeBadVers},
		"a cut name":     {good[:16], dns.RcodeFormatError},
		"a header alone": {good[:12], dns.RcodeFormatError},
		"no class":       {good[:len(good)-2], dns.RcodeFormatError},
		"a name loop":    {append(slices.Clone(good[:12]), 0xc0, 12, 0, 1, 0, 1), dns.RcodeFormatError},
		"oversized":      {append(slices.Clone(good), make([]byte, 9000)...), dns.RcodeFormatError},
	} {
		for _, network := range []string{"udp", "tcp"} {
			reply, size := f.send(network, c.message)
			if reply.Rcode != c.rcode || reply.Id != binary.BigEndian.Uint16(c.message) || c.rcode != dns.RcodeSuccess && size > len(c.message) {
				t.Errorf("%s by %s: %d bytes for %d: %v", name, network, size, len(c.message), reply)
			}
		}
	}
	conn := f.dial("udp") // these get no reply, so the next one is that of the good question
	for _, message := range [][]byte{{1, 2, 3}, with(func(m *dns.Msg) { m.Response, m.Id = true, 1+binary.BigEndian.Uint16(good) }), good} {
		if _, err := conn.Write(message); err != nil {
			t.Fatal(err)
		}
	}
	if reply, _ := f.read(conn); reply.Id != binary.BigEndian.Uint16(good) {
		t.Errorf("reply to what was no question: %v", reply)
	}
}

func TestEachSourceHasItsOwnLimit(t *testing.T) {
	l, now := newLimits(2), time.Unix(1, 0)
	loud, quiet := source{addr: netip.MustParseAddr("192.0.2.1")}, source{addr: netip.MustParseAddr("192.0.2.2")}
	got := []bool{l.allow(loud, now), l.allow(loud, now), l.allow(loud, now), l.allow(quiet, now), l.allow(source{loud.addr, true}, now), l.allow(loud, now.Add(time.Second))}
	if want := []bool{true, true, false, true, true, true}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	for addr, i := quiet.addr, 0; i < 3*maxSources; addr, i = addr.Next(), i+1 {
		l.allow(source{addr: addr}, now.Add(time.Second))
	}
	if len(l.questions) > maxSources+1 {
		t.Errorf("%d sources are kept", len(l.questions))
	}
}

func TestAQuestionOverTheLimitGetsNoRecords(t *testing.T) {
	f := start(t, 1)
	q := packed(t, question("fleet.test.", dns.TypeSOA))
	routertest.Eventually(t, true, func() bool {
		reply, size := f.send("udp", q)
		return reply.Truncated && reply.Authoritative && size <= len(q)
	})
	routertest.Eventually(t, dns.RcodeRefused, func() int {
		reply, _ := f.send("tcp", q)
		return reply.Rcode
	})
}

func TestIdleConnectionsOfOneAddressAreBounded(t *testing.T) {
	f := start(t, unlimited)
	for range maxConnectionsOne {
		f.dial("tcp")
	}
	if _, err := f.dial("tcp").Conn.Read(make([]byte, 1)); err != io.EOF {
		t.Errorf("one more connection: %v", err)
	}
	other := dns.Client{Net: "tcp", Timeout: time.Minute, Dialer: &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}}}
	if _, _, err := other.Exchange(question("fleet.test.", dns.TypeSOA), f.server.Addr()); err != nil {
		t.Errorf("another address: %v", err)
	}
}

// answering returns a server with one app, and a context with which no question waits.
func answering(t testing.TB) (*Server, context.Context) {
	f := start(t, unlimited)
	var machines []routertest.Machine
	for i := range 10 {
		machines = append(machines, healthy("iad", fmt.Sprint("machine-", i), fmt.Sprint("10.0.0.", i+1)))
	}
	f.Set("web", machines...)
	routertest.Located(t, f.catalog, "web")
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	return f.server, ctx
}

func FuzzQuestion(f *testing.F) {
	s, noWait := answering(f)
	f.Add(packed(f, question("web.fleet.test.", dns.TypeA)))
	f.Add(packed(f, question("_http._tcp.iad.web.fleet.test.", dns.TypeSRV).SetEdns0(600, true)))
	f.Add(packed(f, question(`a\.b.\000.web.fleet.test.`, dns.TypeANY)))
	f.Fuzz(func(t *testing.T, message []byte) {
		x := &exchange{}
		if !x.read(message, source{}) {
			return
		}
		s.names.answer(noWait, x)
		out, err := x.pack(nil)
		if err != nil || len(out) > x.size || len(out) > maxDatagram || new(dns.Msg).Unpack(out) != nil {
			t.Errorf("%d bytes of %d: %v", len(out), x.size, err)
		}
	})
}
