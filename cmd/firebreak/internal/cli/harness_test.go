package cli_test

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/cli"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/fleettest"
	"github.com/firebreak-dev/firebreak/internal/testkit/testmain"
	clusterpb "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	globalpb "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerpb "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// TestMain removes the user's settings from the environment of the tests.
func TestMain(m *testing.M) {
	testmain.Overlap(4)
	testmain.UseSystemTools()
	dir, err := os.MkdirTemp("", "fb")
	if err != nil {
		panic(err)
	}
	for _, kv := range os.Environ() {
		if name, _, _ := strings.Cut(kv, "="); strings.HasPrefix(name, "FIREBREAK_") {
			os.Unsetenv(name)
		}
	}
	os.Setenv("XDG_CONFIG_HOME", dir)
	os.Setenv("XDG_STATE_HOME", dir)
	os.Setenv("FIREBREAK_DEV", filepath.Join(dir, "none")) // keeps commands from the socket of this host
	code := m.Run()
	os.RemoveAll(dir)
	os.Exit(code)
}

// fleet has the processes that a test starts.
type fleet struct {
	*fleettest.Fleet
	t *testing.T
}

func newFleet(t *testing.T) *fleet {
	t.Helper()
	return &fleet{fleettest.New(t), t}
}

func (f *fleet) write(name string, data []byte) string {
	f.t.Helper()
	path := filepath.Join(f.Dir, name)
	if err := os.WriteFile(path, data, 0o600); err != nil {
		f.t.Fatal(err)
	}
	return path
}

// as returns the flags for a certificate with the given role.
func (f *fleet) as(role identity.Role) []string {
	id := identity.ID{Fleet: "acme", Role: role, Name: "me"}
	if role == identity.Client {
		id.Name += identity.ReaderSuffix
	}
	files := f.Files(id)
	return []string{"--cert", files.Cert, "--key", files.Key, "--ca", files.CA}
}

func (f *fleet) global(g *fakeGlobal) string {
	return f.Serve(identity.ID{Fleet: "acme", Role: identity.Global, Name: "g1"}, func(s grpc.ServiceRegistrar) {
		globalpb.RegisterOperatorServiceServer(s, g)
	})
}

// fakeRouter is a router whose answers are set by its fields.
type fakeRouter struct {
	routerpb.UnimplementedRouterServiceServer
	lookup *routerpb.LookupResponse
	query  []*routerpb.QueryResponse
	cut    error // error after the rows of a query
	asked  chan *routerpb.QueryRequest
	watch  func(grpc.BidiStreamingServer[routerpb.WatchRequest, routerpb.WatchResponse]) error
	status *routerpb.StatusResponse
	known  []*routerpb.RegionInfo
	fleet  *routerpb.FleetResponse // nil makes the call fail
}

func (r *fakeRouter) Fleet(ctx context.Context, req *routerpb.FleetRequest) (*routerpb.FleetResponse, error) {
	if r.fleet == nil {
		return r.UnimplementedRouterServiceServer.Fleet(ctx, req)
	}
	return r.fleet, nil
}

func (r *fakeRouter) ListRegions(context.Context, *routerpb.ListRegionsRequest) (*routerpb.ListRegionsResponse, error) {
	return &routerpb.ListRegionsResponse{Regions: r.known}, nil
}

func (r *fakeRouter) Lookup(context.Context, *routerpb.LookupRequest) (*routerpb.LookupResponse, error) {
	return r.lookup, nil
}

func (r *fakeRouter) Query(req *routerpb.QueryRequest, s grpc.ServerStreamingServer[routerpb.QueryResponse]) error {
	if r.asked != nil {
		r.asked <- req
	}
	for _, m := range r.query {
		if err := s.Send(m); err != nil {
			return err
		}
	}
	return r.cut
}

func (r *fakeRouter) Watch(s grpc.BidiStreamingServer[routerpb.WatchRequest, routerpb.WatchResponse]) error {
	return r.watch(s)
}

func (r *fakeRouter) Status(context.Context, *routerpb.StatusRequest) (*routerpb.StatusResponse, error) {
	return r.status, nil
}

// fakeRegion is a region node that records its requests.
type fakeRegion struct {
	regionpb.UnimplementedRegionServiceServer
	published *regionpb.PublishRequest
	listed    []*regionpb.Machine
	ready     bool
	wait      *regionpb.WaitResponse
	node      string // name of the node; empty means w1
	members   []*regionpb.Member
	alarms    []string
	draining  []string
	destroyed []string
	hidden    []string
	hangs     bool // ListMachines does not answer
	grpc      string
}

func (r *fakeRegion) Publish(_ context.Context, req *regionpb.PublishRequest) (*regionpb.PublishResponse, error) {
	r.published = req
	return &regionpb.PublishResponse{Written: &regionpb.Written{
		Destroyed: r.destroyed, Hidden: r.hidden,
		Changed: uint64(len(req.Machines)), Points: []*clusterpb.Point{{Node: "w1", Boot: 7, Bits: 9, Version: 1}},
	}}, nil
}

func (r *fakeRegion) GetMachine(context.Context, *regionpb.GetMachineRequest) (*regionpb.GetMachineResponse, error) {
	return &regionpb.GetMachineResponse{Claims: r.listed}, nil
}

func (r *fakeRegion) SchemaStatus(context.Context, *regionpb.SchemaStatusRequest) (*regionpb.SchemaStatusResponse, error) {
	return &regionpb.SchemaStatusResponse{Region: "iad", Node: cmp.Or(r.node, "w1")}, nil
}

func (r *fakeRegion) ListMachines(_ *regionpb.ListMachinesRequest, s grpc.ServerStreamingServer[regionpb.ListMachinesResponse]) error {
	if r.hangs {
		<-s.Context().Done()
		return s.Context().Err()
	}
	return s.Send(&regionpb.ListMachinesResponse{Machines: r.listed})
}

func (r *fakeRegion) Wait(context.Context, *regionpb.WaitRequest) (*regionpb.WaitResponse, error) {
	return r.wait, nil
}

func (r *fakeRegion) Status(context.Context, *regionpb.StatusRequest) (*regionpb.StatusResponse, error) {
	return &regionpb.StatusResponse{
		Fleet: "acme", Region: "iad", Node: cmp.Or(r.node, "w1"), Fit: r.ready, UnfitBecause: "too few peers", Root: "00ff", Bits: 9,
		Members: r.members, Alarms: r.alarms, Draining: r.draining, Grpc: r.grpc,
	}, nil
}

type fakeGlobal struct {
	globalpb.UnimplementedOperatorServiceServer
	has *clusterpb.Generation // generation of every region
}

func (g *fakeGlobal) AddRegion(_ context.Context, req *globalpb.AddRegionRequest) (*globalpb.AddRegionResponse, error) {
	switch {
	case g.has != nil:
		return &globalpb.AddRegionResponse{Generation: g.has, Existed: true}, nil
	case req.GetGeneration() != nil:
		return &globalpb.AddRegionResponse{Generation: req.GetGeneration()}, nil
	}
	return &globalpb.AddRegionResponse{Generation: &clusterpb.Generation{Number: 1, Bits: 0xabc}}, nil
}

// fakeDirectory is a global node with a list of regions.
type fakeDirectory struct {
	globalpb.UnimplementedDirectoryServiceServer
	regions []*globalpb.RegionInfo
}

func (d *fakeDirectory) Status(context.Context, *globalpb.StatusRequest) (*globalpb.StatusResponse, error) {
	return &globalpb.StatusResponse{Node: "g1", Serving: true}, nil
}

func (d *fakeDirectory) ListRegions(context.Context, *globalpb.ListRegionsRequest) (*globalpb.ListRegionsResponse, error) {
	return &globalpb.ListRegionsResponse{Regions: d.regions}, nil
}

// outcome is the exit code and output of a command.
type outcome struct {
	code     int
	out, err string
}

func (o outcome) String() string {
	return fmt.Sprintf("exit %d\nstdout:\n%s\nstderr:\n%s", o.code, o.out, o.err)
}

// run runs a command with the given standard input.
func run(t *testing.T, stdin string, args ...string) outcome {
	t.Helper()
	var out, errs bytes.Buffer
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	code := cli.Main(ctx, cli.Config{Args: args, In: strings.NewReader(stdin), Out: &out, Err: &errs, Version: "test"})
	return outcome{code, out.String(), errs.String()}
}

// words splits a command line, and appends more arguments.
func words(line string, more ...string) []string { return append(strings.Fields(line), more...) }
