package cli_test

import (
	"context"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/fleettest"
	routerpb "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// holdingRouter is a router with holds. A decision concerns all of them.
type holdingRouter struct {
	fakeRouter
	list *routerpb.ListCanariesResponse
}

func (r *holdingRouter) ListCanaries(context.Context, *routerpb.ListCanariesRequest) (*routerpb.ListCanariesResponse, error) {
	return r.list, nil
}

func (r *holdingRouter) DenyHold(context.Context, *routerpb.DenyHoldRequest) (*routerpb.DenyHoldResponse, error) {
	if len(r.list.GetHolds()) == 0 {
		return nil, status.Error(codes.NotFound, "no such hold")
	}
	return &routerpb.DenyHoldResponse{Holds: r.list.GetHolds()}, nil
}

func (r *holdingRouter) ReleaseHold(
	ctx context.Context, _ *routerpb.ReleaseHoldRequest,
) (*routerpb.ReleaseHoldResponse, error) {
	reply, err := r.DenyHold(ctx, nil)
	return &routerpb.ReleaseHoldResponse{Holds: reply.GetHolds()}, err
}

func holding(holds ...*routerpb.Hold) *holdingRouter {
	return &holdingRouter{list: &routerpb.ListCanariesResponse{Holds: holds}}
}

func holdOf(worker, machine string) *routerpb.Hold {
	return &routerpb.Hold{Region: "iad", Worker: worker, Machine: machine, App: "web", Scope: "app", Proxies: []string{"p1", "p2"}, Rows: 3, SinceUnixMs: 1}
}

// peer starts a router, and returns it as other routers list it.
func (f *fleet) peer(name string, r routerpb.RouterServiceServer) *routerpb.Process {
	address := f.Serve(identity.ID{Fleet: "acme", Role: identity.Router, Name: name}, func(s grpc.ServiceRegistrar) {
		routerpb.RegisterRouterServiceServer(s, r)
	})
	return &routerpb.Process{Role: "router", Name: name, Address: address}
}

// entry starts r as router r1, which knows peers, and returns the flags that name only r1.
func (f *fleet) entry(r *holdingRouter, peers ...*routerpb.Process) []string {
	r.fleet = &routerpb.FleetResponse{Processes: peers}
	return append(f.as(identity.Operator), "--router", f.ServeRouter(r))
}

func TestADecisionPrintsWhatEachRouterDid(t *testing.T) {
	f := newFleet(t)
	flags := f.entry(holding(), f.peer("r2", holding(holdOf("w1", "m1"))))
	for verb, done := range map[string]string{"deny": "denied", "release": "released"} {
		got := run(t, "", words("canary "+verb+" iad/w1", flags...)...)
		if got.code != 0 || !row(got.out, "r1", "nothing: it holds back no such change") ||
			!row(got.out, "r2", done+` machine "m1" of app web on iad/w1`) {
			t.Errorf("%s: %v", verb, got)
		}
	}
}

func TestCanaryCommandsExitWithTheirResult(t *testing.T) {
	f := newFleet(t)
	down := &routerpb.Process{Role: "router", Name: "r2", Address: fleettest.Nowhere(t)}
	flags := f.entry(holding(holdOf("w1", "m1")), down)
	for _, tt := range []struct {
		line string
		code int
		says string
	}{
		{"list", exit.Partial, "r2 (" + down.Address + ")"},
		{"deny iad/w1 --json", exit.Partial, `"done":"denied"`},
		{"deny iad/w1 --json", exit.Partial, `"complete":false`},
		{"deny w1", exit.Usage, "want REGION/WORKER"},
		{"deny iad/", exit.Usage, "name is empty"},
		{"deny iad/w1 --machine=", exit.Usage, "--machine is empty"},
		{"deny iad/w1 --machine=\x01", exit.Usage, "control character"},
	} {
		got := run(t, "", words("canary "+tt.line, flags...)...)
		if got.code != tt.code || !strings.Contains(got.out+got.err, tt.says) {
			t.Errorf("%s: want exit %d and %q, got %v", tt.line, tt.code, tt.says, got)
		}
	}
	got := run(t, "", words("canary release iad/w1 --machine m7", f.entry(holding())...)...)
	if got.code != exit.NotFound || !strings.Contains(got.err, `no router has such a hold of machine "m7" on iad/w1`) {
		t.Error(got)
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
	flags := f.entry(r1, f.peer("r2", off))
	got := run(t, "", words("canary list", flags...)...)
	if got.code != 0 || !row(got.out, "r1", "iad/w1", `\\u202em1`, "web", "held", "app", "3", "p1, p2") ||
		!row(got.out, "r1", "edge", "ready", "3", "420µs", "250ms", "yes") || !row(got.out, "r1", "p1", "failed", `no; \\x1b\[2Jway`) || strings.Contains(got.out, "777µs") {
		t.Error(got)
	}
	for _, want := range []string{"r1 has connections that share a certificate: edge (3 connections). ", "r2 has canaries switched off"} {
		if !strings.Contains(got.err, want) {
			t.Errorf("it does not say %q: %v", want, got)
		}
	}
	if got := run(t, "", words("canary list -o ndjson", flags...)...); strings.Count(got.out, "\n") != 2 || !strings.Contains(got.out, `"off":true,"holds":[]`) {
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
