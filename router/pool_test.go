package router_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"

	poolv1 "github.com/firebreak-dev/firebreak/proto/firebreak/pool/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// put adds a machine.
func (r *region) put(m *regionv1.Machine) {
	r.change(func() { r.apps[m.GetApp()] = append(slices.Clip(r.apps[m.GetApp()]), m) })
}

// serve adds a machine of web with the service http.
func (r *region) serve(id, address, traits string) {
	m := r.machine("web", id)
	m.Addresses = []string{address}
	m.Services = []*regionv1.Service{{Name: "http", Port: 80}}
	m.Metadata = `{"firebreak":{` + traits + `}}`
	r.put(m)
}

func endpointsOf(pool *poolv1.Pool) string {
	var out []string
	for _, e := range pool.GetEndpoints() {
		out = append(out, fmt.Sprintf("%s %s", e.GetMachine(), e.GetAddress()))
	}
	return strings.Join(out, ", ")
}

func TestALookupWithAHomeGivesTheFinishedPool(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "ams", "iad", "nrt")
	w.regions["iad"].serve("good", "10.0.0.1", `"tags":["blue"]`)
	w.regions["ams"].serve("weightless", "10.0.0.2", `"weight":0`)
	w.regions["ams"].serve("private", "10.0.0.3", `"home_only":true`)
	w.regions["ams"].serve("local", "127.0.0.1", ``)
	w.global.report("iad", "web")
	w.global.report("ams", "web")
	c, r, _ := w.router(t.TempDir(), w.global.addr)
	ready(t, c, 3)
	b := browse(t, r)

	none := &routerv1.Regions{}
	for _, tc := range []struct {
		req  *routerv1.LookupRequest
		path string
		want string
	}{
		{&routerv1.LookupRequest{Home: "iad"}, "web?home=iad", "good 10.0.0.1:80"},
		{&routerv1.LookupRequest{Home: "nrt"}, "web?home=nrt", "good 10.0.0.1:80"},
		{&routerv1.LookupRequest{Home: "ams"}, "web?home=ams", "private 10.0.0.3:80"},
		{&routerv1.LookupRequest{Home: "ams", OneHost: true}, "web?home=ams&one_host=true", "local 127.0.0.1:80, private 10.0.0.3:80"},
		{&routerv1.LookupRequest{Home: "ams", Tag: "blue"}, "web+blue?home=ams", "good 10.0.0.1:80"},
		{&routerv1.LookupRequest{Home: "iad", Service: "grpc"}, "web?home=iad&service=grpc", ""},
		{&routerv1.LookupRequest{Home: "nrt", Failover: none}, "web?home=nrt&failover=", ""},
		{&routerv1.LookupRequest{Home: "nrt", Failover: &routerv1.Regions{Regions: []string{"gone", "iad"}}}, "web?home=nrt&failover=gone,iad", "good 10.0.0.1:80"},
	} {
		tc.req.App = "web"
		var called, fetched *poolv1.Pool
		eventually(t, "a complete pool for "+tc.path, func() bool {
			resp, _ := c.Lookup(t.Context(), tc.req)
			called = resp.GetPool()
			_, got := b.get("/api/v1/where/" + tc.path)
			raw, _ := json.Marshal(got["pool"])
			fetched = &poolv1.Pool{}
			return protojson.Unmarshal(raw, fetched) == nil && called.GetComplete() && fetched.GetComplete()
		})
		if diff := cmp.Diff([]string{tc.want, tc.want}, []string{endpointsOf(called), endpointsOf(fetched)}); diff != "" || called.GetNoMachines() != (tc.req.GetFailover() == none) {
			t.Errorf("%s, by gRPC and HTTP: no_machines is %v; %s", tc.path, called.GetNoMachines(), diff)
		}
	}

	eventually(t, "an unknown app has no machines", func() bool {
		resp, _ := c.Lookup(t.Context(), &routerv1.LookupRequest{App: "wib", Home: "iad"})
		return resp.GetPool().GetNoMachines()
	})
	if n := w.regions["nrt"].questions(); n > 0 {
		t.Errorf("nrt got %d queries besides the watches", n)
	}
	if resp := lookup(t, c, "web"); resp.GetPool() != nil {
		t.Errorf("a pool without a home: %v", resp)
	}
	if _, err := c.Lookup(t.Context(), &routerv1.LookupRequest{App: "web", Tag: "blue"}); status.Code(err) != codes.InvalidArgument {
		t.Errorf("a tag without a home: %v", err)
	}
	for query, want := range map[string]string{
		"home=iat":              `404 home: there is no region "iat": known regions include iad`,
		"home=I/D":              "400 home: ",
		"home=":                 "400 want the proxy's region",
		"failover=ams":          "400 want the proxy's region",
		"home=iad&failover=iad": `400 failover: region "iad" is the home`,
		"home=iad&service=%ff":  "400 a service or a tag must be UTF-8",
	} {
		code, got := b.get("/api/v1/where/web?" + query)
		failure, _ := got["error"].(map[string]any)
		if text := fmt.Sprintf("%d %v", code, failure["message"]); !strings.HasPrefix(text, want) {
			t.Errorf("%s: got %s, want %s", query, text, want)
		}
	}
}
