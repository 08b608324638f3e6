package real

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/google/renameio/v2"
	"github.com/pelletier/go-toml/v2"
	"golang.org/x/sys/unix"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/fault/link"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/host/terminal/printable"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/region/reseed"
)

// StartChild starts a process, and calls ended with the result of its Wait. The kernel sends a Pdeathsig when
// the thread that has started the child ends, so that thread is kept until then.
func StartChild(cmd *exec.Cmd, ended func(error)) error {
	started := make(chan error)
	go func() {
		runtime.LockOSThread()
		defer runtime.UnlockOSThread() // its end would kill children that other goroutines started on it earlier
		err := cmd.Start()
		started <- err
		if err == nil {
			ended(cmd.Wait())
		}
	}()
	return <-started
}

// stopWithin is how long a child process has to end after SIGTERM.
const stopWithin = 15 * time.Second

// launchChild runs a node as a process of its own, from a configuration file as a
// user writes one.
func (f *Fleet) launchChild(ctx context.Context, r *run) error {
	file, err := f.writeConfig(r.node)
	if err != nil {
		return err
	}
	log, err := f.paths.openLog(r.node)
	if err != nil {
		return err
	}
	defer log.Close() // the child has its own
	ours, theirs, err := socketPair()
	if err != nil {
		return err
	}
	defer theirs.Close()
	cmd := exec.CommandContext(ctx, f.program(r.node), "run", "--role", string(r.node.Role), "-c", file)
	if !f.cfg.Bare {
		if r.node.Role == devfleet.Region {
			cmd.Args = append(cmd.Args, "--bug-file", f.paths.bug())
		}
		const firstExtra = 3 // after stdin, stdout and stderr
		cmd.Args, cmd.ExtraFiles = append(cmd.Args, "--links-fd", strconv.Itoa(firstExtra)), []*os.File{theirs}
	}
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Setpgid:   true, // Ctrl-C in the terminal reaches only this process, which stops its children
		Pdeathsig: syscall.SIGKILL,
	}
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = stopWithin
	detach := f.cfg.Links.Attach(link.Node(r.node.String()), ours)
	err = StartChild(cmd, func(err error) {
		defer close(r.ended)
		defer detach()
		err = cmp.Or(err, errUnasked)
		if cmd.ProcessState.ExitCode() > 0 {
			err = fmt.Errorf("%w; last log line: %s", err, lastLine(log.Name()))
		}
		r.err = fmt.Errorf("%w (its log is %s)", err, log.Name())
	})
	if err != nil {
		detach()
		return err
	}
	r.pid = cmd.Process.Pid
	r.kill = func() { _ = cmd.Process.Kill() } // fails if it is over
	r.pause = func(on bool) error {
		if on {
			return cmd.Process.Signal(syscall.SIGSTOP)
		}
		return cmd.Process.Signal(syscall.SIGCONT)
	}
	return nil
}

// lastLine returns the last line of a log, where a node that fails gives the cause.
func lastLine(path string) string {
	data, _ := os.ReadFile(path) // without a log, the exit code must do
	text := strings.TrimSpace(string(data))
	return printable.Clip(text[strings.LastIndexByte(text, '\n')+1:], 500)
}

// socketPair returns the two ends of a socket: one for this process, and one for a child. The
// child learns the quality of its links from it.
func socketPair() (ours net.Conn, theirs *os.File, err error) {
	fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, nil, fmt.Errorf("create the socket for a node's simulated network: %w", err)
	}
	file, theirs := os.NewFile(uintptr(fds[0]), "links"), os.NewFile(uintptr(fds[1]), "links")
	defer file.Close() // the connection has a copy
	if ours, err = net.FileConn(file); err != nil {
		return nil, nil, errors.Join(fmt.Errorf("create the socket for a node's simulated network: %w", err), theirs.Close())
	}
	return ours, theirs, nil
}

// writeConfig writes the configuration file of a child process.
func (f *Fleet) writeConfig(n devfleet.Node) (string, error) {
	values := f.config(n)
	if f.cfg.Edit != nil {
		f.cfg.Edit(n, values)
	}
	text, err := toml.Marshal(values)
	file := filepath.Join(f.paths.node(n), "config.toml")
	if err == nil {
		_, err = config.Parse(config.Role(n.Role), file, text)
	}
	if err == nil {
		err = os.MkdirAll(filepath.Dir(file), 0o700)
	}
	if err == nil {
		err = renameio.WriteFile(file, text, 0o600)
	}
	if err != nil {
		return "", fmt.Errorf("configuration: %w", err)
	}
	return file, nil
}

// generation returns the generation for a region node's configuration. After a reseed it is the
// new one.
func (f *Fleet) generation(n devfleet.Node) appreport.Generation {
	if g, err := config.ParseGeneration(reseed.Dir(f.paths.node(n)).Generation()); err == nil {
		return g
	}
	return f.plan.Generations[n.Region]
}

func (f *Fleet) config(n devfleet.Node) config.File {
	files, data := f.paths.identity(n.ID()), f.paths.node(n)
	common := config.Common{
		Fleet: devfleet.FleetName, Node: string(n.Name), Locality: string(n.Where()), Data: data, Admin: n.Admin,
		Control: filepath.Join(data, controlFile),
		TLS:     config.TLS{Cert: files.Cert, Key: files.Key, CA: files.CA},
		Log:     config.Log{Level: "info", Format: "text"},
	}
	gossip, grpc := config.Gossip{Listen: n.Gossip, Seeds: f.plan.Seeds(n)}, config.GRPC{Listen: n.GRPC}
	switch n.Role {
	case devfleet.Global:
		brake := "observe"
		if f.cfg.Enforce {
			brake = "enforce"
		}
		return &config.Global{Common: common, Durability: "fsync", Brake: brake, Gossip: gossip, GRPC: grpc}
	case devfleet.Router:
		return &config.Router{
			Common: common, Globals: f.plan.Addresses(devfleet.Global), Routers: f.plan.Addresses(devfleet.Router),
			NoCanary: f.cfg.NoCanary, GRPC: grpc, HTTP: config.Page{Listen: n.HTTP}, Postgres: config.Postgres{Listen: n.Postgres},
		}
	}
	return &config.Region{
		Common: common, Region: string(n.Region), Generation: f.generation(n).String(),
		Durability: "fsync", Schema: f.cfg.Schema, Socket: f.Socket(n), Globals: f.plan.Addresses(devfleet.Global),
		Gossip: gossip, GRPC: grpc, Postgres: config.Postgres{Listen: n.Postgres},
		HTTP: config.HTTP{Listen: n.HTTP}, Checkpoint: config.Checkpoint{Dir: f.copies(n)},
	}
}
