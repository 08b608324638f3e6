//go:build integration

package moving

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/testkit/exectest"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	"github.com/firebreak-dev/firebreak/internal/testkit/need"
	"github.com/firebreak-dev/firebreak/internal/testkit/wan"
)

// world is a network of two sites. Its hosts resolve names with a common file.
type world struct {
	*harness.Fleet
	t      *testing.T
	site   *wan.Site // of the next host
	abroad *wan.Site
	moves  int
}

func newWorld(t *testing.T) *world {
	need.Root(t, "make network namespaces")
	for _, name := range []string{"ip", "nsenter", "unshare"} {
		need.Program(t, name)
	}
	t.Parallel()
	lan, err := wan.Open(2, 0)
	if err != nil {
		need.Missing(t, "network namespaces with a TUN device: %v", err)
	}
	t.Cleanup(lan.Close)
	w := &world{Fleet: harness.New(t), t: t, site: lan.Sites[0], abroad: lan.Sites[1]}
	w.setNames()
	return w
}

func (w *world) namesFile() string { return filepath.Join(w.Dir, "hosts") }

// setNames replaces the lines of /etc/hosts, as the world's processes see it.
func (w *world) setNames(lines ...string) {
	harness.Check(w.t, os.WriteFile(w.namesFile(), []byte(strings.Join(lines, "\n")+"\n"), 0o600))
}

// server is a host that can move. It has its own contexts.
type server struct {
	*harness.Host
	w       *world
	network *wan.Host
}

func (w *world) add(name string) *server {
	network, err := w.site.AddHost()
	harness.Check(w.t, err)
	h := w.AddHostIn(network, name, network.IP)
	h.Home = h.Dir
	h.Wrapper = []string{"unshare", "--mount", "sh", "-c", `mount --bind "$0" /etc/hosts && exec "$@"`, w.namesFile()}
	return &server{h, w, network}
}

// rejoin runs join without a token, and starts nothing.
func (s *server) rejoin(flags ...string) exectest.Result {
	s.w.t.Helper()
	return s.Run(s.w.t, slices.Concat([]string{"join"}, flags, s.Flags())...)
}

// boot kills all processes, and starts roles at once, as units do. It does not wait for them, because
// they may wait for an address.
func (s *server) boot(roles ...string) {
	s.KillAll()
	for _, role := range roles {
		s.Launch(s.w.t, role, s.RoleCommand(role))
	}
}

// startJoining runs a region node as a container does.
func (s *server) startJoining(args ...string) {
	s.Launch(s.w.t, "region", s.Command(slices.Concat([]string{"run", "--role", "region"}, s.Flags(), []string{"--join"}, args)...))
}

// unplug takes the host's addresses and routes.
func (s *server) unplug() { harness.Check(s.w.t, s.network.Configure("address flush dev eth0")) }

// move gives the host an address that no host has had.
func (s *server) move() {
	s.unplug()
	s.w.moves++
	s.IP = fmt.Sprint("10.0.0.", 100+s.w.moves)
	harness.Check(s.w.t, s.network.Configure("address add "+s.IP+"/24 dev eth0", "route add default via 10.0.0.1"))
}

// deploy publishes a machine of an app, with a check that passes only at the host's current address.
func (s *server) deploy(app fleet.App) {
	anywhere := *s.Host
	anywhere.IP = "0.0.0.0" // so the machine outlasts a move
	anywhere.Serve(s.w.t, judge.Machine{App: app}, 8080)
	s.Write(s.w.t, "services/"+string(app)+".toml", "port = 8080\ncheck = 'http:/'\n")
}

// startEdge joins an edge that renders the endpoints of the apps web and api into files of their names.
func (s *server) startEdge(token string) {
	s.Prepare(s.w.t, token)
	s.ListApps(s.w.t, "*")
	for _, app := range []string{"web", "api"} {
		from := s.Write(s.w.t, app+".tmpl", fmt.Sprintf("at {{range endpoints %q}}{{.Address}} {{end}}", app))
		s.AddTemplates(s.w.t, config.Template{From: from, To: s.Path(app)})
	}
	s.Start(s.w.t, "edge")
}

// awaitRoute waits until the edge sends an app's traffic to one host only.
func (s *server) awaitRoute(app string, to *server) {
	s.w.t.Helper()
	harness.Await(s.w.t, s.Name+" routes "+app+" to "+to.IP, func() error {
		if got := s.Read(app); got != "at "+to.IP+":8080 " {
			return fmt.Errorf("the file has %q", got)
		}
		return nil
	})
}

// awaitLearned waits until a role has stored an address.
func (s *server) awaitLearned(role, address string) {
	s.w.t.Helper()
	harness.AwaitText(s.w.t, regexp.QuoteMeta(address), func() string { return s.Read("tls/" + role + ".learned.json") })
}

func (s *server) awaitCertificates(roles ...string) {
	s.w.t.Helper()
	for _, role := range roles {
		harness.Await(s.w.t, s.Name+": the certificate of "+role+" names "+s.IP, func() error {
			chain, err := identity.ReadCerts(s.Files(role).Cert)
			if err != nil {
				return err
			}
			return chain[0].VerifyHostname(s.IP)
		})
	}
}

func wantText(t *testing.T, got string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if !strings.Contains(got, text) {
			t.Errorf("no %q in:\n%s", text, got)
		}
	}
}
