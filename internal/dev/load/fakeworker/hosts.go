package fakeworker

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

// Net has the addresses of all machines, and nothing else. Linux answers on each of them
// without any set-up.
var Net = netip.MustParsePrefix("127.64.0.0/10")

// maxStopped bounds the stopped machines that are remembered. One that is forgotten counts
// as one that never ran.
const maxStopped = 50_000

// Hosts are the hosts of all workers as the network sees them. One HTTP listener answers for
// every machine, at an address that only this machine has. It goes on while nodes are down.
//
// A machine that has stopped refuses requests, and says since when its node knows of the
// stop: an edge cannot have heard of it before. Safe for concurrent use.
type Hosts struct {
	// Set by OpenHosts, then constant.
	listener net.Listener
	port     uint16

	mu        sync.Mutex
	machines  map[copyID]*machine
	addressed map[netip.Addr]*machine // the same machines by address
	running   map[copyID]*machine     // those of them that run
	addresses uint32                  // given so far
	stopped   []machine               // as they were when they stopped, the oldest first
	lost      map[devfleet.Place]bool // hosts that do not answer
	drain     time.Duration           // see Drain; zero before
}

// copyID names a machine on one worker. Another worker may have a copy of the machine.
type copyID struct {
	devfleet.Place
	fleet.MachineID
}

type machine struct {
	devfleet.Machine
	addr    netip.Addr
	running bool
	since   time.Time // when it started with its present app, or stopped
	told    time.Time // when its node acknowledged its present state; zero before
}

// OpenHosts opens the listener, on one port of every loopback address. Run answers on it and
// closes it. Close closes one that is not run.
func OpenHosts(ctx context.Context) (*Hosts, error) {
	lc := net.ListenConfig{Control: loopbackOnly}
	lis, err := lc.Listen(ctx, "tcp4", ":0")
	if err != nil {
		return nil, fmt.Errorf("open the listener of the simulated machines: %w", err)
	}
	return &Hosts{
		listener: loopback{lis}, port: netip.MustParseAddrPort(lis.Addr().String()).Port(),
		machines: map[copyID]*machine{}, addressed: map[netip.Addr]*machine{},
		running: map[copyID]*machine{}, lost: map[devfleet.Place]bool{},
	}, nil
}

// loopbackOnly keeps the port off every real network. An old kernel refuses this to
// ordinary users. The listener then refuses connections from elsewhere itself.
func loopbackOnly(_, _ string, conn syscall.RawConn) error {
	return conn.Control(func(fd uintptr) {
		_ = syscall.SetsockoptString(int(fd), syscall.SOL_SOCKET, syscall.SO_BINDTODEVICE, "lo")
	})
}

// loopback accepts only connections to a loopback address.
type loopback struct{ net.Listener }

func (l loopback) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if addr, ok := conn.LocalAddr().(*net.TCPAddr); ok && addr.IP.IsLoopback() {
			return conn, nil
		}
		conn.Close()
	}
}

// Close closes the listener.
func (h *Hosts) Close() error {
	if err := h.listener.Close(); err != nil && !errors.Is(err, net.ErrClosed) {
		return fmt.Errorf("close the listener of the simulated machines: %w", err)
	}
	return nil
}

// Start runs a machine, or goes on with it, and returns its address. It has the same
// address again when it comes back after a stop.
func (h *Hosts) Start(m devfleet.Machine) netip.AddrPort {
	h.mu.Lock()
	defer h.mu.Unlock()
	at := copyID{m.Place, m.ID}
	known := h.machines[at]
	if known == nil {
		h.addresses++
		known = &machine{addr: address(h.addresses)}
		h.machines[at], h.addressed[known.addr] = known, known
	}
	if !known.running || known.App != m.App {
		*known = machine{Machine: m, addr: known.addr, running: true, since: time.Now()}
		h.running[at] = known
	}
	return netip.AddrPortFrom(known.addr, h.port)
}

// address returns the n-th address of Net, from 1. After four million it begins again.
func address(n uint32) netip.Addr {
	n = 1 + (n-1)%(1<<(32-Net.Bits())-2)
	b := Net.Addr().As4()
	b[1], b[2], b[3] = b[1]|byte(n>>16), byte(n>>8), byte(n)
	return netip.AddrFrom4(b)
}

// Stop ends a machine. One that does not run stays as it is.
func (h *Hosts) Stop(at devfleet.Place, id fleet.MachineID) {
	h.mu.Lock()
	defer h.mu.Unlock()
	m := h.machines[copyID{at, id}]
	if m == nil || !m.running {
		return
	}
	m.running, m.since, m.told = false, time.Now(), time.Time{}
	delete(h.running, copyID{at, id})
	h.stopped = append(h.stopped, *m)
	if len(h.stopped) <= maxStopped {
		return
	}
	first := h.stopped[0]
	h.stopped = h.stopped[1:]
	if m := h.addressed[first.addr]; m != nil && !m.running && m.since.Equal(first.since) {
		delete(h.machines, copyID{m.Place, m.ID})
		delete(h.addressed, m.addr)
	}
}

// SetFailing says whether an edge must avoid a machine: its checks fail, or it is about to
// end. It answers all the same.
func (h *Hosts) SetFailing(at devfleet.Place, id fleet.MachineID, failing bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if m := h.machines[copyID{at, id}]; m != nil && m.Failing != failing {
		m.Failing, m.told = failing, time.Time{}
	}
}

// Told says that a worker's node has acknowledged the present state of these machines, or
// of all its machines if none is named.
func (h *Hosts) Told(at devfleet.Place, ids ...fleet.MachineID) {
	h.mu.Lock()
	defer h.mu.Unlock()
	told := func(m *machine) {
		if m != nil && m.told.IsZero() {
			m.told = time.Now()
		}
	}
	for _, id := range ids {
		told(h.machines[copyID{at, id}])
	}
	if len(ids) > 0 {
		return
	}
	for _, m := range h.machines {
		if m.Place == at {
			told(m)
		}
	}
}

// SetLost says whether a worker's host is gone, with all machines on it.
func (h *Hosts) SetLost(at devfleet.Place, lost bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.lost[at] = lost
}

// Drain is for ordinary proxies, whose requests name no app. A stopped machine answers them for
// this long, as on a platform that tells its proxies first. Then it closes their connections.
func (h *Hosts) Drain(d time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.drain = d
}

// Port returns the port of every machine.
func (h *Hosts) Port() uint16 { return h.port }

// Running returns the machines that run on a worker, sorted.
func (h *Hosts) Running(at devfleet.Place) []devfleet.Machine {
	h.mu.Lock()
	defer h.mu.Unlock()
	var out []devfleet.Machine
	for _, m := range h.running {
		if m.Place == at {
			out = append(out, m.Machine)
		}
	}
	slices.SortFunc(out, devfleet.Machine.Compare)
	return out
}

// Serving returns the apps for which an edge must find a machine, with the regions of such
// machines, sorted. Such a machine does not fail, and its node has known that since the time
// that since returns for the region.
func (h *Hosts) Serving(since func(fleet.Region) time.Time) map[fleet.App][]fleet.Region {
	first := map[fleet.Region]map[fleet.App]time.Time{} // when the node knew of the first such machine
	h.mu.Lock()
	for _, m := range h.running {
		if m.Failing || m.told.IsZero() || h.lost[m.Place] {
			continue
		}
		if first[m.Region] == nil {
			first[m.Region] = map[fleet.App]time.Time{}
		}
		if at, ok := first[m.Region][m.App]; !ok || m.told.Before(at) {
			first[m.Region][m.App] = m.told
		}
	}
	h.mu.Unlock()
	apps := map[fleet.App][]fleet.Region{}
	for _, region := range slices.Sorted(maps.Keys(first)) {
		latest := since(region)
		for app, told := range first[region] {
			if !told.After(latest) {
				apps[app] = append(apps[app], region)
			}
		}
	}
	return apps
}

// Judge compares the endpoints that a catalog shows of an app with the starts and stops that nodes
// had acknowledged before the lookup. Machines that fail or are about to end are not judged.
// Lag.Deleted counts only machines that are shown.
func (h *Hosts) Judge(app fleet.App, endpoints []catalog.Endpoint, asked time.Time) (lag devfleet.Lag) {
	h.mu.Lock()
	defer h.mu.Unlock()
	shown := map[copyID]bool{}
	for _, e := range endpoints {
		of := devfleet.MachineOf(e)
		at := copyID{of.Place, of.ID}
		shown[at] = true
		if m := h.machines[at]; m != nil && !m.running {
			lag.CountDelete(m.told, asked, true)
		}
	}
	for at, m := range h.running {
		if m.App == app && !m.Failing {
			lag.CountInsert(m.told, asked, shown[at])
		}
	}
	return lag
}
