//go:build alone

package deadlock

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/real"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"

	// The program is made of these, so go test runs the tests again when they change.
	_ "github.com/firebreak-dev/firebreak/cmd/firebreak/internal/run"
)

const (
	badRegion       fleet.Region = "iad" // its proxies know one router, and all others know the other
	bareRegion      fleet.Region = "fra" // it has no proxy
	proxiesOfRegion              = 4
)

// world has three regions with proxies, and bareRegion.
type world struct {
	*real.Fleet
	t       *testing.T
	proxies []*proxy
	rows    int // published so far
}

// proxy is a buggyProxy under a supervisor.
type proxy struct {
	proxyConfig
	address  string
	restarts atomic.Int64
}

func newWorld(t *testing.T) *world {
	homes := []fleet.Region{badRegion, "ams", "syd"}
	spec := devfleet.Spec{Regions: append(slices.Clone(homes), bareRegion), Workers: 1, Globals: 1, Routers: 2}
	f, err := real.Start(t.Context(), real.Config{Spec: spec, Processes: true, Bare: true, Binary: harness.Build(t, "cmd/firebreak")})
	harness.Check(t, err)
	t.Cleanup(func() { harness.Check(t, f.Close()) })
	w := &world{Fleet: f, t: t}
	routers := f.Plan().Of(devfleet.Router)
	for i, home := range homes {
		for n := range proxiesOfRegion {
			w.startProxy(proxyConfig{Name: fmt.Sprint(home, "-proxy-", n+1), Home: string(home), Router: routers[min(i, 1)].GRPC})
		}
	}
	w.awaitRouters("all proxies check", func(list *routerv1.ListCanariesResponse) bool {
		working := slices.DeleteFunc(slices.Clone(list.GetCanaries()), func(c *routerv1.Canary) bool { return c.GetState() != "ready" })
		return len(working) == len(w.proxies)
	})
	return w
}

func (w *world) startProxy(cfg proxyConfig) {
	t := w.t
	cfg.Dir = t.TempDir()
	cfg.Cert = filepath.Join(cfg.Dir, "proxy.pem")
	cfg.CA = filepath.Join(w.Dir(), "ca", "ca.pem")
	ca, err := identity.LoadAuthority(filepath.Dir(cfg.CA))
	harness.Check(t, err)
	cert, key, err := ca.Issue(identity.ID{Fleet: devfleet.FleetName, Role: identity.Client, Name: cfg.Name}, nil, 30*24*time.Hour)
	harness.Check(t, err)
	harness.Check(t, os.WriteFile(cfg.Cert, append(cert, key...), 0o600))
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	harness.Check(t, err)
	defer listener.Close()
	socket, err := listener.File()
	harness.Check(t, err)
	log, err := os.Create(filepath.Join(cfg.Dir, "log"))
	harness.Check(t, err)

	p := &proxy{proxyConfig: cfg, address: listener.Addr().String()}
	w.proxies = append(w.proxies, p)
	var supervisor sync.WaitGroup
	supervisor.Go(func() { p.supervise(t, socket, log) })
	t.Cleanup(func() {
		supervisor.Wait()
		harness.Check(t, socket.Close())
		harness.Check(t, log.Close())
		if t.Failed() {
			t.Logf("%s:\n%s", p.Name, p.logWithoutStacks())
		}
	})
}

// supervise starts the proxy whenever it is down, until the test ends.
func (p *proxy) supervise(t *testing.T, socket, log *os.File) {
	config, _ := json.Marshal(p.proxyConfig) // it has only strings
	for {
		cmd := exec.CommandContext(t.Context(), os.Args[0])
		cmd.Env = []string{proxyVariable + "=" + string(config)}
		cmd.ExtraFiles = []*os.File{socket}
		cmd.Stderr = log
		_, err := cmd.StdinPipe() // it closes if the test crashes
		if err == nil {
			err = cmd.Run()
		}
		if t.Context().Err() != nil {
			return
		}
		if cmd.ProcessState.ExitCode() != 70 {
			t.Errorf("%s has not ended by its watchdog: %v", p.Name, err)
			return
		}
		p.restarts.Add(1)
	}
}

func (p *proxy) logWithoutStacks() string {
	text, _ := os.ReadFile(filepath.Join(p.Dir, "log")) // the test has created it
	var out strings.Builder
	for line := range strings.Lines(string(text)) {
		if strings.HasPrefix(line, "20") {
			out.WriteString(line[:min(len(line)-1, 250)] + "\n")
		}
	}
	return out.String()
}

// loads returns in how many runs the proxy has had the bad row of an app.
func (p *proxy) loads(app string) int { return strings.Count(p.logWithoutStacks(), loadedLine(app)) }

// ask sends a request for an app, and returns the answer or the error.
func (p *proxy) ask(ctx context.Context, app string) string {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+p.address+"/"+app, nil)
	if err != nil {
		return err.Error()
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body) // callers try again
	return string(body)
}

// keepAsking stands for users who ask some proxies for an app until the test ends.
func (w *world) keepAsking(app string, proxies []*proxy) {
	var users sync.WaitGroup
	w.t.Cleanup(users.Wait)
	for _, p := range proxies {
		users.Go(func() {
			for backoff.Wait(w.t.Context(), 500*time.Millisecond) == nil {
				p.ask(w.t.Context(), app)
			}
		})
	}
}

// publish starts the machine APP.NAME. Nothing connects to its address.
func (w *world) publish(region fleet.Region, app, name string) (id string) {
	w.rows++
	row := &regionv1.Machine{
		Id: app + "." + name, App: app, State: regionv1.MachineState_MACHINE_STATE_STARTED,
		Addresses: []string{fmt.Sprint("10.255.0.", w.rows)}, Services: []*regionv1.Service{{Name: "http", Port: 80}},
	}
	_, err := w.Daemon(w.Plan().In(region)[0]).Publish(w.t.Context(), &regionv1.PublishRequest{Machines: []*regionv1.Machine{row}})
	harness.Check(w.t, err)
	return row.Id
}

// deploy publishes a good machine, and waits until all proxies serve it.
func (w *world) deploy(region fleet.Region, app string) {
	w.t.Helper()
	id := w.publish(region, app, fmt.Sprint("good-", w.rows))
	harness.Await(w.t, "all proxies serve "+id, func() error {
		for _, p := range w.proxies {
			if answer := p.ask(w.t.Context(), app); !strings.Contains(answer, id) {
				return fmt.Errorf("%s answers %s", p.Name, answer)
			}
		}
		return nil
	})
}

func (w *world) awaitRouters(what string, holds func(*routerv1.ListCanariesResponse) bool) {
	w.t.Helper()
	for _, router := range w.Plan().Of(devfleet.Router) {
		harness.Await(w.t, what, func() error {
			list, err := w.Router(router).ListCanaries(w.t.Context(), &routerv1.ListCanariesRequest{})
			if err == nil && !holds(list) {
				err = fmt.Errorf("%v says %v", router, list)
			}
			return err
		})
	}
}
