package cli_test

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerpb "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// watchedRegion is a region of three nodes. Its gateway reports the status of
// all of them.
type watchedRegion struct {
	fakeRegion
	name, address string

	mu      sync.Mutex
	gone    bool   // node c has disappeared
	boot    uint64 // boot number of node b
	loads   int
	changed time.Time
}

func (w *watchedRegion) Status(context.Context, *regionpb.StatusRequest) (*regionpb.StatusResponse, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	one := func(node string, boot uint64) *regionpb.StatusResponse {
		return &regionpb.StatusResponse{Region: w.name, Node: node, Boot: boot, Fit: true, Gateway: node == "a", Grpc: w.address}
	}
	out := one("a", 1)
	out.Nodes = []*regionpb.StatusResponse{one("b", w.boot)}
	if !w.gone {
		out.Nodes = append(out.Nodes, one("c", 1))
	}
	return out, nil
}

func (w *watchedRegion) PlanSchema(context.Context, *regionpb.PlanSchemaRequest) (*regionpb.PlanSchemaResponse, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	p := &regionpb.SchemaPlan{Hash: "1"}
	if w.loads == 0 {
		p.Steps = []*regionpb.SchemaStep{{Act: "create table", Table: "flags"}}
	}
	return &regionpb.PlanSchemaResponse{Plan: p}, nil
}

func (w *watchedRegion) ApplySchema(context.Context, *regionpb.ApplySchemaRequest) (*regionpb.ApplySchemaResponse, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.loads++
	w.changed = time.Now()
	return &regionpb.ApplySchemaResponse{}, nil
}

func (w *watchedRegion) SchemaHistory(context.Context, *regionpb.SchemaHistoryRequest) (*regionpb.SchemaHistoryResponse, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return &regionpb.SchemaHistoryResponse{Changes: []*regionpb.SchemaChange{{UnixMs: w.changed.UnixMilli()}}}, nil
}

// newWatched returns a rollout in two healthy regions.
func newWatched(t *testing.T) (r *rollouts, iad, fra *watchedRegion) {
	f := newFleet(t)
	r = &rollouts{t: t, router: &fakeRouter{}}
	start := func(name string) *watchedRegion {
		w := &watchedRegion{name: name, boot: 1}
		w.address = f.Serve(identity.ID{Fleet: "acme", Role: identity.Gateway, Region: name, Name: "a"}, func(s grpc.ServiceRegistrar) {
			regionpb.RegisterRegionServiceServer(s, w)
		})
		r.router.known = append(r.router.known, &routerpb.RegionInfo{Region: name, Gateways: []string{w.address}, Coverage: covered(name, true)})
		return w
	}
	iad, fra = start("iad"), start("fra")
	r.flags = append(f.as(identity.Operator), "--router", f.ServeRouter(r.router))
	return r, iad, fra
}

func TestRolloutStaysWhereSomethingIsOddAtTheEndOfTheWatch(t *testing.T) {
	for _, c := range []struct {
		name string
		soak string
		odd  func(w *watchedRegion, waited time.Duration)
		want string // why the rollout stops; empty if it continues
	}{
		{"all is well", "15s", func(*watchedRegion, time.Duration) {}, ""},
		{"a node dies before the only look", "10s", func(w *watchedRegion, _ time.Duration) { w.gone = true }, "iad/c: no gateway of its region hears it"},
		{"a node dies before the last look", "15s", func(w *watchedRegion, waited time.Duration) { w.gone = waited >= 15*time.Second }, "iad/c: no gateway of its region hears it"},
		{"a node misses the last look", "10s", func(w *watchedRegion, waited time.Duration) { w.gone = waited <= 10*time.Second }, ""},
		{"a node starts anew", "10s", func(w *watchedRegion, _ time.Duration) { w.boot = 2 }, "iad/b: it has restarted"},
	} {
		t.Run(c.name, func(t *testing.T) {
			r, iad, fra := newWatched(t)
			r.during = func(waited time.Duration) {
				iad.mu.Lock()
				defer iad.mu.Unlock()
				if fra.loads == 0 {
					c.odd(iad, waited)
				}
			}
			got := r.run("schema apply "+r.files(flagsTable), "--regions", "iad,fra", "--soak", c.soak)
			if c.want == "" && (got.code != 0 || fra.loads != 1) {
				t.Errorf("it did not go on: %v", got)
			}
			if c.want != "" && (got.code != 4 || !strings.Contains(got.err, c.want) || fra.loads != 0) {
				t.Errorf("region fra was loaded %d times: %v", fra.loads, got)
			}
		})
	}
}

func TestRolloutWatchesTheRestAfterItWasInterrupted(t *testing.T) {
	r, iad, fra := newWatched(t)
	iad.loads, iad.changed = 1, time.Now().Add(-4*time.Minute)
	r.during = func(time.Duration) { // the nodes die during the rest of the ten minutes
		iad.mu.Lock()
		defer iad.mu.Unlock()
		iad.gone = true
	}
	if got := r.run("schema apply "+r.files(flagsTable), "--regions", "iad,fra", "--soak", "10m"); got.code != 4 || fra.loads != 0 {
		t.Errorf("region fra was loaded %d times: %v", fra.loads, got)
	}
	iad.gone, iad.changed = false, time.Now().Add(-11*time.Minute)
	r.waited, r.during = 0, nil
	if got := r.run("schema apply "+r.files(flagsTable), "--regions", "iad,fra", "--soak", "10m"); got.code != 0 || r.waited > 11*time.Minute {
		t.Errorf("watched for %v: %v", r.waited, got)
	}
}
