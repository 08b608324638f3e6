package canaryadmin_test

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/ops/steer/canaryadmin"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/fleettest"
	routerpb "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// router is a router with holds. It records the decisions that it gets.
type router struct {
	routerpb.UnimplementedRouterServiceServer
	holds   []*routerpb.Hold
	knows   []*routerpb.Process // nil: it does not describe the fleet
	refuses bool                // the caller may not decide

	mu  sync.Mutex
	got []string
}

func (r *router) ListCanaries(context.Context, *routerpb.ListCanariesRequest) (*routerpb.ListCanariesResponse, error) {
	return &routerpb.ListCanariesResponse{Holds: r.holds}, nil
}

func (r *router) decide(verb, region, worker, machine string) (out []*routerpb.Hold, err error) {
	if r.refuses {
		return nil, status.Error(codes.PermissionDenied, "only operators")
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.got = append(r.got, strings.TrimSpace(verb+" "+region+"/"+worker+" "+machine))
	for _, h := range r.holds {
		if h.Region == region && h.Worker == worker && (h.Machine == machine || machine == "" && !h.Denied) {
			out = append(out, h)
		}
	}
	if out == nil {
		return nil, status.Error(codes.NotFound, "no such hold")
	}
	return out, nil
}

func (r *router) DenyHold(_ context.Context, req *routerpb.DenyHoldRequest) (*routerpb.DenyHoldResponse, error) {
	holds, err := r.decide("deny", req.Region, req.Worker, req.Machine)
	return &routerpb.DenyHoldResponse{Holds: holds}, err
}

func (r *router) ReleaseHold(
	_ context.Context, req *routerpb.ReleaseHoldRequest,
) (*routerpb.ReleaseHoldResponse, error) {
	holds, err := r.decide("release", req.Region, req.Worker, req.Machine)
	return &routerpb.ReleaseHoldResponse{Holds: holds}, err
}

func (r *router) decisions() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.got)
}

func (r *router) Fleet(context.Context, *routerpb.FleetRequest) (*routerpb.FleetResponse, error) {
	if r.knows == nil {
		return nil, status.Error(codes.Unimplemented, "no such method")
	}
	return &routerpb.FleetResponse{Processes: r.knows}, nil
}

func holding(holds ...*routerpb.Hold) *router { return &router{holds: holds} }

func holdOf(worker, machine string) *routerpb.Hold {
	return &routerpb.Hold{Region: "iad", Worker: worker, Machine: machine, App: "web"}
}

// peer starts a router, and returns it as other routers list it.
func peer(f *fleettest.Fleet, name string, r routerpb.RouterServiceServer) *routerpb.Process {
	address := f.Serve(identity.ID{Role: identity.Router, Name: name}, func(s grpc.ServiceRegistrar) {
		routerpb.RegisterRouterServiceServer(s, r)
	})
	return &routerpb.Process{Role: "router", Name: name, Address: address}
}

// entry starts r as router r1, which knows peers. It lists itself under another address than it returns.
func entry(t *testing.T, f *fleettest.Fleet, r *router, peers ...*routerpb.Process) (address string) {
	r.knows = append(peers,
		&routerpb.Process{Role: "router", Name: "r1", Address: fleettest.Nowhere(t)},
		&routerpb.Process{Role: "global", Name: "g1", Address: fleettest.Nowhere(t)})
	return f.ServeRouter(r)
}

func clientOf(f *fleettest.Fleet, routers ...string) *client.Client {
	return f.Client(identity.Operator, client.Settings{Router: routers})
}

// decide returns what each router has done, and the error that ends the command.
func decide(t *testing.T, c *client.Client, d canaryadmin.Decision, path, machine string) (done []string, err error) {
	row, err := canaryadmin.ParseRow(path, machine)
	if err != nil {
		t.Fatal(err)
	}
	a, err := canaryadmin.Decide(t.Context(), c, d, row)
	if err != nil {
		return nil, err
	}
	for _, r := range a.Routers {
		text := r.Name
		for _, h := range r.Holds {
			text += " " + string(r.Done) + " " + h.Machine
		}
		done = append(done, text)
	}
	return done, a.DecisionErr(row)
}

func TestADecisionReachesEveryRouterOnce(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		decision         canaryadmin.Decision
		machine, request string
	}{
		{canaryadmin.Deny, "", "deny iad/w1"},
		{canaryadmin.Release, "", "release iad/w1"},
		{canaryadmin.Release, "m1", "release iad/w1 m1"},
	} {
		f := fleettest.New(t)
		r1, r2, r3 := holding(), holding(holdOf("w1", "m1")), holding(holdOf("w1", "m1"), holdOf("w2", "m2"))
		c := clientOf(f, entry(t, f, r1, peer(f, "r2", r2), peer(f, "r3", r3)))
		done, err := decide(t, c, tt.decision, "iad/w1", tt.machine)
		did := " " + string(tt.decision) + " m1"
		if err != nil || !slices.Equal(done, []string{"r1", "r2" + did, "r3" + did}) {
			t.Errorf("%s: %q, %v", tt.request, done, err)
		}
		for _, r := range []*router{r1, r2, r3} {
			if diff := cmp.Diff([]string{tt.request}, r.decisions()); diff != "" {
				t.Errorf("requests (-want +got):\n%s", diff)
			}
		}
	}
}

func TestARouterThatDoesNotAnswerMakesTheResultPartial(t *testing.T) {
	t.Parallel()
	f := fleettest.New(t)
	down := &routerpb.Process{Role: "router", Name: "r2", Address: fleettest.Nowhere(t)}
	r1 := entry(t, f, holding(holdOf("w1", "m1")), down)
	for _, path := range []string{"iad/w1", "iad/w9"} {
		_, err := decide(t, clientOf(f, r1), canaryadmin.Deny, path, "")
		if exit.Code(err) != exit.Partial || !strings.Contains(err.Error(), "r2 ("+down.Address+")") {
			t.Errorf("%s: %v", path, err)
		}
	}
	done, err := decide(t, clientOf(f, down.Address, r1), canaryadmin.Deny, "iad/w1", "")
	if exit.Code(err) != exit.Partial || !slices.Equal(done, []string{"r2", "r1 denied m1"}) {
		t.Errorf("with the silent router given first: %q, %v", done, err)
	}
}

func TestARouterThatDoesNotListTheOthersMakesTheResultPartial(t *testing.T) {
	t.Parallel()
	f := fleettest.New(t)
	done, err := decide(t, clientOf(f, f.ServeRouter(holding(holdOf("w1", "m1")))), canaryadmin.Deny, "iad/w1", "")
	if exit.Code(err) != exit.Partial || !strings.Contains(err.Error(), "cannot list the other routers") ||
		!slices.Equal(done, []string{"r1 denied m1"}) {
		t.Errorf("%q, %v", done, err)
	}
}

func TestADecisionThatChangesNothingSaysWhy(t *testing.T) {
	t.Parallel()
	f := fleettest.New(t)
	denied := holdOf("w2", "it's")
	denied.Denied = true
	r1 := entry(t, f, holding(holdOf("w1", "\u202em1"), denied))
	down := &routerpb.Process{Role: "router", Address: fleettest.Nowhere(t)}
	for _, tt := range []struct {
		path, router string
		code         int
		says         string
	}{
		{"iad/w9", r1, exit.NotFound, "no router has such a hold of iad/w9"},
		{"iad/w2", r1, exit.NotFound, "A denied change needs --machine"},
		{"iad/w1", entry(t, f, holding()), exit.NotFound, "firebreak canary list"},
		{"iad/w1", entry(t, f, &router{refuses: true}, down), exit.Denied, "only operators"},
		{"iad/w1", fleettest.Nowhere(t), exit.Unanswered, "refused"},
	} {
		_, err := decide(t, clientOf(f, tt.router), canaryadmin.Release, tt.path, "")
		if exit.Code(err) != tt.code || !strings.Contains(err.Error(), tt.says) {
			t.Errorf("%s: got %v, want exit code %d and %q", tt.path, err, tt.code, tt.says)
		}
	}
}
