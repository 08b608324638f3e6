package cli_test

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/lab/fleettest"
	routerpb "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// holdingRouter is a router with holds. It records the decisions that it gets.
type holdingRouter struct {
	fakeRouter
	list    *routerpb.ListCanariesResponse
	refuses bool // the caller may not decide

	mu  sync.Mutex
	got []string
}

func (r *holdingRouter) ListCanaries(context.Context, *routerpb.ListCanariesRequest) (*routerpb.ListCanariesResponse, error) {
	return r.list, nil
}

func (r *holdingRouter) decide(verb, region, worker, machine string) (out []*routerpb.Hold, err error) {
	if r.refuses {
		return nil, status.Error(codes.PermissionDenied, "only operators")
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.got = append(r.got, strings.TrimSpace(verb+" "+region+"/"+worker+" "+machine))
	for _, h := range r.list.GetHolds() {
		if h.Region == region && h.Worker == worker && (h.Machine == machine || machine == "" && !h.Denied) {
			out = append(out, h)
		}
	}
	if out == nil {
		return nil, status.Error(codes.NotFound, "no such hold")
	}
	return out, nil
}

func (r *holdingRouter) DenyHold(_ context.Context, req *routerpb.DenyHoldRequest) (*routerpb.DenyHoldResponse, error) {
	holds, err := r.decide("deny", req.Region, req.Worker, req.Machine)
	return &routerpb.DenyHoldResponse{Holds: holds}, err
}

func (r *holdingRouter) ReleaseHold(_ context.Context, req *routerpb.ReleaseHoldRequest) (*routerpb.ReleaseHoldResponse, error) {
	holds, err := r.decide("release", req.Region, req.Worker, req.Machine)
	return &routerpb.ReleaseHoldResponse{Holds: holds}, err
}

func (r *holdingRouter) decisions() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.got)
}

func holding(holds ...*routerpb.Hold) *holdingRouter {
	return &holdingRouter{list: &routerpb.ListCanariesResponse{Holds: holds}}
}

func holdOf(worker, machine string) *routerpb.Hold {
	return &routerpb.Hold{Region: "iad", Worker: worker, Machine: machine, App: "web", Scope: "worker", Proxies: []string{"p1", "p2"}, Rows: 3, SinceUnixMs: 1}
}

// peer starts a router, and returns it as other routers list it.
func (f *fleet) peer(name string, r routerpb.RouterServiceServer) *routerpb.Process {
	address := f.Serve(identity.ID{Fleet: "acme", Role: identity.Router, Name: name}, func(s grpc.ServiceRegistrar) {
		routerpb.RegisterRouterServiceServer(s, r)
	})
	return &routerpb.Process{Role: "router", Name: name, Address: address}
}

// entry starts r as router r1, which knows peers, and returns the flags that name only r1.
// It lists itself under another address than the flags do.
func (f *fleet) entry(r *holdingRouter, peers ...*routerpb.Process) []string {
	r.fleet = &routerpb.FleetResponse{Processes: append(peers,
		&routerpb.Process{Role: "router", Name: "r1", Address: fleettest.Nowhere(f.t)}, &routerpb.Process{Role: "global", Name: "g1", Address: fleettest.Nowhere(f.t)})}
	return append(f.as(identity.Operator), "--router", f.peer("r1", r).Address)
}

func TestADecisionReachesEveryRouterOnce(t *testing.T) {
	for line, done := range map[string]string{"deny iad/w1": "denied", "release iad/w1": "released", "release iad/w1 --machine m1": "released"} {
		f := newFleet(t)
		r1, r2, r3 := holding(), holding(holdOf("w1", "m1")), holding(holdOf("w1", "m1"), holdOf("w2", "m2"))
		flags := f.entry(r1, f.peer("r2", r2), f.peer("r3", r3), f.peer("r4", &fakeRouter{}))
		got := run(t, "", words("canary "+line, flags...)...)
		did := done + ` machine "m1" of app web on iad/w1`
		if got.code != 0 || !row(got.out, "r1", "nothing: it has no such hold") || !row(got.out, "r2", did) || !row(got.out, "r3", did) ||
			!row(got.out, "r4", "nothing: it is of an older release") || strings.Contains(got.out, "m2") {
			t.Errorf("%s: %v", line, got)
		}
		for _, r := range []*holdingRouter{r1, r2, r3} {
			if diff := cmp.Diff([]string{strings.Replace(line, "--machine ", "", 1)}, r.decisions()); diff != "" {
				t.Errorf("%s: requests (-want +got):\n%s", line, diff)
			}
		}
	}
}

func TestARouterThatDoesNotAnswerMakesTheResultPartial(t *testing.T) {
	f := newFleet(t)
	down := &routerpb.Process{Role: "router", Name: "r2", Address: fleettest.Nowhere(t)}
	flags := f.entry(holding(holdOf("w1", "m1")), down)
	for _, line := range []string{"list", "deny iad/w1", "release iad/w9"} {
		if got := run(t, "", words("canary "+line, flags...)...); got.code != exit.Partial || !strings.Contains(got.err, "r2 ("+down.Address+")") {
			t.Errorf("%s: %v", line, got)
		}
	}
	type router struct{ Name, Done string }
	var answer struct {
		Routers  []router
		Complete bool
	}
	got := run(t, "", words("canary deny iad/w1 --json --router "+down.Address, flags...)...)
	if err := json.Unmarshal([]byte(got.out), &answer); err != nil || answer.Complete || !slices.Equal(answer.Routers, []router{{"r2", ""}, {"r1", "denied"}}) {
		t.Errorf("with the silent router given first: %v, %v", err, got)
	}
}

func TestARouterThatDoesNotListTheOthersMakesTheResultPartial(t *testing.T) {
	f := newFleet(t)
	flags := append(f.as(identity.Operator), "--router", f.peer("r1", holding(holdOf("w1", "m1"))).Address)
	if got := run(t, "", words("canary deny iad/w1", flags...)...); got.code != exit.Partial || !row(got.out, "r1", "denied") || !strings.Contains(got.err, "other routers are unknown") {
		t.Error(got)
	}
}

func TestADecisionThatChangesNothingSaysWhy(t *testing.T) {
	f := newFleet(t)
	denied := holdOf("w2", "it's")
	denied.Denied = true
	flags := f.entry(holding(holdOf("w1", "\u202em1"), denied))
	for _, tt := range []struct {
		line  string
		flags []string
		code  int
		says  string
	}{
		{"deny iad/w9", flags, exit.NotFound, `machine "\u202em1" of app web on iad/w1`},
		{"release iad/w2", flags, exit.NotFound, `firebreak canary release iad/w2 --machine 'it'\''s'`},
		{"deny iad/w1", f.entry(holding()), exit.NotFound, "or any other hold"},
		{"deny iad/w1", f.entry(&holdingRouter{refuses: true}, &routerpb.Process{Role: "router", Address: fleettest.Nowhere(t)}), exit.Denied, "only operators"},
		{"deny iad/w1", append(f.as(identity.Operator), "--router", fleettest.Nowhere(t)), exit.Unanswered, "refused"},
		{"deny w1", flags, exit.Usage, "want REGION/WORKER"},
		{"deny iad/", flags, exit.Usage, "name is empty"},
		{"deny iad/w1 --machine=", flags, exit.Usage, "nothing in it"},
		{"deny iad/w1 --machine=\x01", flags, exit.Usage, "control character"},
	} {
		if got := run(t, "", words("canary "+tt.line, tt.flags...)...); got.code != tt.code || !strings.Contains(got.err, tt.says) {
			t.Errorf("%s: want exit %d and %q, got %v", tt.line, tt.code, tt.says, got)
		}
	}
}

func TestCanaryListShowsHoldsAndWhoIsNotProtected(t *testing.T) {
	f := newFleet(t)
	r1, off := holding(holdOf("w1", "\u202em1")), holding()
	r1.list.Canaries = []*routerpb.Canary{
		{Name: "edge", State: "ready", Connections: 3, AnswerTimeUs: 420, AnswerWithinMs: 250, Checks: true},
		{Name: "p1", State: "failed", Connections: 1, AnswerTimeUs: 777, Failure: "no\n\x1b[2Jway"},
	}
	off.list.Off = true
	flags := f.entry(r1, f.peer("r2", off), f.peer("r3", &fakeRouter{}))
	got := run(t, "", words("canary list", flags...)...)
	if got.code != 0 || !row(got.out, "r1", "iad/w1", `\\u202em1`, "web", "held", "worker", "3", "p1, p2") ||
		!row(got.out, "r1", "edge", "ready", "3", "420µs", "250ms", "yes") || !row(got.out, "r1", "p1", "failed", `no; \\x1b\[2Jway`) || strings.Contains(got.out, "777µs") {
		t.Error(got)
	}
	for _, want := range []string{"r1 has connections that share a certificate: edge (3 connections). ", "r2 has canaries switched off", "r3 is of an older release"} {
		if !strings.Contains(got.err, want) {
			t.Errorf("it does not say %q: %v", want, got)
		}
	}
	if got := run(t, "", words("canary list -o ndjson", flags...)...); strings.Count(got.out, "\n") != 3 || !strings.Contains(got.out, `"older":true,"holds":[]`) {
		t.Errorf("want a router a line: %v", got)
	}
}

func TestCompletionOffersWhatIsHeld(t *testing.T) {
	f := newFleet(t)
	flags := f.entry(holding(holdOf("w1", "m1")))
	for want, last := range map[string][]string{"iad/w1\n": {""}, "m1\n": {"iad/w1", "--machine", ""}} {
		person{t, t.TempDir()}.sees(func(o outcome) bool { return strings.HasPrefix(o.out, want) }, // completions give up after a second
			append(words("__complete canary deny", flags...), last...)...)
	}
}
