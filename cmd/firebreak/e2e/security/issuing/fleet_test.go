//go:build integration

package issuing

import (
	"context"
	"flag"
	"fmt"
	"os"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// Most tests here wait for minutes, so all run at once.
func TestMain(m *testing.M) {
	if err := flag.Set("test.parallel", "8"); err != nil {
		panic(err)
	}
	os.Exit(m.Run())
}

// fleet is a global node and a router that init has made, and the hosts that have joined them.
type fleet struct {
	*harness.Fleet
	t        *testing.T
	first    *harness.Host // has the global node and the router
	operator identity.Files
	polite   bool // hosts that join get a low priority, so that they do not starve other tests
}

// process is one role of a host.
type process struct {
	*harness.Host
	role string
}

func (p process) signal(t *testing.T, s syscall.Signal) {
	t.Helper()
	harness.Check(t, p.Process(p.role).Signal(s))
}

func newFleet(t *testing.T, initFlags ...string) *fleet {
	t.Helper()
	t.Parallel()
	f := &fleet{Fleet: harness.New(t), t: t}
	f.Operator = f.AddHost("operator")
	f.first = f.AddHost("first")
	f.first.Init(t, initFlags...)
	dir := f.first.Path("operator")
	f.operator = identity.Files{Cert: dir + "/operator.pem", Key: dir + "/operator.key", CA: dir + "/ca.pem"}
	return f
}

// container starts a new host with run --join, as a container does. It does not wait for the host.
func (f *fleet) container(token, role, name string, flags ...string) process {
	f.t.Helper()
	h := f.AddHost(name)
	if f.polite {
		h.Wrapper = []string{"nice"}
	}
	cmd := h.Command(slices.Concat([]string{"run", "--join"}, h.Flags(), flags)...)
	cmd.Env = append(cmd.Env, "FIREBREAK_TOKEN="+token)
	h.Launch(f.t, role, cmd)
	return process{h, role}
}

// logs waits until each process has logged a text.
func (f *fleet) logs(text string, all ...process) {
	f.t.Helper()
	for _, p := range all {
		p.AwaitLog(f.t, p.role, text)
	}
}

// client returns a client that makes new connections for each call.
func (f *fleet) client(as identity.Files, to client.Settings) *client.Client {
	f.t.Helper()
	to.Cert, to.Key, to.CA = as.Cert, as.Key, as.CA
	c, err := client.New(client.Config{Settings: to, Context: client.DevContext, Timeout: time.Minute})
	harness.Check(f.t, err)
	return c
}

func (f *fleet) routerClient() *client.Client {
	return f.client(f.operator, client.Settings{Router: []string{f.first.IP + ":7601"}})
}

// shows waits until holds accepts what the router says of the fleet.
func (f *fleet) shows(what string, holds func(*routerv1.FleetResponse) bool) {
	f.t.Helper()
	harness.AwaitCommands(f.t, what, func() error {
		return f.routerClient().AskRouter(f.t.Context(), func(ctx context.Context, conn *client.Conn) error {
			got, err := conn.Router().Fleet(ctx, &routerv1.FleetRequest{Edges: true})
			if err == nil && !holds(got) {
				err = fmt.Errorf("complete %v, %d processes, alarms %v", got.GetComplete(), len(got.GetProcesses()),
					got.GetTroubles())
			}
			return err
		})
	})
}

// regionStatus returns the status of the node that a client names.
func (f *fleet) regionStatus(c *client.Client) (s *regionv1.StatusResponse, err error) {
	err = c.AskNode(f.t.Context(), client.Region, func(ctx context.Context, conn *client.Conn) (err error) {
		s, err = conn.Region().Status(ctx, &regionv1.StatusRequest{})
		return err
	})
	return s, err
}

// settled waits until the router expects a number of processes and has no alarm. Flapping does not
// count: nodes that get no processor lose their peers, and that alarm lasts ten minutes.
func (f *fleet) settled(processes int) {
	f.t.Helper()
	f.shows("nothing needs attention", func(got *routerv1.FleetResponse) bool {
		return got.GetComplete() && len(got.GetProcesses()) == processes &&
			!slices.ContainsFunc(got.GetTroubles(), func(t *routerv1.Trouble) bool {
				return t.GetKind() != string(alarm.Flapping)
			})
	})
}

// publish publishes a machine of an app on a worker.
func (f *fleet) publish(p process, id, app, address string) {
	f.t.Helper()
	p.Run(f.t, "machine", "publish", id, "--app", app, "--address", address, "--port", "http=80/tcp", "--socket", p.Socket())
}
