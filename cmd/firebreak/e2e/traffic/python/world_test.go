//go:build integration

package python

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/dev/loopback"
	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// world is a fleet with one router, two regions, and an edge whose home is iad.
type world struct {
	*harness.Fleet
	t        *testing.T
	iad, ams *region
	edge     *harness.Host // also runs the proxy
	proxy    string        // its address
	log      judge.Log     // the requests that must not fail
}

// region is a region of one host.
type region struct {
	*harness.Host
	t    *testing.T
	name string
	node regionv1.RegionServiceClient
}

func newWorld(t *testing.T) *world {
	w := &world{Fleet: harness.New(t), t: t}
	w.AddHost("global-1").Init(t)
	w.iad = w.addRegion("iad")
	w.ams = w.addRegion("ams")
	w.edge = w.AddHost("edge-1")
	w.edge.Join(t, w.Operator.Token(t, "--role", "edge", "--region", "iad"))
	w.AwaitSeen(t, w.iad.Host, w.ams.Host, w.edge)
	var err error
	w.proxy, err = loopback.Free()
	harness.Check(t, err)
	return w
}

func (w *world) addRegion(name string) *region {
	h := w.AddHost(name + "-1")
	h.Join(w.t, w.Operator.Token(w.t, "--region", name))
	r := &region{Host: h, t: w.t, name: name, node: h.DialNode(w.t)}
	r.confirm()
	return r
}

// confirm tells the node that its list of machines is right, as a daemon does. Until then, it refuses moves.
func (r *region) confirm() {
	stream, err := r.node.Reconcile(r.t.Context())
	harness.Check(r.t, err)
	options := &regionv1.ReconcileRequest_Options{Options: &regionv1.ReconcileOptions{Confirm: true}}
	harness.Check(r.t, stream.Send(&regionv1.ReconcileRequest{Part: options}))
	_, err = stream.CloseAndRecv()
	harness.Check(r.t, err)
}

// crash is the path of a request that ends its machine, which then refuses connections.
const crash = "/crash"

// machine is a web server that echoes requests, and the row that describes it.
type machine struct {
	judge.Machine
	row    *regionv1.Machine
	server *http.Server
	broken atomic.Bool // it answers with status 500; unlike a closed port, no retry hides that
}

func (m *machine) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == crash {
		_ = m.server.Close()
		return
	}
	body, _ := io.ReadAll(r.Body) // the judge notices a short echo
	m.Identify(w.Header())
	if m.broken.Load() {
		w.WriteHeader(http.StatusInternalServerError)
	}
	_, _ = w.Write(body)
}

// start starts a healthy machine, and does not publish it.
func (r *region) start(app, id string) *machine {
	listener, err := r.Listen(r.IP + ":0")
	harness.Check(r.t, err)
	m := &machine{
		Machine: judge.ParseMachine(app, r.name+"/"+r.Name+"/"+id),
		row: &regionv1.Machine{
			Id: id, App: app, Addresses: []string{r.IP},
			Services: []*regionv1.Service{{Name: "http", Port: uint32(listener.Addr().(*net.TCPAddr).Port)}},
			State:    regionv1.MachineState_MACHINE_STATE_STARTED, Health: regionv1.HealthStatus_HEALTH_STATUS_PASSING,
		},
	}
	m.server = &http.Server{Handler: m}
	go m.server.Serve(listener)
	r.t.Cleanup(func() { _ = m.server.Close() })
	return m
}

// deploy starts and publishes n machines.
func (r *region) deploy(app string, n int) (machines []*machine) {
	for i := range n {
		machines = append(machines, r.start(app, fmt.Sprint(app, "-", r.name, "-", i)))
	}
	r.publish(machines...)
	return machines
}

func (r *region) publish(machines ...*machine) {
	r.t.Helper()
	request := &regionv1.PublishRequest{}
	for _, m := range machines {
		request.Machines = append(request.Machines, m.row)
	}
	_, err := r.node.Publish(r.t.Context(), request)
	harness.Check(r.t, err)
}

func (r *region) setHealth(health regionv1.HealthStatus, machines ...*machine) {
	r.t.Helper()
	for _, m := range machines {
		m.row.Health = health
	}
	r.publish(machines...)
}

func (r *region) withdraw(machines ...*machine) {
	r.t.Helper()
	request := &regionv1.WithdrawRequest{}
	for _, m := range machines {
		request.Ids = append(request.Ids, m.row.Id)
	}
	_, err := r.node.Withdraw(r.t.Context(), request)
	harness.Check(r.t, err)
}
