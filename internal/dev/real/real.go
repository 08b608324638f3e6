// Package real runs a fleet on this machine, with real sockets, certificates and
// databases. Its nodes are all in this process, or each is a process of its own.
//
//	f, err := real.Start(ctx, real.Config{
//		Spec: devfleet.Spec{Regions: []fleet.Region{"iad"}, Workers: 3, Globals: 1, Routers: 1},
//	})
//	if err != nil {
//		return err
//	}
//	defer f.Close()
//	node := f.Plan().In("iad")[0]
//	answer, err := f.Region(node).Status(ctx, &regionv1.StatusRequest{})
//
// [Start] returns once every node is ready. [Open] takes directories, certificates and ports,
// and starts nothing, so a fleet may grow: start some nodes of the plan, and others later.
// The methods Start, Stop, Kill and Pause are for single nodes.
//
// A node that ends by itself is reported and not started again, except after a
// reseed of its region.
package real

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/fault/link"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/host/file/devfile"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/region"
)

// Config of a Fleet. Only Spec is required.
type Config struct {
	Spec      devfleet.Spec
	Dir       *devfile.Dir   // held by the caller; nil takes a new temporary one, which Close removes
	Former    *devfleet.Plan // go on with this plan and the files in Dir; nil clears Dir and makes a new plan
	Processes bool           // each node is a child process, else all are in this one
	Binary    string         // of the child processes; see Build
	Guest     bool           // adds a worker without a daemon
	Enforce   bool           // brakes hold mass withdrawals; otherwise they only observe
	BrakeAge  time.Duration  // apps that leave a region sooner never trip a brake; child processes have their own
	Bare      bool           // child processes run as in production, without simulated links or an injected bug
	NoCanary  bool           // routers send each new row to all regions at once
	Schema    string         // directory of schema files of every region node; empty for none
	Copies    string         // directory for checkpoints of each region's gateways; empty makes none
	CopyChild []string       // arguments of Binary that run the child process of a checkpoint
	Version   string
	Links     *link.Links       // between the nodes; nil makes perfect ones
	Progress  func(line string) // called with messages for a person; nil for no calls

	// Edit may change the configuration of a child process before each start; nil for no changes.
	Edit func(devfleet.Node, config.File)

	// Restore is that of region.Config.
	Restore func(ctx context.Context, from region.Copy, as record.Node, to string) (region.Copy, error)
}

// Fleet starts and ends the nodes of a plan. Its Client asks them. Safe for concurrent use.
type Fleet struct {
	// Set by Open, then constant.
	Client
	paths
	wallClock
	cfg     Config
	ports   *ports
	edge    *identity.Source   // of EdgeTLS
	members map[string]*member // by name of the node
	closing chan struct{}

	listed   atomic.Bool // dev.json was written
	onReseed atomic.Pointer[func(devfleet.Node) func()]
	watching sync.WaitGroup
}

// Open prepares what the nodes need. It starts none of them.
func Open(cfg Config) (*Fleet, error) {
	f := &Fleet{cfg: cfg, ports: newPorts(), members: map[string]*member{}, closing: make(chan struct{})}
	f.conns, f.daemons = map[string]*grpc.ClientConn{}, map[string]*grpc.ClientConn{}
	if f.cfg.Links == nil {
		f.cfg.Links = link.New(link.Config{})
	}
	if f.cfg.Progress == nil {
		f.cfg.Progress = func(string) {}
	}
	if err := f.open(); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// Start is Open and StartAll. The caller closes the fleet, unless there is an error.
func Start(ctx context.Context, cfg Config) (*Fleet, error) {
	f, err := Open(cfg)
	if err != nil {
		return nil, err
	}
	if err := f.StartAll(ctx); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

func (f *Fleet) open() (err error) {
	if f.cfg.Dir == nil {
		if f.paths.temporary, err = os.MkdirTemp("", "firebreak-"); err != nil {
			return fmt.Errorf("prepare the fleet's data directory: %w", err)
		}
		if f.cfg.Dir, err = devfile.Take(f.paths.temporary); err != nil {
			return err
		}
	}
	f.paths.dir = f.cfg.Dir.Path
	if f.cfg.Former != nil {
		f.plan = *f.cfg.Former
	} else if err = f.cfg.Dir.Clear(); err != nil {
		return err
	} else {
		f.plan = devfleet.NewPlan(f.cfg.Spec)
	}
	if err := os.Remove(filepath.Join(f.paths.dir, devfile.Name)); err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("remove the old %s: %w", devfile.Name, err)
	}
	if err := f.Repair(); err != nil { // a former run may have left the bug
		return err
	}
	if f.cfg.Guest {
		f.plan.AddGuest()
	}
	if err := errors.Join(f.ports.assign(f.plan.Nodes), f.ports.assign(f.plan.Guests)); err != nil {
		return err
	}
	if err := f.cfg.Dir.Mark(f.plan); err != nil {
		return err
	}
	if err := f.paths.shortenSockets(f.plan.All()); err != nil {
		return err
	}
	if f.cfg.Processes {
		if _, err := exec.LookPath(f.cfg.Binary); err != nil {
			return fmt.Errorf("find the binary for the nodes: %w", err)
		}
	}
	return f.connect()
}

// connect makes the certificates and a connection to each node. Dialing does no I/O.
func (f *Fleet) connect() (err error) {
	ca, err := f.paths.openAuthority()
	if err != nil {
		return err
	}
	operator, err := f.paths.issue(ca, operatorID)
	if err != nil {
		return err
	}
	if f.edge, err = f.paths.issue(ca, clientID); err != nil {
		return err
	}
	for _, n := range f.plan.All() {
		if _, err := f.paths.issue(ca, n.ID()); err != nil {
			return err
		}
		if err := f.dial(n, operator, f.Socket(n)); err != nil {
			return err
		}
		f.members[n.String()] = &member{node: n, turn: make(chan struct{}, 1)}
		for _, addr := range []string{n.Gossip, n.GRPC} {
			if addr != "" {
				f.cfg.Links.Name(addr, link.Node(n.String()))
			}
		}
	}
	return nil
}

// Close stops every node and waits for its end. The files stay, unless Open made
// their directory.
func (f *Fleet) Close() error {
	close(f.closing)
	for _, m := range f.members {
		m.turn <- struct{}{} // the node cannot be started any more
		if r := m.run.Load(); r != nil {
			r.askToEnd()
		}
	}
	for _, m := range f.members {
		if r := m.run.Load(); r != nil {
			<-r.ended
			f.removeSocket(r.node)
		}
	}
	f.watching.Wait()
	f.ports.releaseAll()
	errs := []error{f.Client.close()}
	if f.paths.temporary != "" && f.cfg.Dir != nil {
		errs = append(errs, f.cfg.Dir.Close())
	}
	return errors.Join(append(errs, f.paths.removeTemporary())...)
}

// removeSocket removes the socket of a node that was killed, unless a person has started the
// node again.
func (f *Fleet) removeSocket(n devfleet.Node) {
	path := f.Socket(n)
	if path == "" {
		return
	}
	conn, err := net.Dial("unix", path)
	if err == nil {
		conn.Close()
	} else if errors.Is(err, syscall.ECONNREFUSED) {
		_ = os.Remove(path) // else the node's next run does
	}
}

// StartAll starts every node, tier by tier, returns once all are ready, and writes
// dev.json.
func (f *Fleet) StartAll(ctx context.Context) error {
	for _, tier := range []devfleet.Role{devfleet.Global, devfleet.Region, devfleet.Router} {
		nodes := f.plan.Of(tier)
		if err := f.Start(ctx, nodes...); err != nil {
			return err
		}
		if tier == devfleet.Global && len(nodes) > 0 {
			if err := f.AddRegions(ctx, nodes[0]); err != nil {
				return err
			}
		}
	}
	if err := f.Start(ctx, f.plan.Guests...); err != nil {
		return err
	}
	if err := f.WaitReady(ctx, f.plan.All()...); err != nil {
		return err
	}
	f.listed.Store(true)
	return f.writeList()
}

// writeList writes dev.json, if all nodes were ready once.
func (f *Fleet) writeList() error {
	if !f.listed.Load() {
		return nil
	}
	op := f.paths.identity(operatorID)
	d := devfile.Dev{Fleet: devfleet.FleetName, Operator: &devfile.Identity{Cert: op.Cert, Key: op.Key, CA: op.CA}}
	for _, r := range f.runs() {
		n, files := r.node, f.paths.identity(r.node.ID())
		d.Nodes = append(d.Nodes, devfile.Node{
			Role: string(n.Role), Region: string(n.Region), Name: string(n.Name), PID: r.pid, DB: f.DB(n),
			Gossip: n.Gossip, GRPC: n.GRPC, Admin: n.Admin, HTTP: n.HTTP, Postgres: n.Postgres, Socket: f.Socket(n),
			Cert: files.Cert, Key: files.Key, CA: files.CA,
		})
	}
	return d.Write(f.paths.dir)
}

// runs returns the latest run of each node that was started, in the order of the plan.
func (f *Fleet) runs() []*run {
	var out []*run
	for _, n := range f.plan.All() {
		if r := f.members[n.String()].run.Load(); r != nil {
			out = append(out, r)
		}
	}
	return out
}

// PIDs returns the processes that the nodes are in, each once, in the order of the plan.
func (f *Fleet) PIDs() []int {
	var out []int
	for _, r := range f.runs() {
		if !slices.Contains(out, r.pid) {
			out = append(out, r.pid)
		}
	}
	return out
}
