package worker_test

import (
	"fmt"
	"net"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/loopback"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/internal/testkit/exectest"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/nodetest"
	"github.com/firebreak-dev/firebreak/region/worker"
	"github.com/firebreak-dev/firebreak/region/worker/check"
)

// program is whatever listens at one port.
type program struct {
	*testing.T
	at       *net.TCPAddr
	status   atomic.Int32 // of its answers
	listener net.Listener
	node     *nodetest.Node
}

func startProgram(t *testing.T) *program {
	p := &program{T: t, at: &net.TCPAddr{IP: net.ParseIP(loopback.Host())}, node: nodetest.New()}
	p.listen(http.StatusOK)
	t.Cleanup(func() { p.listener.Close() })
	return p
}

func (p *program) listen(status int) {
	p.Helper()
	p.status.Store(int32(status))
	listener, err := net.ListenTCP("tcp", p.at)
	if err != nil {
		p.Fatal(err)
	}
	p.listener = listener
	p.at = listener.Addr().(*net.TCPAddr)
	go http.Serve(listener, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(int(p.status.Load()))
	}))
}

func (p *program) machine() worker.Machine {
	return worker.Machine{
		ID: "a", App: "web", Addresses: []string{p.at.IP.String()}, Services: []worker.Service{{Port: p.at.Port}},
		Check: check.Check{Kind: check.HTTP, Interval: 100 * time.Millisecond, Timeout: time.Minute},
	}
}

// await waits until the node's row is as described, and is a last resort or not.
func (p *program) await(want string, isLastResort bool) {
	p.Helper()
	exectest.Poll{Within: time.Minute, Every: 20 * time.Millisecond}.Until(p.T, want, func() error {
		rows := p.node.Rows()
		for _, row := range rows {
			traits := trait.Of(row.Metadata)
			if describe(rows) == want && traits.IsLastResort() == isLastResort && traits.Unready != isLastResort {
				return nil
			}
		}
		return fmt.Errorf("the node has %v", rows)
	})
}

func TestFailingMachineIsALastResortOnlyIfItsPortHasStayedOpen(t *testing.T) {
	t.Parallel()
	p := startProgram(t)
	from := (&source{name: "test"}).set(p.machine())
	cfg := worker.Config{Node: p.node, Sources: []worker.Source{from.verified()}}
	_, stop := run(t, cfg)
	p.await("a started passing HTTP 200", true)
	p.status.Store(http.StatusInternalServerError)
	p.await("a started failing HTTP 500", true)

	t.Log("it crashes, and another program takes its port")
	p.listener.Close()
	p.await("a started failing connection refused", false)
	p.listen(http.StatusNotFound)
	p.await("a started failing HTTP 404", false)

	t.Log("a restart of the daemon forgets nothing, and neither does a new name")
	stop()
	p.status.Store(http.StatusForbidden)
	run(t, cfg)
	p.await("a started failing HTTP 403", false)
	renamed := with(p.machine(), func(m *worker.Machine) { m.ID = "b" })
	from.set(renamed)
	p.await("b started failing HTTP 403", false)

	t.Log("a check that passes ends it")
	p.status.Store(http.StatusOK)
	p.await("b started passing HTTP 200", true)
}

func TestNewInstanceIsALastResortAgain(t *testing.T) {
	t.Parallel()
	p := startProgram(t)
	from := (&source{name: "own"}).set(p.machine())
	run(t, worker.Config{Node: p.node, Sources: []worker.Source{from.Source()}})
	p.await("a started passing HTTP 200", true)
	p.listener.Close()
	p.await("a started failing connection refused", false)
	p.listen(http.StatusInternalServerError)
	p.await("a started failing HTTP 500", false)
	from.set(with(p.machine(), func(m *worker.Machine) { m.Instance = "2" }))
	p.await("a started failing HTTP 500", true)
}

// The source runs the check, and the port is taken before anybody finds it closed.
func TestPortThatChangesHandsAtOnceHasNotStayedOpen(t *testing.T) {
	play(t, func(s *scene) {
		at := &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}
		closePort := func() error { return nil }
		takePort := func() {
			closePort()
			listener, err := net.ListenTCP("tcp", at)
			if err != nil {
				s.Fatal(err)
			}
			at = listener.Addr().(*net.TCPAddr)
			closePort = listener.Close
		}
		takePort()
		defer func() { closePort() }()
		from := (&source{name: "agent"}).set(withHealth(web("a", at.Port), worker.Passing))
		s.start(from.verified())
		for i, step := range []struct {
			taken        bool
			after        time.Duration
			health       worker.Health
			isLastResort bool
		}{
			{false, 10 * time.Second, worker.Failing, true},
			{true, 2 * time.Second, worker.Failing, false}, // while it fails
			{false, time.Hour, worker.Failing, false},
			{false, time.Second, worker.Passing, true},
			{true, 20 * time.Second, worker.Failing, false}, // before it fails
			{false, time.Second, worker.Passing, true},
			{false, time.Second, worker.Failing, true},
			{false, time.Minute, worker.Passing, true},
			{true, 2 * time.Minute, worker.Failing, true}, // a restart that its check has survived
		} {
			if step.taken {
				takePort()
			}
			time.Sleep(step.after)
			from.set(withHealth(web("a", at.Port), step.health))
			synctest.Wait()
			if row := s.node.Rows()["a"]; trait.Of(row.Metadata).IsLastResort() != step.isLastResort {
				s.Errorf("step %d: %v", i, row)
			}
		}
	})
}
