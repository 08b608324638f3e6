//go:build integration

package cli_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	runcmd "github.com/firebreak-dev/firebreak/cmd/firebreak/internal/run"
	"github.com/firebreak-dev/firebreak/internal/fleet/certexpiry"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/ops/access/authority"
	"github.com/firebreak-dev/firebreak/internal/serve/join/renewal"
	"github.com/firebreak-dev/firebreak/internal/serve/join/token"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/fleettest"
	issuerpb "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

// joinedFleet is a fleet whose processes have joined with tokens, and its operator. It begins with
// global node g1 and router r1.
type joinedFleet struct {
	operated
	authority string // its directory
	hosts     map[string]*joinedHost
}

// joinedHost is one process, which runs inside the test as 'firebreak run' does.
type joinedHost struct {
	role, name, dir string
	grpc, gossip    string
	settings        string // of its role, for the top of its file
	seed            string // gossip address of a peer that it waits for; empty for none
	stop            func()
}

func (h *joinedHost) files() identity.Files {
	return identity.Files{Cert: filepath.Join(h.dir, "own.pem"), Key: filepath.Join(h.dir, "own.key"), CA: filepath.Join(h.dir, "ca.pem")}
}

// newJoinedFleet starts a global node with a certificate made by hand, turns issuing on, and lets it
// and a router join.
func newJoinedFleet(t *testing.T) *joinedFleet {
	f := &joinedFleet{operated: operated{fleet: newFleet(t)}, hosts: map[string]*joinedHost{}}
	f.authority = filepath.Join(f.Dir, "authority")
	f.check(f.CA.Save(f.authority))
	f.operator = f.install(identity.ID{Role: identity.Operator, Name: "me"}, filepath.Join(f.Dir, "me"))
	g := f.newHost("global", "g1")
	f.install(identity.ID{Role: identity.Global, Name: "g1"}, g.dir)
	f.start(g)
	f.whom = []string{"--node", g.grpc}
	f.sees(ok, "token list")
	f.ends(exit.Failed, "token create --role router "+longTimeout, "the fleet has no issuing key")
	f.does("authority use " + f.authority + " --ttl 1m")
	line := f.does("token create --role global").out
	f.check(f.enroll(g, line))
	g.stop()
	f.start(g)
	f.whom = []string{"--router", f.join("--role router", "r1").grpc}
	return f
}

// install makes a certificate by hand.
func (f *joinedFleet) install(id identity.ID, dir string) identity.Files {
	id.Fleet = fleettest.Name
	cert, key, err := f.CA.Issue(id, nil, certexpiry.Notice*3)
	f.check(err)
	files, err := f.CA.Install(dir, "own", cert, key)
	f.check(err)
	return files
}

func (f *joinedFleet) newHost(role, name string) *joinedHost {
	dir, err := os.MkdirTemp("", "fb") // a unix socket's path must be short
	f.check(err)
	f.t.Cleanup(func() { os.RemoveAll(dir) })
	h := &joinedHost{role: role, name: name, dir: dir}
	if role != "edge" {
		h.grpc = fleettest.Nowhere(f.t)
	}
	if role == "region" || role == "global" {
		h.gossip = h.grpc
	}
	f.hosts[name] = h
	return h
}

// awaitAuthority waits until want accepts the answer of authority status. That command reads the same
// global node and the same roster as the commands that change tokens, members and authorities.
func (f *joinedFleet) awaitAuthority(want func(authority.Status) bool) {
	f.t.Helper()
	f.sees(func(o outcome) bool {
		var s authority.Status
		return ok(o) && json.Unmarshal([]byte(o.out), &s) == nil && want(s)
	}, "authority status -o json")
}

// awaitSilence waits until the roster says that the named processes do not answer, and that all others do.
func (f *joinedFleet) awaitSilence(names ...string) {
	f.t.Helper()
	f.awaitAuthority(func(s authority.Status) bool {
		return !slices.ContainsFunc(s.Processes, func(p authority.Process) bool { return p.Answers == slices.Contains(names, p.Name) })
	})
}

// lengthenCertificates gives every process a certificate for an hour, from the authority in dir. The
// command refuses unless every process answers.
func (f *joinedFleet) lengthenCertificates(dir string) {
	f.t.Helper()
	f.awaitSilence()
	f.does("authority use " + dir + " --ttl 1h " + longTimeout)
}

// createToken waits for a global node that has the issuing key, and then runs token create.
func (f *joinedFleet) createToken(flags string) outcome {
	f.t.Helper()
	f.awaitAuthority(func(s authority.Status) bool { return s.IssuingKey != "" })
	return f.does("token create " + flags + " " + longTimeout)
}

// sendEmptyList waits until a region node answers, and tells it that its worker has no machines. The
// command itself waits until the node accepts writes. It returns the flag for the node's socket.
func (f *joinedFleet) sendEmptyList(h *joinedHost) (socket string) {
	f.t.Helper()
	socket = " --socket " + filepath.Join(h.dir, "s")
	f.sees(reaches(h.name), "status -o json"+socket)
	f.does("machine reconcile -f - " + longTimeout + socket)
	return socket
}

// join makes a token with flags, and starts a new host with it.
func (f *joinedFleet) join(flags, name string) *joinedHost {
	f.t.Helper()
	line := f.createToken(flags).out
	t, err := token.Parse(line)
	f.check(err)
	h := f.newHost(string(t.Role), name)
	f.check(f.enroll(h, line))
	f.start(h)
	return h
}

// enroll gets a host its certificate with the line that token create has printed.
func (f *joinedFleet) enroll(h *joinedHost, line string) error {
	t, err := token.Parse(line)
	f.check(err)
	r, err := renewal.Join(f.t.Context(), renewal.Request{
		Token: t, Name: h.name, Addresses: &issuerpb.Addresses{Grpc: h.grpc, Gossip: h.gossip}, Files: h.files(),
	})
	globals, _ := json.Marshal(r.GetDirections().GetGlobals())
	routers, _ := json.Marshal(r.GetDirections().GetRouters())
	h.settings = map[string]string{
		"router": fmt.Sprintf("globals = %s", globals),
		"edge":   fmt.Sprintf("routers = %s\napps = ['*']\nsocket = '%s/s'\n[xds]\nlisten = %q", routers, h.dir, fleettest.Nowhere(f.t)),
		"region": fmt.Sprintf("globals = %s\nregion = %q\ngeneration = %q\ngateway = true\nsocket = '%s/s'",
			globals, t.Region, r.GetGeneration(), h.dir),
	}[h.role]
	return err
}

func (f *joinedFleet) start(h *joinedHost) {
	files := h.files()
	text := fmt.Sprintf("fleet = 'acme'\nnode = %q\ndata = '%s/data'\nadmin = %q\n%s\n", h.name, h.dir, fleettest.Nowhere(f.t), h.settings)
	if h.gossip != "" {
		text += fmt.Sprintf("durability = 'os'\n[gossip]\nlisten = %q\nprobe_interval = '300ms'\n", h.gossip)
	}
	if h.seed != "" {
		text += fmt.Sprintf("seeds = [%q]\n", h.seed)
	}
	if h.grpc != "" {
		text += fmt.Sprintf("[grpc]\nlisten = %q\n", h.grpc)
	}
	text += fmt.Sprintf("[tls]\ncert = %q\nkey = %q\nca = %q\n", files.Cert, files.Key, files.CA)
	path := filepath.Join(h.dir, "config.toml")
	f.check(os.WriteFile(path, []byte(text), 0o600))
	root := &cobra.Command{SilenceUsage: true}
	root.AddCommand(runcmd.Command("test"))
	root.SetErr(io.Discard)
	root.SetArgs([]string{"run", "--role", h.role, "-c", path})
	h.stop = f.Go(func(ctx context.Context) error { return root.ExecuteContext(ctx) })
}

// isCalmWith waits until nothing needs attention, and status lists a number of processes.
func (f *joinedFleet) isCalmWith(n int) {
	f.t.Helper()
	f.sees(func(o outcome) bool { return ok(o) && strings.Count(o.out, " ready") == n }, "status -v")
}
