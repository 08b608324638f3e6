package worker_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/fleettest"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region"
	"github.com/firebreak-dev/firebreak/region/worker"
	"github.com/firebreak-dev/firebreak/region/worker/check"
)

// realNode is a region node of iad, with a client of its socket.
type realNode struct {
	fleettest.Node
	regionv1.RegionServiceClient
	t    *testing.T
	name string
}

func startNode(t *testing.T, f *fleettest.Fleet, name string, changes ...func(*region.Config)) *realNode {
	n := f.Node("iad", name, func(c *region.Config) {
		c.AlarmsEarlier = time.Hour
		for _, change := range changes {
			change(c)
		}
	})
	conn, err := grpc.NewClient("unix://"+n.Socket, grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultCallOptions(grpc.WaitForReady(true)))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return &realNode{n, regionv1.NewRegionServiceClient(conn), t, name}
}

func (n *realNode) run(sources ...worker.Source) (*worker.Daemon, func()) {
	return run(n.t, worker.Config{Socket: n.Socket, Sources: sources})
}

// has waits until the node's own rows are these.
func (n *realNode) has(want string) {
	n.t.Helper()
	fleettest.Eventually(n.t, "the rows "+want, func() bool {
		rows := map[string]*regionv1.Machine{}
		stream, err := n.ListMachines(n.t.Context(), &regionv1.ListMachinesRequest{Worker: n.name})
		for err == nil {
			var part *regionv1.ListMachinesResponse
			part, err = stream.Recv()
			for _, m := range part.GetMachines() {
				rows[m.Id] = m
			}
		}
		return describe(rows) == want
	})
}

func (n *realNode) status() *regionv1.StatusResponse {
	s, err := n.Status(n.t.Context(), &regionv1.StatusRequest{})
	if err != nil {
		n.t.Fatal(err)
	}
	return s
}

// shows waits until the node has, or no longer has, an alarm with this text.
func (n *realNode) shows(text string, want bool) {
	n.t.Helper()
	fleettest.Eventually(n.t, fmt.Sprintf("alarm %q: %v", text, want), func() bool {
		return strings.Contains(strings.Join(n.status().GetAlarms(), "\n"), text) == want
	})
}

func synced(t *testing.T, d *worker.Daemon) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := d.Sync(ctx); err != nil {
		t.Fatal(err)
	}
}

func TestCheckedMachineStartsFailsAndSurvivesRestarts(t *testing.T) {
	t.Parallel()
	var code atomic.Int64
	code.Store(http.StatusServiceUnavailable)
	app := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(int(code.Load())) }))
	defer app.Close()
	m := worker.Machine{
		ID: "a", App: "my-app", Services: []worker.Service{{Port: app.Listener.Addr().(*net.TCPAddr).Port}},
		Addresses: []string{"::ffff:127.0.0.1"}, Metadata: `{"z": 1, "a": "<é>"}`, Weight: new(0), Tags: []string{"blue"},
		Check: check.Check{Kind: check.HTTP, Interval: 100 * time.Millisecond, Timeout: 30 * time.Second},
	}
	f := fleettest.New(t)
	n := startNode(t, f, "w1")
	s := (&source{name: "test"}).set(m).Source()
	s.Local = true
	_, stop := n.run(s)
	n.has("a.w1.iad starting failing HTTP 503")
	code.Store(http.StatusOK)
	n.has("a.w1.iad started passing HTTP 200")
	code.Store(http.StatusInternalServerError)
	n.has("a.w1.iad started failing HTTP 500")

	stop()
	n.shows("The daemon of worker w1 is not running", true)
	counted := &countingNode{RegionServiceClient: n}
	d, _ := run(t, worker.Config{Node: counted, Sources: []worker.Source{s}})
	synced(t, d)
	n.shows("is not running", false)
	if w := counted.machines.Load(); w != 0 {
		t.Errorf("the restart wrote %d machines", w)
	}

	n.Stop()
	code.Store(http.StatusOK)
	socket := n.Socket
	n = startNode(t, f, "w1", func(c *region.Config) { c.Socket = socket }) // with an empty disk
	n.has("a.w1.iad started passing HTTP 200")
	fleettest.Eventually(t, "the full list", func() bool { return n.status().GetListed() })
}

// countingNode counts the machines that are published.
type countingNode struct {
	regionv1.RegionServiceClient
	machines atomic.Int64
}

func (c *countingNode) Publish(ctx context.Context, r *regionv1.PublishRequest, o ...grpc.CallOption) (*regionv1.PublishResponse, error) {
	c.machines.Add(int64(len(r.GetMachines())))
	return c.RegionServiceClient.Publish(ctx, r, o...)
}

func TestSecondDaemonIsToldSoAndEndsNothing(t *testing.T) {
	t.Parallel()
	n := startNode(t, fleettest.New(t), "w1")
	n.run((&source{}).set(web("a", 80)).Source())
	n.has("a started")

	second, err := worker.New(worker.Config{Socket: n.Socket, Sources: []worker.Source{(&source{}).set(web("b", 81)).Source()}})
	if err != nil {
		t.Fatal(err)
	}
	err = second.Run(t.Context())
	if _, ok := errors.AsType[*worker.OtherDaemonError](err); !ok || !strings.Contains(err.Error(), "worker.test, pid ") {
		t.Errorf("the second daemon: %v", err)
	}
	plain, err := n.Instructions(t.Context(), &regionv1.InstructionsRequest{})
	if err == nil {
		_, err = plain.Recv()
	}
	if status.Code(err) != codes.AlreadyExists {
		t.Errorf("a daemon without the package: %v", err)
	}
	list, err := n.Reconcile(t.Context())
	if err == nil {
		options := &regionv1.ReconcileOptions{AllowShrink: true}
		_ = list.Send(&regionv1.ReconcileRequest{Part: &regionv1.ReconcileRequest_Options{Options: options}})
		_, err = list.CloseAndRecv()
	}
	if status.Code(err) != codes.AlreadyExists {
		t.Errorf("a full list: %v", err)
	}
	n.has("a started")
}

func TestMachinesThatTheNodeRefusesCostOnlyThemselves(t *testing.T) {
	t.Parallel()
	n := startNode(t, fleettest.New(t), "w1")
	s := (&source{name: "test"}).set(web("doomed", 80))
	_, stop := n.run(s.Source())
	n.has("doomed started")
	if _, err := n.Destroy(t.Context(), &regionv1.DestroyRequest{Id: "doomed"}); err != nil {
		t.Fatal(err)
	}
	stop()

	var list []worker.Machine
	var want []string
	for i := range 1200 { // more than one call takes
		list, want = append(list, withHealth(web(fmt.Sprintf("m%04d", i), 1+i), worker.Passing)), append(want, fmt.Sprintf("m%04d started passing", i))
	}
	huge := with(web("m0500-huge", 80), func(m *worker.Machine) { m.Image = strings.Repeat("x", 100_000) })
	d, _ := n.run(s.set(append(list, web("doomed", 80), huge)...).Source())
	synced(t, d)
	n.has(strings.Join(want, ", "))
	n.shows(`cannot publish machine "doomed" as listed by its source test`, true)
	n.shows(`machine "m0500-huge"`, true)
	s.set(list...)
	n.shows("cannot publish", false)
}

func TestMachineThatIsDestroyedWhileItsDaemonIsDownIsStopped(t *testing.T) {
	t.Parallel()
	n := startNode(t, fleettest.New(t), "w1")
	s := (&source{}).set(web("a", 80), web("b", 81))
	_, stop := n.run(s.Source())
	n.has("a started, b started")
	stop()
	_, err := n.Destroy(t.Context(), &regionv1.DestroyRequest{Id: "a"})
	if err == nil {
		_, err = n.Withdraw(t.Context(), &regionv1.WithdrawRequest{Ids: []string{"b"}, Why: regionv1.EndWhy_END_WHY_DESTROYED})
	}
	if err != nil {
		t.Fatal(err)
	}
	n.shows("was destroyed", true)
	stops, stopped := s.Source(), make(chan string, 2)
	stops.Stop = func(_ context.Context, id string) error { stopped <- id; return nil }
	n.run(stops)
	if first, second := <-stopped, <-stopped; first == second {
		t.Errorf("it stopped %s twice", first)
	}
	n.shows("was destroyed", false)
}

func TestHandOverStopsTheOldCopyOnceTheNewOneRuns(t *testing.T) {
	t.Parallel()
	f := fleettest.New(t)
	w1 := startNode(t, f, "w1")
	w2 := startNode(t, f, "w2", func(c *region.Config) { c.Seeds = []string{w1.Gossip} })
	old, next := (&source{}).set(web("m", 80)), &source{}
	stopped := make(chan string)
	stops := old.Source()
	stops.Stop = func(_ context.Context, id string) error {
		stopped <- id
		old.set()
		return nil
	}
	w1.run(stops)
	d, _ := w2.run(next.Source())
	fleettest.Eventually(t, "w2 to know the machine", func() bool { return w2.status().GetMachines() == 1 })
	synced(t, d)

	if epoch, err := d.TakeOver(t.Context(), web("m", 81), 0); epoch != 2 || err != nil {
		t.Fatalf("epoch %d, %v", epoch, err)
	}
	synced(t, d) // a list without the copy does not end it
	w2.has("m starting")
	w1.has("m started")
	next.set(web("m", 81))
	w1.has("m stopping")
	if id := <-stopped; id != "m" {
		t.Errorf("stopped %q", id)
	}
	w1.has("")

	// A source that cannot stop its machines leaves that to an operator. This needs another machine,
	// because w1 refuses to take m back until it has dropped its order to stop m.
	next.set(web("m", 81), web("n", 82))
	w2.has("m started, n started")
	back, err := w1.Publish(t.Context(), &regionv1.PublishRequest{TakeOver: true, Above: 2, Machines: []*regionv1.Machine{
		{Id: "n", App: "web", State: regionv1.MachineState_MACHINE_STATE_STARTED},
	}})
	if err != nil || !slices.ContainsFunc(back.GetTaken(), func(t *regionv1.Taken) bool { return t.GetEpoch() == 3 }) {
		t.Fatal(back, err)
	}
	w2.has("m started")
	w2.shows("worker iad/w1 has taken over the machine: stop it on this host", true)
}

func TestOperatorEndsMissingMachines(t *testing.T) {
	t.Parallel()
	n := startNode(t, fleettest.New(t), "w1")
	open, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer open.Close()
	s := (&source{name: "test"}).set(web("closed", 1), web("open", open.Addr().(*net.TCPAddr).Port))
	n.run(s.Source())
	n.has("closed started, open started")
	s.fail(errors.New("it restarts"))
	n.shows("Worker w1 cannot read machines from its source test: ", true)
	s.set()
	n.shows(`no longer lists machine "open"`, true)
	n.has("open started")

	if _, err := n.Withdraw(t.Context(), &regionv1.WithdrawRequest{Missing: true}); err != nil {
		t.Fatal(err)
	}
	n.shows("source", false)
	n.has("")
}
