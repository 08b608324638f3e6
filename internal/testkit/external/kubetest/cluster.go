//go:build integration

package kubetest

import (
	"bufio"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/dev/realproxy"
	"github.com/firebreak-dev/firebreak/internal/testkit/need"
	"github.com/firebreak-dev/firebreak/internal/testkit/wan"
)

//go:embed cluster.sh
var script string

// Mode says how much of a cluster runs.
type Mode int

const (
	// API is etcd, the API server, and the controllers for EndpointSlices, service accounts and
	// garbage. Pods do not run, so a test writes their status.
	API Mode = iota
	// Full runs pods.
	Full
)

// firstID is the user and the group of this machine that are root in a cluster.
const firstID = 700_000

// Cluster is a running cluster. AddHost, Balance, Cut and Close must not overlap with each other.
// The other methods are safe for concurrent use.
type Cluster struct {
	Server string    // the API server's URL on this machine's loopback
	CAFile string    // verifies the API server
	Token  string    // of an administrator
	Node   *wan.Host // the node's network

	pid       int // of the cluster's process 1
	client    *http.Client
	bridge    *wan.Host
	hosts     int
	balancers int
	kill      func()   // ends all processes, and waits for that
	closers   []func() // Close calls them in reverse order
}

// tools returns the directory into which make installs the cluster's programs.
func tools() string { return filepath.Join(realproxy.Tools(), "kubernetes") }

// Need calls [need.Missing] unless this machine can run a cluster.
func Need(t testing.TB, mode Mode) {
	t.Helper()
	need.Root(t, "isolate a Kubernetes cluster")
	for _, program := range []string{"ip", "nsenter", "pgrep", "openssl", "curl", tools() + "/conda/bin/kube-apiserver"} {
		need.Program(t, program)
	}
	if _, err := os.Stat(tools() + "/deb/usr/bin/containerd"); err != nil && mode == Full {
		need.Missing(t, "containerd (run make test-kubernetes)")
	}
}

// Start returns a cluster that ends with the test.
func Start(t testing.TB, mode Mode) *Cluster {
	t.Helper()
	Need(t, mode)
	c, err := Open(t.Context(), mode)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// Open starts a cluster, and returns once it works. The context bounds only the start.
func Open(ctx context.Context, mode Mode) (*Cluster, error) {
	c := &Cluster{}
	controllers := "endpointslice,serviceaccount,garbagecollector"
	if mode == Full {
		controllers = "*"
	}
	steps := []func() error{c.isolate, c.plugNode, func() error { return c.step(ctx, "control_plane", controllers) }, c.connect}
	if mode == Full {
		steps = append(steps,
			func() error { return c.step(ctx, "runtime") },
			func() error { return c.Import(ctx, Image{Name: Pause, Entrypoint: []string{"sleep", "2147483647"}}) },
			func() error { return c.step(ctx, "node") })
	}
	for _, step := range steps {
		if err := step(); err != nil {
			c.Close()
			return nil, fmt.Errorf("start a Kubernetes cluster: %w", err)
		}
	}
	return c, nil
}

// Close ends the cluster and its network.
func (c *Cluster) Close() {
	for _, closer := range slices.Backward(c.closers) {
		closer()
	}
	c.closers = nil
}

// hold starts a command that runs until its standard input closes, which it also does when this
// process is killed. The result closes it, and waits.
func hold(cmd *exec.Cmd) (release func(), _ error) {
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	return func() {
		_ = stdin.Close()
		_ = cmd.Wait() // fails on a second call
	}, cmd.Start()
}

// isolate creates the namespaces, and their process 1.
func (c *Cluster) isolate() error {
	ids := []syscall.SysProcIDMap{{HostID: firstID, Size: 1 << 16}}
	users := exec.Command("cat")
	users.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWUSER, UidMappings: ids, GidMappings: ids, GidMappingsEnableSetgroups: true}
	release, err := hold(users)
	if err != nil {
		return fmt.Errorf("create a user namespace: %w", err)
	}
	defer release()

	first := exec.Command("nsenter", "--target", strconv.Itoa(users.Process.Pid), "--user",
		"unshare", "--pid", "--mount", "--net", "--ipc", "--uts", "--cgroup", "--mount-proc", "--kill-child",
		"bash", "-c", script, "cluster", "init")
	first.Dir = tools() // the cluster's root may have no access to the directories above
	first.Env = []string{}
	var stderr strings.Builder
	first.Stderr = &stderr
	stdout, err := first.StdoutPipe()
	if err != nil {
		return err
	}
	if c.kill, err = hold(first); err != nil {
		return err
	}
	c.closers = append(c.closers, c.kill)
	if !bufio.NewScanner(stdout).Scan() {
		c.kill()
		return errors.New("create the namespaces: " + stderr.String())
	}
	pid, err := output(exec.Command("pgrep", "--parent", strconv.Itoa(first.Process.Pid)))
	if err != nil {
		return err
	}
	c.pid, err = strconv.Atoi(pid)
	return err
}

// command returns a program, or a function of cluster.sh, that runs inside the namespaces.
func (c *Cluster) command(ctx context.Context, words ...string) *exec.Cmd {
	enter := []string{"--target", strconv.Itoa(c.pid), "--user", "--pid", "--mount", "--net", "--ipc", "--uts", "--cgroup"}
	cmd := exec.CommandContext(ctx, "nsenter", slices.Concat(enter, []string{"bash", "-c", script, "cluster"}, words)...)
	cmd.Env = []string{}
	return cmd
}

// Run runs a program as the node's root, and returns its trimmed output. The logs of the cluster's
// programs are in /var/log there.
func (c *Cluster) Run(ctx context.Context, words ...string) (string, error) {
	out, err := output(c.command(ctx, words...))
	if err != nil {
		err = fmt.Errorf("%s: %w", words[0], err)
	}
	return out, err
}

func (c *Cluster) step(ctx context.Context, words ...string) error {
	_, err := c.Run(ctx, words...)
	return err
}

// Path returns the path at which the test reads a file of the node.
func (c *Cluster) Path(file string) string { return fmt.Sprintf("/proc/%d/root%s", c.pid, file) }

// KillAPI kills the API server and the controllers. The data stays.
func (c *Cluster) KillAPI(ctx context.Context) error { return c.step(ctx, "kill_api") }

// StartAPI starts them again after KillAPI, and returns once the API server is ready.
func (c *Cluster) StartAPI(ctx context.Context) error { return c.step(ctx, "start_api") }

// output runs a command, and returns its trimmed standard output. An error has both outputs.
func output(cmd *exec.Cmd) (string, error) {
	var stderr strings.Builder
	cmd.Stderr = &stderr
	stdout, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%w\n%s%s", err, stdout, &stderr)
	}
	return strings.TrimSpace(string(stdout)), err
}
