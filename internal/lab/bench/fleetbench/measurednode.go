package fleetbench

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/lab/bench"
	"github.com/firebreak-dev/firebreak/internal/lab/fakepeer"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// These are the targets for a node among 255 peers.
const (
	catchUpTarget     = 2   // seconds from its start
	startCPUTarget    = 2   // seconds
	largeRestTarget   = 1.5 // % of a CPU
	largeMemoryTarget = 100 // MB
)

// measuredNode is one node that joins a running region.
type measuredNode struct {
	processes
	run  *bench.Run
	size peersSize
	node devfleet.Node

	connected    func(context.Context) (int, error) // counts its peers
	traffic      func() (fakepeer.Traffic, error)
	trafficOfAll bool // traffic is the mean of all nodes, which says nothing about a start
}

// measure starts the node on an empty disk, restarts it, and lets it rest.
func (m *measuredNode) measure(ctx context.Context) error {
	if err := m.measureStart(ctx, "first start"); err != nil {
		return err
	}
	if err := publish(ctx, m.Daemon(m.node), machinesOfWorker(m.size.peers)...); err != nil {
		return err
	}
	if err := errors.Join(m.Stop(ctx, m.node), os.Remove(m.log())); err != nil {
		return err
	}
	if err := m.measureStart(ctx, "restart"); err != nil {
		return err
	}
	if err := errors.Join(pause(ctx, m.size.settle), m.measureRest(ctx)); err != nil {
		return err
	}
	return await(ctx, "all machines and peers", func() error { return m.checkComplete(ctx) })
}

func (m *measuredNode) log() string { return filepath.Join(m.Dir(), m.node.String(), "log") }

// caughtUp reads the node's log, because asking the node would add to its cost.
func (m *measuredNode) caughtUp() error {
	log, err := os.ReadFile(m.log())
	if err == nil && !bytes.Contains(log, []byte("caught up with the region after starting")) {
		return errors.New("its log does not say that it has caught up")
	}
	return err
}

func (m *measuredNode) connectedToAll(ctx context.Context) error {
	count, err := m.connected(ctx)
	if err == nil && count != m.size.peers {
		return fmt.Errorf("it is connected to %d of %d peers", count, m.size.peers)
	}
	return err
}

func (m *measuredNode) measureStart(ctx context.Context, name string) error {
	before, err := m.traffic()
	if err != nil {
		return err
	}
	began := time.Now()
	if err := m.Start(ctx, m.node); err != nil {
		return err
	}
	if err := await(ctx, "the node to catch up", m.caughtUp); err != nil {
		return err
	}
	caughtUp := time.Since(began)
	if err := await(ctx, "the node's connections", func() error { return m.connectedToAll(ctx) }); err != nil {
		return err
	}
	joined := time.Since(began)
	if err := pause(ctx, m.size.start-joined); err != nil {
		return err
	}
	after, err := m.read()
	if err != nil {
		return err
	}
	m.run.Count(name+": until it is caught up", caughtUp.Seconds(), "s", bench.AtMost(catchUpTarget))
	m.run.Count(name+": CPU time", after.cpu.Seconds(), "s", bench.AtMost(startCPUTarget))
	m.run.Note("%s: caught up and connected to all peers after %.1f s; after %.0f s it has %.0f MB, and had at most %.0f MB with its program",
		name, joined.Seconds(), after.at.Sub(began).Seconds(), after.memoryMB, float64(after.peakBytes)/(1<<20))
	if !m.trafficOfAll {
		m.run.Note("%s: it receives and sends %.1f MB in %d packets", name, float64(after.Bytes-before.Bytes)/1e6, after.Packets-before.Packets)
	}
	return nil
}

func (m *measuredNode) measureRest(ctx context.Context) error {
	before, err := m.read()
	if err = errors.Join(err, pause(ctx, m.size.rest)); err != nil {
		return err
	}
	after, err := m.read()
	if err != nil {
		return err
	}
	seconds := after.at.Sub(before.at).Seconds()
	m.run.Count("at rest: CPU", 100*(after.cpu-before.cpu).Seconds()/seconds, "%", bench.AtMost(largeRestTarget))
	m.run.Count("at rest: memory", after.memoryMB, "MB", bench.AtMost(largeMemoryTarget))
	m.run.Note("at rest among %d peers: it receives and sends %.1f kB/s in %.1f packets a second, and has %d descriptors", m.size.peers,
		float64(after.Bytes-before.Bytes)/1e3/seconds, float64(after.Packets-before.Packets)/seconds, after.descriptors)
	return nil
}

// checkComplete returns an error unless the node is caught up, has all machines, and is connected to all peers.
func (m *measuredNode) checkComplete(ctx context.Context) error {
	status, err := m.Region(m.node).Status(ctx, &regionv1.StatusRequest{})
	switch want := uint64(machinesEach * (m.size.peers + 1)); {
	case err != nil:
		return err
	case !status.GetFit():
		return fmt.Errorf("it is not caught up: %s", status.GetUnfitBecause())
	case status.GetMachines() != want:
		return fmt.Errorf("it has %d of %d machines", status.GetMachines(), want)
	}
	return m.connectedToAll(ctx)
}

// nodeReading is what a node has used so far.
type nodeReading struct {
	usage
	fakepeer.Traffic
}

func (m *measuredNode) read() (r nodeReading, err error) {
	if r.usage, err = usageOf(m.PID(m.node)); err != nil {
		return r, err
	}
	r.Traffic, err = m.traffic()
	return r, err
}
