//go:build integration

package issuing

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// goProxy is deploy/examples/proxy with the home iad, and the process that renews its certificate.
type goProxy struct {
	process
	fleet *fleet
}

// goProxy starts the process that joins for a proxy, as in a container.
func (f *fleet) goProxy(name string) goProxy {
	f.t.Helper()
	return goProxy{f.container(f.Operator.Token(f.t, "--role", "edge", "--region", "iad"), "edge", name, "--certificate-only"), f}
}

// start starts the proxy of the apps early and late, once it has joined. Its home is that of its token.
func (p goProxy) start() {
	t := p.fleet.t
	t.Helper()
	p.Launch(t, "proxy", p.Exec(harness.Build(t, "deploy/examples/proxy"),
		"--listen", p.IP+":8080", "--join-dir", p.Dir, "--dir", p.Dir, "--apps", "early,late"))
}

// get sends a request for an app through the proxy. The app must answer with its name.
func (p goProxy) get(ctx context.Context, app string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+p.IP+":8080/", nil)
	if err != nil {
		return err
	}
	request.Host = app + ".example.com"
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err == nil && string(body) != app {
		err = fmt.Errorf("%s: %s", response.Status, body)
	}
	return err
}

// awaitNewMachine starts the first machine of an app on a worker, and waits until the proxy uses it.
func (p goProxy) awaitNewMachine(worker process, app string) {
	t := p.fleet.t
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, app) }))
	t.Cleanup(server.Close)
	host, port, _ := net.SplitHostPort(server.Listener.Addr().String())
	worker.Run(t, "machine", "publish", app+"-1", "--app", app, "--address", host, "--port", "http="+port+"/tcp", "--socket", worker.Socket())
	harness.Await(t, "the Go proxy serves "+app, func() error { return p.get(t.Context(), app) })
}

// awaitCanary waits until the proxy is a canary, and the only connection with its name.
func (p goProxy) awaitCanary() {
	t := p.fleet.t
	t.Helper()
	harness.Await(t, "the Go proxy is a canary", func() error {
		return p.fleet.routerClient().AskRouter(t.Context(), func(ctx context.Context, conn *client.Conn) error {
			got, err := conn.Router().ListCanaries(ctx, &routerv1.ListCanariesRequest{})
			for _, c := range got.GetCanaries() {
				if c.GetName() == p.Name && c.GetState() == "ready" && c.GetChecks() && c.GetConnections() == 1 {
					return nil
				}
			}
			return fmt.Errorf("canaries %v, error %v", got.GetCanaries(), err)
		})
	})
}

// leave removes the proxy as its guide says.
func (p goProxy) leave() {
	p.Stop("proxy")
	p.Stop("edge")
	p.Run(p.fleet.t, "leave", "--dir", p.Dir)
}
