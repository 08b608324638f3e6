//go:build integration

package moving

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/lab/exectest"
	"github.com/firebreak-dev/firebreak/internal/lab/gobuild"
	"github.com/firebreak-dev/firebreak/internal/lab/need"
	"github.com/firebreak-dev/firebreak/internal/lab/wan"
)

var (
	poll    = exectest.Poll{Within: 3 * time.Minute, Every: 500 * time.Millisecond}
	program = sync.OnceValues(func() (string, error) { return gobuild.Program(context.Background(), "cmd/firebreak") })
)

// world is one network. Its hosts resolve names with a common file.
type world struct {
	t            *testing.T
	dir, program string
	site         *wan.Site
	moves        int
}

func newWorld(t *testing.T) *world {
	need.Root(t, "make network namespaces")
	for _, name := range []string{"ip", "nsenter", "unshare"} {
		need.Program(t, name)
	}
	t.Parallel()
	lan, err := wan.Open(1, 0)
	if err != nil {
		need.Missing(t, "network namespaces with a TUN device: %v", err)
	}
	t.Cleanup(lan.Close)
	w := &world{t: t, site: lan.Sites[0]}
	w.program, err = program()
	w.must(err)
	w.dir, err = os.MkdirTemp("", "moving") // t.TempDir is too long for a socket
	w.must(err)
	t.Cleanup(func() { os.RemoveAll(w.dir) })
	w.setNames()
	return w
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// setNames replaces the lines of /etc/hosts, as the world's processes see it.
func (w *world) setNames(lines ...string) {
	w.must(os.WriteFile(filepath.Join(w.dir, "hosts"), []byte(strings.Join(lines, "\n")+"\n"), 0o600))
}

// server is a host whose files are in one directory.
type server struct {
	*wan.Host
	w         *world
	name, dir string
	processes map[string]*exectest.Process // by role
}

func (w *world) add(name string) *server {
	h, err := w.site.AddHost()
	w.must(err)
	s := &server{Host: h, w: w, name: name, dir: filepath.Join(w.dir, name), processes: map[string]*exectest.Process{}}
	w.must(os.Mkdir(s.dir, 0o700))
	w.t.Cleanup(func() {
		s.kill()
		for role, p := range s.processes {
			if w.t.Failed() {
				w.t.Log(name, role, p.Tail())
			}
		}
	})
	return s
}

func (s *server) command(args ...string) *exec.Cmd {
	const withNames = `mount --bind "$0" /etc/hosts && exec "$@"`
	cmd := s.Command(append([]string{"unshare", "--mount", "sh", "-c", withNames, filepath.Join(s.w.dir, "hosts"), s.w.program}, args...)...)
	cmd.Env = append(os.Environ(), "XDG_CONFIG_HOME="+s.dir)
	return cmd
}

// run runs a command of firebreak that must succeed.
func (s *server) run(args ...string) exectest.Result {
	s.w.t.Helper()
	r := exectest.Run(s.w.t, s.command(args...))
	if r.Code != 0 {
		s.w.t.Fatalf("%s: %v: %v", s.name, args, r)
	}
	return r
}

func (s *server) init(args ...string) exectest.Result {
	s.w.t.Helper()
	return s.run(append([]string{"init", "--fleet", "acme", "--dir", s.dir, "--name", s.name}, args...)...)
}

func (s *server) join(args ...string) exectest.Result {
	s.w.t.Helper()
	return s.run(append([]string{"join", "--dir", s.dir, "--name", s.name}, args...)...)
}

// token waits until the fleet answers, and creates a token.
func (s *server) token(args ...string) string {
	s.w.t.Helper()
	return strings.TrimSpace(s.await(append([]string{"token", "create", "--uses", "5"}, args...)...))
}

// await runs a command until it succeeds, and returns its output.
func (s *server) await(args ...string) (out string) {
	s.w.t.Helper()
	poll.Until(s.w.t, fmt.Sprint(s.name, args), func() error {
		r := exectest.Run(s.w.t, s.command(args...))
		out = r.Out
		if r.Code != 0 {
			return errors.New(r.String())
		}
		return nil
	})
	return out
}

func (s *server) path(name string) string { return filepath.Join(s.dir, name) }

func (s *server) read(name string) string {
	text, _ := os.ReadFile(s.path(name)) // it may not exist yet
	return string(text)
}

func (s *server) write(name, text string) { s.w.must(os.WriteFile(s.path(name), []byte(text), 0o600)) }

// start runs roles from their files, as units do.
func (s *server) start(roles ...string) {
	for _, role := range roles {
		s.startWith(role, "-c", s.path(role+".toml"))
	}
}

// startJoining runs a region node as a container does.
func (s *server) startJoining(args ...string) {
	s.startWith("region", append([]string{"--dir", s.dir, "--name", s.name, "--join"}, args...)...)
}

func (s *server) startWith(role string, args ...string) {
	s.processes[role] = &exectest.Process{Log: s.path(role + ".log")}
	s.w.must(s.processes[role].Start(s.command(append([]string{"run", "--role", role}, args...)...)))
}

func (s *server) kill() {
	for _, p := range s.processes {
		p.Kill()
	}
}

// unplug takes the host's addresses and routes.
func (s *server) unplug() { s.w.must(s.Configure("address flush dev eth0")) }

// move gives the host an address that no host has had.
func (s *server) move() {
	s.unplug()
	s.w.moves++
	s.IP = fmt.Sprint("10.0.0.", 100+s.w.moves)
	s.w.must(s.Configure("address add "+s.IP+"/24 dev eth0", "route add default via 10.0.0.1"))
}

// serve publishes a machine of an app, with a check that passes only at the host's current address.
func (s *server) serve(app string) {
	listener, err := s.Listen(":8080")
	s.w.must(err)
	web := &http.Server{Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})}
	go web.Serve(listener)
	s.w.t.Cleanup(func() { web.Close() })
	s.write("services/"+app+".toml", "port = 8080\ncheck = 'http:/'\n")
}

// startEdge joins an edge that renders the endpoints of the apps web and api into files of their names.
func (s *server) startEdge(token string) {
	s.join(token)
	for _, app := range []string{"web", "api"} {
		s.write(app+".tmpl", fmt.Sprintf("at {{range endpoints %q}}{{.Address}} {{end}}", app))
		s.write("edge.toml", fmt.Sprintf("%s\n[[template]]\nfrom = %q\nto = %q\n", s.read("edge.toml"), s.path(app+".tmpl"), s.path(app)))
	}
	s.start("edge")
}

// awaitRoute waits until the edge sends an app's traffic to one host only.
func (s *server) awaitRoute(app string, to *server) {
	s.w.t.Helper()
	poll.Until(s.w.t, s.name+" routes "+app+" to "+to.IP, func() error {
		if got := s.read(app); got != "at "+to.IP+":8080 " {
			return fmt.Errorf("the file has %q", got)
		}
		return nil
	})
}

// awaitText waits until a file of the host has a text.
func (s *server) awaitText(file, text string) {
	s.w.t.Helper()
	poll.Until(s.w.t, s.name+": "+file+" has "+text, func() error {
		if got := s.read(file); !strings.Contains(got, text) {
			return errors.New(got)
		}
		return nil
	})
}

func (s *server) awaitCertificates(roles ...string) {
	s.w.t.Helper()
	for _, role := range roles {
		poll.Until(s.w.t, s.name+": the certificate of "+role+" names "+s.IP, func() error {
			chain, err := identity.ReadCerts(s.path("tls/" + role + ".pem"))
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
