//go:build integration

// Package podmantest runs a real Podman for a test, and drives it with Docker's client. Podman has
// its own storage, configuration and namespaces, and knows no registry. It ends with the test, and
// so do its containers. A test that lacks a program or the privilege fails, and says why.
package podmantest

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/realproxy"
	"github.com/firebreak-dev/firebreak/internal/testkit/exectest"
	"github.com/firebreak-dev/firebreak/internal/testkit/need"
	"github.com/firebreak-dev/firebreak/internal/testkit/shortdir"
)

// Image is BusyBox with a web server on port 8080, which answers /healthz while the file
// /www/healthz exists. It ignores SIGTERM, so it serves until it is killed.
const Image = "localhost/web"

// Address is the address of the host in the network namespace that [Start] makes.
const Address = "192.0.2.1"

// Podman is a running Podman that has the image [Image]. Stop and Resume must not run at the same
// time; the other methods are safe for concurrent use.
type Podman struct {
	Host string // "unix://…", as in DOCKER_HOST

	t        testing.TB
	dir      string
	docker   string // path of the client
	commands io.Writer
	answers  *bufio.Reader
}

// Start starts Podman in a new network namespace. The test cannot connect to its containers.
func Start(t testing.TB) *Podman {
	t.Helper()
	const network = `ip link set lo up; ip address add ` + Address + `/32 dev lo; exec "$@"`
	return start(t, "unshare", "--net", "sh", "-ec", network, "sh")
}

// StartHere starts Podman in the network namespace of the test, which must be the test's own:
// Podman adds a bridge in 10.88.0.0/16 and firewall rules to it.
func StartHere(t testing.TB) *Podman {
	t.Helper()
	p := start(t)
	t.Cleanup(func() { p.tell("clear") }) // otherwise the rules of their ports would outlive the containers
	return p
}

func start(t testing.TB, before ...string) *Podman {
	t.Helper()
	p := &Podman{t: t, docker: Require(t), dir: shortdir.New(t)}
	p.Host = "unix://" + p.socket()

	args := append(before, engineCommand(newCgroup(t), p.socket())...)
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH")}
	var log strings.Builder
	cmd.Stderr = &log
	commands, err := cmd.StdinPipe()
	p.must(err)
	answers, err := cmd.StdoutPipe()
	p.must(err)
	p.must(cmd.Start())
	t.Cleanup(func() {
		commands.Close()
		if err := cmd.Wait(); err != nil || t.Failed() {
			t.Logf("Podman: %v\n%s", err, &log)
		}
	})
	p.commands, p.answers = commands, bufio.NewReader(answers)
	p.Resume()
	return p
}

// Require skips the test unless it can run Podman. It returns the path of Docker's client.
func Require(t testing.TB) (docker string) {
	t.Helper()
	if testing.Short() {
		t.Skip("runs Podman")
	}
	find := func(name string, elsewhere string) string {
		for _, path := range []string{name, filepath.Join(elsewhere, name)} {
			if path, err := exec.LookPath(path); err == nil {
				return path
			}
		}
		need.Missing(t, "the program %s (run make deps)", name)
		return ""
	}
	for _, name := range []string{"podman", "runc", "iptables", "busybox", "ip", "/usr/lib/cni/bridge"} {
		find(name, "/usr/sbin")
	}
	if out, err := exec.Command("unshare", "--net", "--mount", "--pid", "--fork", "true").CombinedOutput(); err != nil {
		need.Missing(t, "root, to make namespaces for Podman: %v: %s", err, out)
	}
	return find("docker", realproxy.Tools())
}

func (p *Podman) socket() string { return filepath.Join(p.dir, "socket") }

func (p *Podman) must(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatalf("Podman: %v", err)
	}
}

func (p *Podman) tell(command string) {
	p.t.Helper()
	_, err := fmt.Fprintln(p.commands, command)
	p.must(err)
	_, err = p.answers.ReadString('\n')
	p.must(err)
}

// Stop kills Podman's service. The containers go on running.
func (p *Podman) Stop() {
	p.t.Helper()
	p.tell("stop")
}

// Resume starts the service again, and waits until it answers.
func (p *Podman) Resume() {
	p.t.Helper()
	p.tell("start")
	poll := exectest.Poll{Within: time.Minute, Every: 20 * time.Millisecond}
	poll.Until(p.t, "Podman answers", func() error { return p.get("/_ping") })
}

// Env returns the variables that point Docker's client, or Compose, at this Podman.
func (p *Podman) Env() []string {
	return []string{"DOCKER_HOST=" + p.Host, "DOCKER_CONFIG=" + p.dir, "PATH=" + os.Getenv("PATH")}
}

// Command returns a command of Docker's client.
func (p *Podman) Command(args ...string) *exec.Cmd {
	cmd := exec.Command(p.docker, args...)
	cmd.Env = p.Env()
	return cmd
}

// Docker runs Docker's client, and returns what it prints. The test fails if the command does.
func (p *Podman) Docker(args ...string) string {
	p.t.Helper()
	r := exectest.Run(p.t, p.Command(args...))
	if r.Code != 0 {
		p.t.Fatalf("docker %s: %v", strings.Join(args, " "), r)
	}
	return strings.TrimSpace(r.Out)
}

// Healthcheck runs the HEALTHCHECK of a container once. Podman leaves that to systemd's timers,
// which a test does not have.
func (p *Podman) Healthcheck(container string) {
	p.t.Helper()
	p.must(p.get("/v4.0.0/libpod/containers/" + container + "/healthcheck"))
}

func (p *Podman) get(path string) error {
	dial := func(context.Context, string, string) (net.Conn, error) { return net.Dial("unix", p.socket()) }
	client := http.Client{Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}, Timeout: time.Minute}
	resp, err := client.Get("http://podman" + path)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("GET %s: %s", path, resp.Status)
	}
	return nil
}
