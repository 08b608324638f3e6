package cli_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"github.com/miekg/dns"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	grpcresolver "google.golang.org/grpc/resolver"
	"google.golang.org/grpc/serviceconfig"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/region"
	"github.com/firebreak-dev/firebreak/router"
	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/edge/nameserver"
	"github.com/firebreak-dev/firebreak/router/edge/poolstream"
	"github.com/firebreak-dev/firebreak/router/edge/template"
	"github.com/firebreak-dev/firebreak/router/edge/xds"
	"github.com/firebreak-dev/firebreak/router/resolver"
)

// trafficFleet is a real fleet with every interface that says where traffic goes. Its router
// and its catalog are in the locality near.
type trafficFleet struct {
	*fleet
	flags                  []string // for commands that ask the router
	routerHTTP, regionHTTP string   // the region is iad
	dns, xds               string
	catalog                *catalog.Client
	routerAPI              routerv1.RouterServiceClient
}

// newTrafficFleet publishes the machines of the cases, and waits until the catalog has them.
func newTrafficFleet(t *testing.T, home string, cases []trafficCase) *trafficFleet {
	f := &trafficFleet{fleet: newFleet(t)}
	g, _ := f.Global("g1")
	operator := f.as(identity.Operator)
	reports := 0 // one for each app in each region
	for name, locality := range map[string]string{"iad": "near", "ams": "far", "ewr": "near", "ord": "near"} {
		addRegion(t, name+" --generation 1-0000000000000007", words("--node "+g.GRPC, operator...)...)
		w := f.workerWith(name, name+"-1", func(c *region.Config) { c.Globals, c.Locality, c.HTTP = []string{g.GRPC}, locality, "127.0.0.1:0" })
		rows := ""
		for _, c := range cases {
			rows += c.rows(name)
			reports += min(len(c.rows(name)), 1)
		}
		if got := run(t, rows, words("machine publish -f - --socket "+w.socket)...); !ok(got) {
			t.Fatal(got)
		}
		switch name {
		case "iad":
			f.regionHTTP = w.http
		case "ewr":
			once(t, ok, words("worker drain --socket "+w.socket)...)
		case "ord":
			once(t, ok, words("region drain ord --node "+g.GRPC, operator...)...)
		}
	}
	r, err := router.New(t.Context(), router.Config{
		Fleet: "acme", Node: "r1", Locality: "near", Data: t.TempDir(), Identity: f.Source(identity.ID{Role: identity.Router, Name: "r1"}),
		GRPC: "127.0.0.1:0", HTTP: "127.0.0.1:0", Globals: []string{g.GRPC}, Version: "test",
	})
	if err != nil {
		t.Fatal(err)
	}
	f.Go(r.Run)
	f.flags, f.routerHTTP = append(operator, "--router", r.Addresses().GRPC), r.Addresses().HTTP
	f.routerAPI = f.RouterClient(r.Addresses().GRPC)
	routertest.Eventually(t, reports, func() (n int) { // answers are partial while the directory has an app in only some regions
		list, _ := f.routerAPI.ListRegions(t.Context(), &routerv1.ListRegionsRequest{})
		for _, info := range list.GetRegions() {
			n += int(info.GetApps())
		}
		return n
	})
	comesTo(t, func(o outcome) bool {
		return ok(o) && strings.Count(o.out, `"near"`)+strings.Count(o.out, `"far"`) == 4
	}, words("where ranks --json", f.flags...)...)
	f.startEdge(r.Addresses().GRPC, home)
	for _, c := range cases {
		routertest.Eventually(t, len(c.machines), func() int {
			view, _ := f.catalog.Get(t.Context(), c.app)
			if !view.Covered {
				return -1
			}
			return len(view.Endpoints) + int(view.Idle)
		})
		routertest.Located(t, f.catalog, c.app)
	}
	return f
}

func (f *trafficFleet) startEdge(router, home string) {
	t, files := f.t, f.Files(identity.ID{Fleet: "acme", Role: identity.Client, Name: "edge"})
	var err error
	if f.catalog, err = catalog.New(catalog.Config{Routers: []string{router}, Cert: files.Cert, Key: files.Key, CA: files.CA, Locality: "near", Home: home}); err != nil {
		t.Fatal(err)
	}
	f.Go(f.catalog.Run)
	names, err := nameserver.Open(nameserver.Config{Listen: netip.MustParseAddrPort("127.0.0.1:0"), Domain: "fleet.test", Rate: 1 << 20, Catalog: f.catalog})
	if err != nil {
		t.Fatal(err)
	}
	f.Go(names.Run)
	discovery, err := xds.Open(xds.Config{Listen: "127.0.0.1:0", Catalog: f.catalog, Pools: poolstream.New(poolstream.Config{Catalog: f.catalog})})
	if err != nil {
		t.Fatal(err)
	}
	f.Go(discovery.Run)
	f.dns, f.xds = names.Addr(), discovery.Addr()
}

func (f *trafficFleet) lookup(c trafficCase) string {
	view, _ := f.catalog.Lookup(c.app)
	var ids []string
	for _, e := range view.Endpoints {
		ids = append(ids, strings.TrimPrefix(e.Machine, c.app+"."))
	}
	return strings.Join(ids, " ")
}

// where returns the sockets of a service, or the ids of the machines if it is empty.
func (f *trafficFleet) where(t *testing.T, host string, c trafficCase, service string) string {
	if service == "" {
		c.tag = ""
	}
	resp, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}).Get("http://" + host + "/api/v1/where/" + c.target() + "?service=" + url.QueryEscape(service))
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	var answer struct {
		Machines []shownMachine
		Idle     int
	}
	if err := json.NewDecoder(resp.Body).Decode(&answer); err != nil || len(answer.Machines)+answer.Idle != len(c.machines) {
		t.Fatalf("where at %s: %s, %+v, %v", host, resp.Status, answer, err)
	}
	if service != "" {
		return c.sockets(answer.Machines)
	}
	var ids []string
	for _, m := range answer.Machines {
		ids = append(ids, strings.TrimPrefix(m.ID, c.app+"."))
	}
	return strings.Join(ids, " ")
}

func (f *trafficFleet) explain(t *testing.T, c trafficCase) string {
	ask := words("explain "+c.target(), f.flags...)
	if f.catalog.Home() != "" {
		ask = append(ask, "--edge", "edge")
	}
	if c.service != "" {
		ask = append(ask, "--service", c.service)
	}
	if got := run(t, "", ask...); !strings.Contains(strings.ReplaceAll(got.out, c.app+".", ""), c.explains) {
		t.Errorf("explain does not say %q: %v", c.explains, got)
	}
	var answer struct{ Machines []shownMachine }
	if got := run(t, "", append(ask, "--json")...); json.Unmarshal([]byte(got.out), &answer) != nil {
		t.Fatal(got)
	}
	return c.sockets(slices.DeleteFunc(answer.Machines, func(m shownMachine) bool { return !m.Traffic }))
}

// render returns the addresses in a template, with "|" before the first backup.
func (f *trafficFleet) render(t *testing.T, c trafficCase) string {
	from := f.write(c.app+".tmpl", fmt.Appendf(nil, "{{range endpoints %q %q}}{{.Name}} {{.Address}} {{.Backup}}\n{{end}}", c.target(), c.name()))
	var text strings.Builder
	r, err := template.New(template.Config{Templates: []template.Spec{{From: from, To: template.Stdout}}, Catalog: f.catalog, Stdout: &text})
	if err == nil {
		err = r.Once(t.Context(), time.Minute)
	}
	if err != nil {
		t.Fatal(err)
	}
	var out []string
	for line := range strings.Lines(text.String()) {
		fields := strings.Fields(line)
		if strings.Count(text.String(), fields[0]) > 1 {
			t.Errorf("two servers have the name %s", fields[0])
		}
		if fields[2] == "true" && !slices.Contains(out, "|") {
			out = append(out, "|")
		}
		out = append(out, fields[1])
	}
	return strings.Join(out, " ")
}

func (f *trafficFleet) ask(t *testing.T, name string, qtype uint16) *dns.Msg {
	reply, _, err := (&dns.Client{Net: "tcp", Timeout: time.Minute}).Exchange(new(dns.Msg).SetQuestion(name, qtype), f.dns)
	if err != nil {
		t.Fatal(err)
	}
	return reply
}

// addressesOf returns the addresses that records give to a name.
func addressesOf(records []dns.RR, name string) (out []string) {
	for _, rr := range records {
		if h := rr.Header(); h.Name == name && (h.Rrtype == dns.TypeA || h.Rrtype == dns.TypeAAAA) {
			out = append(out, dns.Field(rr, 1))
		}
	}
	return out
}

// hosts returns the A and AAAA records of a name, sorted.
func (f *trafficFleet) hosts(t *testing.T, name string) string {
	name = strings.TrimSuffix(name, ".fleet.test.") + ".fleet.test."
	records := append(f.ask(t, name, dns.TypeA).Answer, f.ask(t, name, dns.TypeAAAA).Answer...)
	return strings.Join(slices.Sorted(slices.Values(addressesOf(records, name))), " ")
}

// srv returns the sockets of the SRV records, by priority and then sorted.
func (f *trafficFleet) srv(t *testing.T, c trafficCase) (out []string) {
	service, protocol, _ := strings.Cut(c.name()+"/tcp", "/")
	name := c.app
	if c.tag != "" {
		name = c.tag + "._tag." + name
	}
	reply := f.ask(t, "_"+service+"._"+protocol[:3]+"."+name+".fleet.test.", dns.TypeSRV)
	for _, rr := range reply.Answer {
		srv := rr.(*dns.SRV)
		addresses := addressesOf(reply.Extra, srv.Target)
		if len(addresses) == 0 || !strings.Contains(f.hosts(t, srv.Target), addresses[0]) {
			t.Fatalf("the target of %v has the addresses %v, and %q by a question", srv, addresses, f.hosts(t, srv.Target))
		}
		out = append(out, fmt.Sprintf("%05d%s", srv.Priority, net.JoinHostPort(addresses[0], fmt.Sprint(srv.Port))))
	}
	slices.Sort(out)
	for i := range out {
		out[i] = out[i][5:]
	}
	return out
}

// refusing stands for machines that all refuse the connection. It lists the attempts.
type refusing []string

func (r *refusing) RoundTrip(req *http.Request) (*http.Response, error) {
	httptrace.ContextClientTrace(req.Context()).GetConn(req.URL.Host)
	*r = append(*r, req.URL.Host)
	return nil, syscall.ECONNREFUSED
}

func (f *trafficFleet) attempts(t *testing.T, c trafficCase) []string {
	var tried refusing
	tr := f.catalog.Transport()
	tr.Base, tr.Service = &tried, c.name()
	tr.Tag = func(*http.Request) string { return c.tag }
	if resp, err := (&http.Client{Transport: tr}).Get("http://" + c.app + ".example.com/"); err == nil {
		resp.Body.Close()
		t.Error("a machine has answered")
	}
	return tried
}

// resolved stands for a gRPC client.
type resolved struct {
	grpcresolver.ClientConn
	states chan grpcresolver.State
}

func (r resolved) UpdateState(s grpcresolver.State) error {
	select {
	case r.states <- s:
	default:
	}
	return nil
}

func (resolved) ReportError(error) {}

func (resolved) ParseServiceConfig(string) *serviceconfig.ParseResult { return nil }

func (f *trafficFleet) resolve(t *testing.T, c trafficCase) string {
	conn := resolved{states: make(chan grpcresolver.State, 1)}
	r, err := resolver.New(f.catalog).Build(grpcresolver.Target{URL: url.URL{Path: "/" + c.target() + "/" + c.name()}}, conn, grpcresolver.BuildOptions{})
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	var out []string
	for _, a := range (<-conn.states).Addresses {
		out = append(out, a.Addr)
	}
	return strings.Join(out, " ")
}

// assignment returns the endpoints that an xDS client gets.
func (f *trafficFleet) assignment(t *testing.T, c trafficCase, agent string) *endpointv3.ClusterLoadAssignment {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	must := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	conn, err := grpc.NewClient(f.xds, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithNoProxy())
	must(err)
	defer conn.Close()
	stream, err := discoveryv3.NewAggregatedDiscoveryServiceClient(conn).StreamAggregatedResources(ctx)
	must(err)
	must(stream.Send(&discoveryv3.DiscoveryRequest{
		Node: &corev3.Node{UserAgentName: agent}, TypeUrl: "type.googleapis.com/envoy.config.endpoint.v3.ClusterLoadAssignment", ResourceNames: []string{c.target() + "/" + c.name()},
	}))
	resp, err := stream.Recv()
	must(err)
	var cluster endpointv3.ClusterLoadAssignment
	must(resp.GetResources()[0].UnmarshalTo(&cluster))
	return &cluster
}

// priorities returns the healthy endpoints that an xDS client gets, with "|" between priorities.
func (f *trafficFleet) priorities(t *testing.T, c trafficCase, agent string) string {
	var out []string
	priority := uint32(0)
	for _, group := range f.assignment(t, c, agent).GetEndpoints() {
		for _, e := range group.GetLbEndpoints() {
			if e.GetHealthStatus() != corev3.HealthStatus_HEALTHY {
				continue
			}
			if group.GetPriority() != priority {
				out, priority = append(out, "|"), group.GetPriority()
			}
			at := e.GetEndpoint().GetAddress().GetSocketAddress()
			out = append(out, net.JoinHostPort(at.GetAddress(), fmt.Sprint(at.GetPortValue())))
		}
	}
	return strings.Join(out, " ")
}
