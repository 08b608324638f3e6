package catalog

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
	"github.com/firebreak-dev/firebreak/internal/host/file/statefile"
	"github.com/firebreak-dev/firebreak/internal/host/network"
	"github.com/firebreak-dev/firebreak/router/catalog/core"
	"github.com/firebreak-dev/firebreak/router/catalog/internal/probe"
)

// findingsFile is in Config.Dir. It keeps a restart from giving traffic back to a stranger.
const findingsFile = "catalog.findings"

// probeQueue is the size of the queues of attempts and results: several seconds of the budget. If the
// first is full, an attempt is dropped. If the second is, a result waits.
const probeQueue = 1024

// probeLink opens the connections that the core asks for. It is zero in a catalog that does not probe.
type probeLink struct {
	probes  *core.Probes
	metrics *metrics
	logger  *slog.Logger

	attempts chan probe.Attempt
	results  chan probeResult
	connect  func(ctx context.Context, address string, timeout time.Duration) error
	timer    *time.Timer
	file     *statefile.Writer // nil without Config.Dir
}

type probeResult struct {
	attempt probe.Attempt
	outcome probe.Outcome
	ended   time.Time
}

var outcomeNames = [...]string{probe.NotTried: "not_tried", probe.Open: "open", probe.Refused: "refused", probe.NoAnswer: "no_answer"}

func (c Config) probes() bool { return !c.NoProbes && (c.ProbeMachines || c.Home != "") }

func openProbes(c *Client) probeLink {
	l := probeLink{
		probes: c.core.Probes, metrics: c.metrics, logger: c.cfg.Logger,
		attempts: make(chan probe.Attempt, probeQueue), results: make(chan probeResult, probeQueue),
		connect: network.Probe, timer: time.NewTimer(0),
	}
	l.probes.Start(c.cfg.routers().Current, isLocal, time.Now())
	// The other addresses in a fleet on one host may be invented, as in a demo or a test.
	l.probes.LoopbackOnly = c.core.Place.OneHost && !c.cfg.ProbeMachines
	if c.cfg.Dir != "" {
		l.file = c.files.changeWriter(findingsFile)
		c.files.read(findingsFile, l.probes.Load, slog.LevelWarn, "cannot read what the probes of ports had found: starting without it")
	}
	return l
}

// wait returns once the findings are saved.
func (l *probeLink) wait() {
	if l.file != nil {
		<-l.file.Idle()
	}
}

// due returns a channel that receives when step has something to do.
func (l *probeLink) due() <-chan time.Time {
	if l.timer == nil {
		return nil
	}
	return l.timer.C
}

// step starts the probes that are due, and saves and logs what they have found.
func (l *probeLink) step() {
	if l.timer == nil {
		return
	}
	attempts, again := l.probes.Next(time.Now())
	l.timer.Reset(time.Until(again))
	for _, a := range attempts {
		select {
		case l.attempts <- a:
		default:
			l.metrics.probes.WithLabelValues(outcomeNames[probe.NotTried]).Inc()
		}
	}
	if !l.probes.TakeChanged() {
		return
	}
	machines, closedPaths := l.probes.Findings()
	l.metrics.demoted.Set(float64(machines))
	l.metrics.closedPaths.Set(float64(closedPaths))
	l.logger.Info("the findings of the probes have changed", "unreachable_machines", machines, "closed_paths", closedPaths)
	if l.file != nil {
		l.file.Offer(l.probes.Encode())
	}
}

// finish passes a result to the core, and those that wait behind it.
func (l *probeLink) finish(r probeResult) {
	for left := len(l.results); ; left-- {
		l.metrics.probes.WithLabelValues(outcomeNames[r.outcome]).Inc()
		l.probes.Done(r.attempt, r.outcome, r.ended)
		if left == 0 {
			return
		}
		r = <-l.results
	}
}

// run opens connections until ctx ends, and returns nil.
func (l *probeLink) run(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	for {
		select {
		case <-ctx.Done():
			return nil
		case a := <-l.attempts:
			running.Go(func() {
				outcome := outcomeOf(l.connect(ctx, a.Address, patience.ProbeAnswer))
				select {
				case l.results <- probeResult{a, outcome, time.Now()}:
				case <-ctx.Done():
				}
			})
		}
	}
}

// ownFaults are the errors that say nothing about the network.
var ownFaults = []error{context.Canceled, syscall.EMFILE, syscall.ENFILE, syscall.ENOBUFS, syscall.ENOMEM, syscall.EADDRNOTAVAIL}

func outcomeOf(err error) probe.Outcome {
	switch {
	case err == nil, errors.Is(err, syscall.ECONNRESET):
		return probe.Open
	case errors.Is(err, syscall.ECONNREFUSED):
		return probe.Refused
	case slices.ContainsFunc(ownFaults, func(fault error) bool { return errors.Is(err, fault) }):
		return probe.NotTried
	}
	return probe.NoAnswer
}

// isLocal reports whether this host has an address. It sends nothing, and needs no netlink socket, which
// the edge's systemd unit forbids.
func isLocal(address netip.Addr) bool {
	if address.IsLoopback() {
		return true
	}
	conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(address, 9)))
	if err != nil {
		return false
	}
	defer conn.Close()
	return conn.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap() == address
}
