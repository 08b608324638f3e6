package rollout_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// watchedRegion is a region of three nodes. Its gateway reports the status of
// all of them.
type watchedRegion struct {
	regionpb.UnimplementedRegionServiceServer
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
		return &regionpb.StatusResponse{
			Region: w.name, Node: node, Boot: boot, Fit: true, Gateway: node == "a", Grpc: w.address,
		}
	}
	out := one("a", 1)
	out.Nodes = []*regionpb.StatusResponse{one("b", w.boot)}
	if !w.gone {
		out.Nodes = append(out.Nodes, one("c", 1))
	}
	return out, nil
}

func (w *watchedRegion) PlanSchema(
	context.Context, *regionpb.PlanSchemaRequest,
) (*regionpb.PlanSchemaResponse, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	p := &regionpb.SchemaPlan{Hash: "1"}
	if w.loads == 0 {
		p.Steps = []*regionpb.SchemaStep{{Act: "create table", Table: "flags"}}
	}
	return &regionpb.PlanSchemaResponse{Plan: p}, nil
}

func (w *watchedRegion) ApplySchema(
	context.Context, *regionpb.ApplySchemaRequest,
) (*regionpb.ApplySchemaResponse, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.loads++
	w.changed = time.Now()
	return &regionpb.ApplySchemaResponse{}, nil
}

func (w *watchedRegion) SchemaHistory(
	context.Context, *regionpb.SchemaHistoryRequest,
) (*regionpb.SchemaHistoryResponse, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return &regionpb.SchemaHistoryResponse{Changes: []*regionpb.SchemaChange{{UnixMs: w.changed.UnixMilli()}}}, nil
}

func (w *watchedRegion) SchemaStatus(
	context.Context, *regionpb.SchemaStatusRequest,
) (*regionpb.SchemaStatusResponse, error) {
	return &regionpb.SchemaStatusResponse{Region: w.name, Node: "a"}, nil
}

// newWatched returns two healthy regions.
func newWatched(t *testing.T) (f *fixture, iad, fra *watchedRegion) {
	f = newFixture(t)
	start := func(name string) *watchedRegion {
		w := &watchedRegion{name: name, boot: 1}
		id := identity.ID{Role: identity.Gateway, Region: name, Name: "a"}
		w.address = f.fleet.Serve(id, func(s grpc.ServiceRegistrar) { regionpb.RegisterRegionServiceServer(s, w) })
		f.gateways[name] = w.address
		return w
	}
	return f, start("iad"), start("fra")
}

func TestRolloutStaysWhereSomethingIsOddAtTheEndOfTheWatch(t *testing.T) {
	t.Parallel()
	const gone = "iad/c: no gateway of its region can reach it"
	for _, c := range []struct {
		name string
		soak time.Duration
		odd  func(w *watchedRegion, waited time.Duration)
		want string // why the rollout stops; empty if it continues
	}{
		{"all is well", 15 * time.Second, func(*watchedRegion, time.Duration) {}, ""},
		{"a node dies before the only look", 10 * time.Second,
			func(w *watchedRegion, _ time.Duration) { w.gone = true }, gone},
		{"a node dies before the last look", 15 * time.Second,
			func(w *watchedRegion, waited time.Duration) { w.gone = waited >= 15*time.Second }, gone},
		{"a node misses the last look", 10 * time.Second,
			func(w *watchedRegion, waited time.Duration) { w.gone = waited <= 10*time.Second }, ""},
		{"a node starts anew", 10 * time.Second,
			func(w *watchedRegion, _ time.Duration) { w.boot = 2 }, "iad/b: it restarted"},
	} {
		t.Run(c.name, func(t *testing.T) {
			f, iad, fra := newWatched(t)
			f.during = func(waited time.Duration) {
				iad.mu.Lock()
				defer iad.mu.Unlock()
				if fra.loads == 0 {
					c.odd(iad, waited)
				}
			}
			_, err := f.run(f.files(flagsTable), c.soak, "iad", "fra")
			if c.want == "" && (err != nil || fra.loads != 1) {
				t.Errorf("it did not go on: %v", err)
			}
			if c.want != "" && (!fails(err, exit.Partial, c.want) || fra.loads != 0) {
				t.Errorf("region fra was loaded %d times: %v", fra.loads, err)
			}
		})
	}
}

func TestRolloutWatchesTheRestAfterItWasInterrupted(t *testing.T) {
	f, iad, fra := newWatched(t)
	iad.loads, iad.changed = 1, time.Now().Add(-4*time.Minute)
	f.during = func(time.Duration) { // the nodes die during the rest of the ten minutes
		iad.mu.Lock()
		defer iad.mu.Unlock()
		iad.gone = true
	}
	_, err := f.run(f.files(flagsTable), 10*time.Minute, "iad", "fra")
	if exit.Code(err) != exit.Partial || fra.loads != 0 {
		t.Errorf("region fra was loaded %d times: %v", fra.loads, err)
	}
	iad.gone, iad.changed = false, time.Now().Add(-11*time.Minute)
	f.waited, f.during = 0, nil
	_, err = f.run(f.files(flagsTable), 10*time.Minute, "iad", "fra")
	if err != nil || f.waited > 11*time.Minute {
		t.Errorf("watched for %v: %v", f.waited, err)
	}
}
