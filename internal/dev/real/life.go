package real

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
)

// member is a node of the plan, with its latest run.
type member struct {
	node    devfleet.Node
	turn    chan struct{}       // held by the caller that starts it
	run     atomic.Pointer[run] // nil before the first start
	starts  atomic.Int32
	program atomic.Pointer[string] // see Install; nil means Config.Binary
}

// run is one start of a node. Its functions may be called more than once.
type run struct {
	node    devfleet.Node
	pid     int
	stop    func()               // asks it to end
	kill    func()               // ends a process at once, or closes the sockets of a node in this process; call stop afterwards
	pause   func(on bool) error  // suspends the process, or resumes it
	metrics *prometheus.Registry // of a node in this process; else nil
	quiet   func()               // stops its propagation probes
	asked   atomic.Bool          // to end, by this package
	ended   chan struct{}        // closed when it has ended
	err     error                // why; set before ended is closed
}

func (r *run) askToEnd() {
	r.asked.Store(true)
	r.stop()
}

func (r *run) isOver() bool {
	select {
	case <-r.ended:
		return true
	default:
		return false
	}
}

var errClosed = errors.New("the fleet is closed")

// How often, and how long, a node waits for a port that is in use.
const (
	maxPortTries = 50
	portPause    = 20 * time.Millisecond
)

// Start starts those of the nodes that do not run. It waits for the end of a node that is
// about to end, but not until the started ones are ready.
func (f *Fleet) Start(ctx context.Context, nodes ...devfleet.Node) error {
	for _, n := range nodes {
		if err := f.start(ctx, f.members[n.String()]); err != nil {
			return fmt.Errorf("start node %v: %w", n, err)
		}
	}
	return f.writeList() // it has the ids of the processes
}

func (f *Fleet) start(ctx context.Context, m *member) error {
	select {
	case m.turn <- struct{}{}:
		defer func() { <-m.turn }()
	case <-f.closing:
		return errClosed
	case <-ctx.Done():
		return ctx.Err()
	}
	if r := m.run.Load(); r != nil {
		if !r.asked.Load() && !r.isOver() {
			return nil
		}
		select {
		case <-r.ended:
		case <-ctx.Done():
			return fmt.Errorf("the previous instance has not stopped: %w", ctx.Err())
		}
	}
	f.ports.release(m.node)
	r, err := f.launch(m.node)
	// A child that is being forked at this moment has the ports that were held,
	// until it runs its program.
	for try := 0; errors.Is(err, syscall.EADDRINUSE) && try < maxPortTries && backoff.Wait(ctx, portPause) == nil; try++ {
		r, err = f.launch(m.node)
	}
	if err != nil {
		return err
	}
	m.starts.Add(1)
	m.run.Store(r)
	f.watching.Go(func() { f.watch(r) })
	return nil
}

func (f *Fleet) launch(n devfleet.Node) (*run, error) {
	ctx, stop := context.WithCancel(context.Background())
	r := &run{node: n, stop: stop, quiet: func() {}, ended: make(chan struct{})}
	launch := f.launchInside
	if f.cfg.Processes {
		launch = f.launchChild
	}
	if err := launch(ctx, r); err != nil {
		stop()
		return nil, err
	}
	return r, nil
}

// watch reports a node that ends before it was told to.
func (f *Fleet) watch(r *run) {
	<-r.ended
	r.stop()
	switch {
	case r.asked.Load():
	case beginsAnew(r.err):
		f.restartAfterReseed(r.node)
	default:
		f.cfg.Progress(fmt.Sprintf("node %v (pid %d) exited: %v; it will not be restarted", r.node, r.pid, r.err))
	}
}

// Stop tells nodes to end, as for maintenance, and waits for them. Those that have
// ended are left alone.
func (f *Fleet) Stop(ctx context.Context, nodes ...devfleet.Node) error {
	return f.end(ctx, nodes, func(*run) {})
}

// Kill ends nodes without a farewell and waits for them. A process is killed
// with SIGKILL. In this process the node's sockets are closed first, so that
// nothing more leaves it, and then it is stopped: what it had not committed is
// lost, what it had not sent is not sent.
func (f *Fleet) Kill(ctx context.Context, nodes ...devfleet.Node) error {
	return f.end(ctx, nodes, func(r *run) { r.kill() })
}

func (f *Fleet) end(ctx context.Context, nodes []devfleet.Node, first func(*run)) error {
	var ending []*run
	for _, n := range nodes {
		if r := f.members[n.String()].run.Load(); r != nil && !r.isOver() {
			r.asked.Store(true)
			first(r)
			r.stop()
			ending = append(ending, r)
		}
	}
	for _, r := range ending {
		select {
		case <-r.ended:
		case <-ctx.Done():
			return fmt.Errorf("stop node %v: %w", r.node, ctx.Err())
		}
	}
	return nil
}

// Pause suspends a node, or resumes it if on is false. The node must be a process of its own.
func (f *Fleet) Pause(n devfleet.Node, on bool) error {
	r := f.members[n.String()].run.Load()
	if r == nil || r.pause == nil {
		return fmt.Errorf("pause node %v: it does not run as a separate process", n)
	}
	return r.pause(on)
}

// PID returns the process of a node that was started.
func (f *Fleet) PID(n devfleet.Node) int { return f.members[n.String()].run.Load().pid }

// Starve suspends a process for 200 ms and lets it run for 4 ms, in turns, until ctx ends. So its
// timers fire late and together, as on a host that is short of processor.
func Starve(ctx context.Context, pid int) {
	for ctx.Err() == nil && syscall.Kill(pid, syscall.SIGSTOP) == nil {
		_ = backoff.Wait(ctx, 200*time.Millisecond) // the loop checks ctx
		_ = syscall.Kill(pid, syscall.SIGCONT)      // fails only if the process is gone
		_ = backoff.Wait(ctx, 4*time.Millisecond)
	}
}

// Down returns the nodes that have ended or were asked to, except those that a person has
// started since.
func (f *Fleet) Down() []devfleet.Node {
	var out []devfleet.Node
	for _, r := range f.runs() {
		if r.isOver() && answers(r.node.GRPC) {
			continue
		}
		if r.asked.Load() || r.isOver() {
			out = append(out, r.node)
		}
	}
	return out
}

// answers reports whether a process listens at an address of this host.
func answers(addr string) bool {
	conn, err := net.DialTimeout("tcp", addr, time.Second)
	if err != nil {
		return false
	}
	conn.Close()
	return true
}

// Ends returns how many times a node has ended.
func (f *Fleet) Ends(n devfleet.Node) int {
	m := f.members[n.String()]
	ends := int(m.starts.Load())
	if r := m.run.Load(); r != nil && !r.isOver() {
		ends--
	}
	return ends
}

// StopProbes stops the propagation probes of the nodes in this process, so
// that a region that nobody writes to does not change.
func (f *Fleet) StopProbes() {
	for _, r := range f.runs() {
		r.quiet()
	}
}
