//go:build integration

package proxies

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/realproxy"
	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/testkit/need"
	"github.com/firebreak-dev/firebreak/router/edge/proxyconfig"
)

// client is one way to send a request to an app.
type client struct {
	name    string
	byDNS   bool          // it needs the edge for each request
	retries bool          // it tries another machine if one hangs up
	every   time.Duration // between two requests
	request judge.Sender
}

const often = 40 * time.Millisecond

// installed returns all proxies, each without an address.
func installed(t *testing.T) map[realproxy.Kind]string {
	kinds := map[realproxy.Kind]string{}
	for _, kind := range realproxy.Kinds() {
		programOf(t, kind)
		kinds[kind] = ""
	}
	return kinds
}

// programOf returns the path of a proxy without which the test cannot run.
func programOf(t *testing.T, kind realproxy.Kind) string {
	t.Helper()
	program, err := kind.Program()
	if err != nil {
		need.Missing(t, "%v", err)
	}
	return program
}

// clients returns a client for each proxy, and those that need none.
func (w *world) clients(kinds map[realproxy.Kind]string) (all []client) {
	for kind := range kinds {
		all = append(all, client{
			name: string(kind), byDNS: kind == realproxy.Caddy, retries: kind != realproxy.Traefik, every: often,
			request: judge.HTTP(w.host.Addr(kind), judge.Request{}),
		})
	}
	calls := realproxy.NewCalls(w.catalog)
	w.t.Cleanup(calls.Close)
	all = append(all, client{name: "grpc-go", every: often, request: calls.Call})
	need.Program(w.t, "dig")
	all = append(all, client{name: "dig", byDNS: true, every: 3 * often, request: w.dig})
	all = append(all, client{name: "proxyless gRPC in Python", every: often, request: w.proxyless()})
	if host, port, _ := net.SplitHostPort(w.host.DNS); port == "53" {
		cmd := exec.Command("unshare", "--mount", "sh", "-c", `mount --bind "$0" /etc/resolv.conf && exec python3 testdata/client.py libc "$1"`,
			w.write("resolv.conf", "nameserver "+host+"\n"), fmt.Sprint(w.Hosts.Port()))
		all = append(all, client{name: "libc", byDNS: true, every: often, request: w.script(cmd)})
	}
	return all
}

// proxyless starts a gRPC client with the example grpc-xds, and returns its calls.
func (w *world) proxyless() judge.Sender {
	if _, err := os.Stat(filepath.Join(realproxy.Tools(), "python", "grpc")); err != nil {
		need.Missing(w.t, "grpcio (run make deps)")
	}
	bootstrap, _ := proxyconfig.Text("grpc-xds")
	cmd := exec.Command("python3", "testdata/client.py", "grpc")
	cmd.Env = append(os.Environ(), "PYTHONPATH="+filepath.Join(realproxy.Tools(), "python"),
		"GRPC_XDS_BOOTSTRAP="+w.write("bootstrap.json", strings.Replace(bootstrap, "127.0.0.1:7701", w.host.XDS, 1)))
	return w.script(cmd)
}

// dig asks for the SRV records of an app, and calls the first target at the address in the
// additional section.
func (w *world) dig(ctx context.Context, app fleet.App) (judge.Machine, error) {
	host, port, _ := net.SplitHostPort(w.host.DNS)
	out, err := exec.CommandContext(ctx, "dig", "@"+host, "-p", port, "+noall", "+answer", "+additional", "SRV", "_http._tcp."+string(app)+".firebreak.internal").CombinedOutput()
	var srv []string
	for line := range strings.Lines(string(out)) {
		switch f := strings.Fields(line); {
		case len(f) == 8 && f[3] == "SRV" && srv == nil:
			srv = f
		case len(f) == 5 && f[3] == "A" && srv != nil && f[0] == srv[7]:
			return judge.Get(ctx, net.JoinHostPort(f[4], srv[6]), app)
		}
	}
	return judge.Machine{}, fmt.Errorf("dig: %v: %s", err, out)
}

// script starts testdata/client.py, and returns its requests. They take turns.
func (w *world) script(cmd *exec.Cmd) judge.Sender {
	in, err := cmd.StdinPipe()
	w.must(err)
	out, err := cmd.StdoutPipe()
	w.must(err)
	cmd.Stderr = w.t.Output()
	w.must(cmd.Start())
	w.t.Cleanup(func() { _, _ = cmd.Process.Kill(), cmd.Wait() })
	lines := bufio.NewReader(out)
	var turn sync.Mutex
	return func(ctx context.Context, app fleet.App) (judge.Machine, error) {
		turn.Lock()
		defer turn.Unlock()
		if ctx.Err() != nil {
			return judge.Machine{}, ctx.Err()
		}
		fmt.Fprintln(in, app)
		line, err := lines.ReadString('\n')
		result, identity, _ := strings.Cut(strings.TrimSpace(line), " ")
		itsApp, name, _ := strings.Cut(identity, " ")
		switch machine := judge.ParseMachine(itsApp, name); result {
		case "ok":
			return machine, nil
		case "stopped":
			return machine, judge.ErrStopped
		}
		return judge.Machine{}, errors.Join(errors.New(line), err)
	}
}
