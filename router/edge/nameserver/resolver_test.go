package nameserver

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

// startResolver starts a resolver whose upstream server, on loopback, answers with a function.
func startResolver(t *testing.T, upstream func(query *dns.Msg) *dns.Msg) (*fixture, *resolver) {
	f := &fixture{Router: routertest.Start(t), t: t}
	f.catalog, _ = f.Catalog(catalog.Config{})
	f.serve(&Resolver{
		Delivered: func(context.Context) {}, ResolvConf: writeResolvConf(t, t.TempDir(), "nameserver 127.0.0.1"),
		upstreamPort: startUpstream(t, upstream).Port(),
	})
	return f, f.server.names.(*resolver)
}

// startUpstream starts a name server. It stays silent if answer returns nil.
func startUpstream(t *testing.T, answer func(query *dns.Msg) *dns.Msg) netip.AddrPort {
	sockets, err := Open(Config{Listen: netip.MustParseAddrPort("127.0.0.1:0"), Domain: "unused", Rate: 1})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { sockets.Close() })
	handler := func(size int) dns.HandlerFunc {
		return func(w dns.ResponseWriter, query *dns.Msg) {
			if reply := answer(query); reply != nil {
				reply.Truncate(size)
				_ = w.WriteMsg(reply)
			}
		}
	}
	go func() { _ = dns.ActivateAndServe(sockets.tcp, nil, handler(dns.MaxMsgSize)) }()
	go func() { _ = dns.ActivateAndServe(nil, sockets.udp, handler(dns.MinMsgSize)) }()
	return netip.MustParseAddrPort(sockets.Addr())
}

func writeResolvConf(t *testing.T, dir, text string) string {
	path := filepath.Join(dir, "resolv.conf")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// hundredAddresses answers every name with more than a datagram holds.
func hundredAddresses(query *dns.Msg) *dns.Msg {
	reply := new(dns.Msg).SetReply(query)
	for i := range byte(100) {
		header := dns.RR_Header{Name: query.Question[0].Name, Rrtype: dns.TypeA, Class: dns.ClassINET}
		reply.Answer = append(reply.Answer, &dns.A{Hdr: header, A: net.IPv4(192, 0, 2, i)})
	}
	return reply
}

// resolve returns the response code, the first address, and how much of the answer has come.
func (f *fixture) resolve(network, name string, qtype uint16) string {
	reply, _ := f.send(network, packed(f.t, question(name, qtype)))
	if !reply.RecursionAvailable {
		f.t.Errorf("%s: the reply lacks RA", name)
	}
	code := dns.RcodeToString[reply.Rcode]
	switch {
	case len(reply.Answer) == 0:
		return code
	case reply.Truncated:
		return fmt.Sprint(code, " ", reply.Answer[0].(*dns.A).A, " truncated")
	}
	return fmt.Sprint(code, " ", reply.Answer[0].(*dns.A).A, " of ", len(reply.Answer))
}

func TestTheResolverLeadsAppsToTheProxyAndForwardsTheRest(t *testing.T) {
	f, _ := startResolver(t, hundredAddresses)
	f.Set("api", healthy("iad", "a", "10.0.0.1"))
	for _, c := range []struct {
		network, name string
		qtype         uint16
		want          string
	}{
		{"udp", "API.firebreak.internal.", dns.TypeA, "NOERROR 127.0.0.1 of 1"},
		{"udp", "api.firebreak.internal.", dns.TypeAAAA, "NOERROR"},
		{"tcp", "no-machine.firebreak.internal.", dns.TypeA, "NOERROR 127.0.0.1 of 1"},
		{"udp", "api.firebreak.internal.search.test.", dns.TypeA, "NXDOMAIN"},
		{"udp", "example.test.firebreak.internal.", dns.TypeA, "NXDOMAIN"},
		{"udp", "all.api.http._app.firebreak.internal.", dns.TypeSRV, "NXDOMAIN"},
		{"udp", "Example.test.", dns.TypeA, "NOERROR 192.0.2.0 truncated"},
		{"tcp", "example.test.", dns.TypeA, "NOERROR 192.0.2.0 of 100"},
		{"tcp", "example.test.", dns.TypeAXFR, "REFUSED"},
	} {
		routertest.Eventually(t, c.want, func() string { return f.resolve(c.network, c.name, c.qtype) })
	}
}

func exchangeOf(t *testing.T, name, client string) *exchange {
	x := &exchange{}
	x.read(packed(t, question(name, dns.TypeA)), source{addr: netip.MustParseAddr(client)})
	return x
}

func TestQueriesForANewAppWaitUntilTheProxyHasIt(t *testing.T) {
	f, r := startResolver(t, hundredAddresses)
	f.Set("api", healthy("iad", "a", "10.0.0.1"))
	routertest.Eventually(t, true, func() bool { return f.catalog.Err() == nil })
	x := exchangeOf(t, "api.firebreak.internal.", "172.17.0.2")
	waits := []bool{r.waits(x)}
	r.delivered = func(context.Context) { waits = append(waits, r.waits(x)) }
	routertest.Located(t, f.catalog, "api")
	r.answer(t.Context(), x)
	if waits = append(waits, r.waits(x)); !slices.Equal(waits, []bool{true, true, false}) {
		t.Errorf("a query waits before, during and after the delivery: %v", waits)
	}
}

func TestACalledAppStaysOverARestartAndForADayWithoutMachines(t *testing.T) {
	f := &fixture{Router: routertest.Start(t), t: t}
	f.Set("api", healthy("iad", "a", "10.0.0.1"))
	f.catalog, _ = f.Catalog(catalog.Config{})
	dir := t.TempDir()
	stop := f.serve(&Resolver{Delivered: func(context.Context) {}, Dir: dir, ResolvConf: os.DevNull})
	f.resolve("udp", "api.firebreak.internal.", dns.TypeA)
	f.resolve("udp", "typo.firebreak.internal.", dns.TypeA)
	stop()

	next, _ := f.Catalog(catalog.Config{})
	called := openCalledApps(next, dir, slog.New(slog.DiscardHandler))
	routertest.Eventually(t, 1, func() int {
		view, _ := next.Lookup("api")
		return len(view.Endpoints)
	})
	if got := fmt.Sprint(called.sweep(time.Now().Add(keepCalledFor/2)), called.sweep(time.Now().Add(9*keepCalledFor))); got != "[api typo] [api]" {
		t.Errorf("after half a day, and after nine days: %s", got)
	}
}

func TestTheResolverForwardsNothingForPublicClientsOrBeyondItsLimit(t *testing.T) {
	_, r := startResolver(t, hundredAddresses)
	r.forwarder.waiting.Store(maxForwarded)
	for client, want := range map[string]int{"192.0.2.1": dns.RcodeRefused, "2001:db8::1": dns.RcodeRefused, "172.17.0.2": dns.RcodeServerFailure} {
		x := exchangeOf(t, "example.test.", client)
		if r.answer(t.Context(), x); x.reply.Rcode != want {
			t.Errorf("%s gets %v", client, &x.reply)
		}
	}
}

func TestALoopOfForwardersEnds(t *testing.T) {
	t.Parallel()
	var self atomic.Value
	var rounds atomic.Int32
	f, _ := startResolver(t, func(query *dns.Msg) *dns.Msg {
		rounds.Add(1)
		reply, _ := dns.Exchange(query, self.Load().(string))
		return reply
	})
	self.Store(f.server.Addr())
	if got := f.resolve("udp", "example.test.", dns.TypeA); got != "SERVFAIL" || rounds.Load() > 50 {
		t.Errorf("%s after %d rounds", got, rounds.Load())
	}
}

func TestTheNextServerAnswersForASilentOrFailingOne(t *testing.T) {
	servers := []netip.AddrPort{
		startUpstream(t, func(*dns.Msg) *dns.Msg { return nil }),
		startUpstream(t, func(query *dns.Msg) *dns.Msg { return new(dns.Msg).SetRcode(query, dns.RcodeRefused) }),
		startUpstream(t, hundredAddresses),
	}
	routertest.Eventually(t, true, func() bool {
		reply := askInTurn(t.Context(), servers, question("example.test.", dns.TypeA))
		return reply != nil && len(reply.Answer) == 100
	})
}

func TestTheForwarderFollowsResolvConfAndSkipsItself(t *testing.T) {
	dir := t.TempDir()
	f := &forwarder{port: 53, self: netip.MustParseAddrPort("10.0.0.9:53"), log: slog.New(slog.DiscardHandler)}
	now := time.Now()
	for _, c := range [][2]string{
		{"nameserver 10.0.0.9", "[]"},
		{"search x\n#nameserver 10.0.0.2\nnameserver 10.0.0.9\nnameserver\t10.0.0.1 # near\n", "[10.0.0.1:53]"},
		{"", "[10.0.0.1:53]"},
		{"nameserver x\nnameserver fd00::1", "[[fd00::1]:53]"},
	} {
		f.path = writeResolvConf(t, dir, c[0])
		now = now.Add(rereadEvery)
		if got := fmt.Sprint(f.servers(now)); got != c[1] {
			t.Errorf("%q: got %s, want %s", c[0], got, c[1])
		}
	}
}

func FuzzResolvConf(f *testing.F) {
	f.Add("nameserver 10.0.0.1\nnameserver ::ffff:10.0.0.9\nnameserver")
	f.Fuzz(func(t *testing.T, text string) {
		self := netip.MustParseAddrPort("10.0.0.9:53")
		if servers := (&forwarder{port: 53, self: self}).parse(text); len(servers) > maxUpstreams || slices.Contains(servers, self) {
			t.Errorf("servers: %v", servers)
		}
	})
}
