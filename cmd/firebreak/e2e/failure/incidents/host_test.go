//go:build integration

package incidents

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

// insideVariable is set for the copy of the test binary that has namespaces of its own.
const insideVariable = "FIREBREAK_TEST_IN_NAMESPACE"

// noNamespace says why the tests cannot run; nil if they can. Set by TestMain, then constant.
var noNamespace error

// TestMain runs the tests in new network and mount namespaces. So they change nothing on this
// machine, and the kernel removes their links, rules and mounts however they end.
func TestMain(m *testing.M) {
	if os.Getenv(insideVariable) != "" {
		os.Exit(m.Run())
	}
	runtime.LockOSThread()                                                                         // Pdeathsig fires when the thread ends
	cmd := exec.Command("/proc/self/exe", append([]string{"-test.parallel=6"}, os.Args[1:]...)...) // the fleets mostly wait
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	config, _ := os.UserConfigDir() // go build may read it; commands must not find the user's contexts there
	cmd.Env = append([]string{"GOENV=" + config + "/go/env"}, os.Environ()...)
	cmd.Env = append(cmd.Env, "XDG_CONFIG_HOME="+os.DevNull, insideVariable+"=1")
	cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS, Pdeathsig: syscall.SIGKILL}
	if _, noNamespace = exec.LookPath("ip"); noNamespace == nil {
		noNamespace = cmd.Start()
	}
	if noNamespace != nil {
		os.Exit(m.Run()) // every test that needs a fleet fails, and says why
	}
	_ = cmd.Wait() // the exit code says it
	os.Exit(cmd.ProcessState.ExitCode())
}

// hub is the address of the test's own namespace, which forwards all packets between the hosts.
const hub = "10.0.0.1"

// host is a network namespace. One thread lives in it, and starts its processes.
type host struct {
	ip    string
	todo  chan func()
	syncs *syncDelay
}

// newHost connects a new host to the hub. The end of the test kills its processes.
func newHost(t *testing.T, ip string) *host {
	t.Helper()
	h := &host{ip: ip, todo: make(chan func())}
	go func() {
		runtime.LockOSThread() // never unlocked: the thread ends with this goroutine
		for do := range h.todo {
			do()
		}
	}()
	t.Cleanup(func() { close(h.todo) })
	var thread int
	harness.Check(t, h.do(func() (err error) {
		thread = unix.Gettid()
		h.syncs, err = newSyncDelay()
		return errors.Join(err, unix.Unshare(unix.CLONE_NEWNET))
	}))
	link := "h" + ip
	harness.Check(t, os.WriteFile("/proc/sys/net/ipv4/ip_forward", []byte("1"), 0))
	harness.Check(t, ipCommands("link set lo up", fmt.Sprintf("link add name %s type veth peer name eth0 netns %d", link, thread),
		fmt.Sprintf("address add %s peer %s dev %s", hub, ip, link), "link set "+link+" up"))
	harness.Check(t, h.do(func() error {
		return ipCommands("link set lo up", fmt.Sprintf("address add %s peer %s dev eth0", ip, hub), "link set eth0 up", "route add default via "+hub)
	}))
	return h
}

// do calls a function in the host's namespace.
func (h *host) do(f func() error) error {
	result := make(chan error)
	h.todo <- func() { result <- f() }
	return <-result
}

// ipCommands runs commands of ip(8) in the namespace of the calling thread.
func ipCommands(commands ...string) error {
	if os.Getenv(insideVariable) == "" {
		return errors.New("the test has no network namespace of its own")
	}
	cmd := exec.Command("ip", "-batch", "-")
	cmd.Stdin = strings.NewReader(strings.Join(commands, "\n") + "\n")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("ip %q: %w: %s", commands, err, out)
	}
	return nil
}

// drop makes the hub drop the packets that match a selector of ip-rule(8), without a word to the
// sender. The returned function ends that.
func (f *fleet) drop(selectors ...string) (end func()) {
	var add, remove []string
	for _, s := range selectors {
		f.rules++
		rule := fmt.Sprintf("priority %d %s blackhole", f.rules, s)
		add, remove = append(add, "rule add "+rule), append(remove, "rule delete "+rule)
	}
	harness.Check(f.t, ipCommands(add...))
	return func() { harness.Check(f.t, ipCommands(remove...)) }
}

// cut drops the connections that some processes open to others. The other direction still works.
func (f *fleet) cut(from, to []*process) (end func()) {
	var selectors []string
	for _, a := range from {
		for _, b := range to {
			selectors = append(selectors, fmt.Sprintf("from %s to %s ipproto tcp dport %d", a.ip, b.ip, grpcPort))
		}
	}
	return f.drop(selectors...)
}
