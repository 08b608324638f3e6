package harness

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/dev/loopback"
	"github.com/firebreak-dev/firebreak/internal/lab/gobuild"
	"github.com/firebreak-dev/firebreak/internal/testkit/exectest"
)

// Fleet is the hosts of one test.
type Fleet struct {
	Dir      string // has the directories and logs of all hosts; commands start here
	Program  string // the firebreak of new hosts
	Operator *Host  // the host that ran Init first, unless the test sets another

	mu    sync.Mutex
	hosts []*Host
}

// New returns a fleet without hosts, whose program is built from this source tree. If the test
// fails, its output has the last lines of every log, and Dir is kept.
func New(t testing.TB) *Fleet {
	t.Helper()
	program := Build(t, "cmd/firebreak")
	// The first call registers the removal of all the test's temporary directories. So they outlive
	// the processes, which may still write to them.
	t.TempDir()
	dir, err := os.MkdirTemp("", "fb") // t.TempDir is too long for a unix socket
	Check(t, err)
	f := &Fleet{Dir: dir, Program: program}
	t.Cleanup(func() { f.close(t) })
	return f
}

func (f *Fleet) close(t testing.TB) {
	for _, h := range f.hosts {
		h.KillAll()
	}
	for _, h := range f.hosts {
		h.AwaitChildren(t, "region", "global")
	}
	if !t.Failed() {
		Check(t, os.RemoveAll(f.Dir))
		return
	}
	for _, h := range f.hosts {
		for name, p := range h.processes {
			t.Logf("%s on %s:%s", name, h.Name, p.Tail())
		}
	}
	t.Log("the files and logs of all hosts are in", f.Dir)
}

// Build builds a program of this source tree, such as deploy/examples/proxy, and returns its path.
func Build(t testing.TB, program string, ldflags ...string) string {
	t.Helper()
	path, err := gobuild.Program(t.Context(), program, ldflags...)
	Check(t, err)
	return path
}

// Check fails the test at once if there is an error.
func Check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Namespace is the network of one host, such as a *wan.Host.
type Namespace interface {
	Command(words ...string) *exec.Cmd
	Dial(ctx context.Context, network, address string) (net.Conn, error)
	Listen(address string) (net.Listener, error)
}

// AddHost returns an empty host with a loopback address of its own.
func (f *Fleet) AddHost(name string) *Host { return f.AddHostIn(nil, name, loopback.Host()) }

// AddHostIn returns an empty host in a network namespace. Init and Join detect its address, as they
// do on a real host.
func (f *Fleet) AddHostIn(namespace Namespace, name, ip string) *Host {
	h := &Host{
		Name:      name,
		IP:        ip,
		Dir:       filepath.Join(f.Dir, name),
		Home:      f.Dir,
		Program:   f.Program,
		fleet:     f,
		namespace: namespace,
		processes: map[string]*exectest.Process{},
		lifelines: map[string]*os.File{},
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.hosts = append(f.hosts, h)
	return h
}

// AwaitSeen waits until the operator's router has had an answer from each process that runs on these
// hosts. A router misses only a process that it has seen, and asks only nodes that it knows.
func (f *Fleet) AwaitSeen(t testing.TB, hosts ...*Host) {
	t.Helper()
	type process struct {
		Role, Name string
		Answers    bool
	}
	AwaitCommands(t, "the router has seen the hosts", func() error {
		r := f.Operator.Try(t, "status", "--json")
		var status struct{ Nodes []process }
		if err := json.Unmarshal([]byte(r.Out), &status); err != nil {
			return fmt.Errorf("%v: %w", r, err)
		}
		for _, h := range hosts {
			for _, role := range []string{"global", "router", "region", "edge"} {
				if h.Process(role).Running() && !slices.Contains(status.Nodes, process{role, h.Name, true}) {
					return fmt.Errorf("no answer of %s %s in %+v", role, h.Name, status.Nodes)
				}
			}
		}
		return nil
	})
}
