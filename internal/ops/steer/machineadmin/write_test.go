package machineadmin_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet/release"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/ops/steer/machineadmin"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/fleettest"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

func TestABadLineIsNamedAndNoMachineIsReturned(t *testing.T) {
	t.Parallel()
	good := `{"id":"a","app":"web"}` + "\n" + `{"id":"b","app":"web"}` + "\n"
	for _, bad := range []string{
		`{"id":"c","app":"web"`,
		`{"id":"c","app":"web","colour":1}`,
		`{"id":"c","app":"Web"}`,
		`{"id":"","app":"web"}`, `[]`, `"x"`, `1`,
		`{"id":"c","app":"web","addresses":["host"]}`,
		`{"id":"c","app":"web","services":[{"port":0}]}`,
		`{"id":"c","app":"web","services":[{"port":70000}]}`,
		`{"id":"c","app":"web","services":[{"port":-1}]}`,
		`{"id":"c","app":"web","state":"ended-ish"}`,
		`{"id":"c","app":"web","epoch":3}`,
		`{"id":"c","app":"web"}{"id":"d","app":"web"}`,
		`{"id":"a","app":"web"}`,
		`{"id":"c","app":"web","why":"destroyed"}`,
		`{"id":"c\xff","app":"web"}`,
		`{"id":"c","app":"web","state":"ended"}`,
		`{"id":"c","app":"web","state":"moved"}`,
		`{"id":"c","app":"web","metadata":[1]}`,
		`{"id":"c","app":"web","resources":"x"}`,
		`{"id":"c","app":"web","weight":-1}`, `{"id":"c","app":"web","weight":"5"}`,
		`{"id":"c","app":"web","tags":[""]}`, `{"id":"c","app":"web","source":"docker"}`,
		`{"id":"c","app":"web","weight":1,"metadata":[1]}`,
		`{"id":"c","app":"web","metadata":"` + strings.Repeat("x", 17<<10) + `"}`,
		strings.Repeat("x", 2<<20),
	} {
		list, err := machineadmin.ReadFile("-", strings.NewReader(good+bad+"\n"+good))
		const want = "nothing was sent: standard input: line 3:"
		if exit.Code(err) != exit.Usage || !strings.Contains(err.Error(), want) || list.Machines != nil {
			t.Errorf("%.60s: %d machines, %.300v", bad, len(list.Machines), err)
		}
	}
}

func TestWeightAndTagsOfALineGoIntoItsMetadata(t *testing.T) {
	const has = `{"team": "a", "firebreak": {"tags": ["x"], "weight": 5, "source": "s"}}`
	for keys, want := range map[string]string{
		`"tags":[]`:      `{"firebreak":{"fixed":true}}`,
		`"weight":0`:     `{"firebreak":{"weight":0,"fixed":true}}`,
		`"tags":["a,b"]`: `{"firebreak":{"tags":["a,b"],"fixed":true}}`,

		`"metadata":{"firebreak":{"boot":"1"}}`: `{"firebreak":{"boot":"1"}}`, // a daemon's machine

		`"weight":5,"tags":["x"],"metadata":` + has: has, // as machine list prints it
		`"weight":6,"metadata":` + has:              `{"firebreak":{"weight":6,"tags":["x"],"source":"s"},"team":"a"}`,

		`"tags":[],"metadata":{"firebreak":{"tags":["x"]}}`: `{"firebreak":{"fixed":true}}`,
	} {
		list, err := machineadmin.ReadFile("-", strings.NewReader(`{"id":"a","app":"web",`+keys+`}`))
		if err != nil || list.Machines[0].GetMetadata() != want {
			t.Errorf("%s: %v, %v; want %s", keys, list.Machines, err, want)
		}
	}
}

// brokenOff is a node that fails while it gets a long list.
type brokenOff struct {
	regionpb.UnimplementedRegionServiceServer
}

func (*brokenOff) PublishStream(regionpb.RegionService_PublishStreamServer) error {
	return status.Error(codes.Unavailable, "it stops")
}

func TestAListThatBreaksOffSaysThatPartOfItMayBeWritten(t *testing.T) {
	t.Parallel()
	var list machineadmin.List
	for i := range 1001 {
		list.Machines = append(list.Machines, &regionpb.Machine{Id: fmt.Sprint("m", i), App: "web"})
	}
	f := fleettest.New(t)
	c := f.Client(identity.Operator, client.Settings{Node: f.ServeRegion(&brokenOff{})})
	_, err := machineadmin.Writer{Client: c}.Publish(t.Context(), list)
	const want = "some of the 1001 machines may have been written: it is safe to run this command again"
	if exit.Code(err) != exit.Partial || !strings.Contains(err.Error(), want) {
		t.Error(err)
	}
}

// interrupted is a node whose caller is interrupted during a write.
type interrupted struct {
	brokenOff
	interrupt func()
}

func (n *interrupted) Reconcile(s regionpb.RegionService_ReconcileServer) error {
	n.interrupt()
	<-s.Context().Done()
	return s.Context().Err()
}

func TestAnInterruptedListSaysThatPartOfItMayBeWritten(t *testing.T) {
	t.Parallel()
	ctx, interrupt := context.WithCancel(t.Context())
	f := fleettest.New(t)
	c := f.Client(identity.Operator, client.Settings{Node: f.ServeRegion(&interrupted{interrupt: interrupt})})
	list := machineadmin.List{Machines: []*regionpb.Machine{{Id: "m", App: "web"}}}
	_, err := machineadmin.Writer{Client: c}.Reconcile(ctx, list, false)
	if exit.Code(err) != exit.Failed || !strings.Contains(err.Error(), "some machines may have been written") {
		t.Error(err)
	}
}

// recovering is a node with an empty disk. It gets its machine back while a write waits.
type recovering struct {
	regionpb.UnimplementedRegionServiceServer
	recovered atomic.Bool
}

func (*recovering) Status(context.Context, *regionpb.StatusRequest) (*regionpb.StatusResponse, error) {
	return &regionpb.StatusResponse{Node: "w1", Protocol: uint32(release.Newest)}, nil
}

func (n *recovering) ListMachines(_ *regionpb.ListMachinesRequest, s regionpb.RegionService_ListMachinesServer) error {
	if !n.recovered.Load() {
		return nil
	}
	return s.Send(&regionpb.ListMachinesResponse{Machines: []*regionpb.Machine{{Id: "m", App: "web"}}})
}

func (n *recovering) Reconcile(s regionpb.RegionService_ReconcileServer) error {
	n.recovered.Store(true)
	return s.SendAndClose(&regionpb.ReconcileResponse{Written: &regionpb.Written{Unchanged: 1}})
}

func TestConfirmListsTheMachinesThatANodeRecoversMeanwhile(t *testing.T) {
	t.Parallel()
	f := fleettest.New(t)
	c := f.Client(identity.Operator, client.Settings{Node: f.ServeRegion(&recovering{})})
	_, got, err := machineadmin.Confirm(t.Context(), c)
	if err != nil || got.Count != 1 || len(got.Machines) != 1 {
		t.Errorf("confirmed %d machines and listed %d, want 1 and 1; %v", got.Count, len(got.Machines), err)
	}
}
