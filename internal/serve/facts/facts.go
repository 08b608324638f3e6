// Package facts measures what a process of any role reports about itself: its disk, its
// crashes, its certificate, the certificates that call it, and the peers that it hears.
// Package alarm decides which facts are alarms.
//
// Only New, Run and StoppedCleanly touch the disk. Facts returns the latest measurements, so
// it answers while the disk hangs.
package facts

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
)

// window is the time over which crashes and the deaths of peers are counted.
const window = alarm.CountWindow

// Config configures a Monitor.
type Config struct {
	Identity  *identity.Source           // required
	Data      string                     // the data directory; empty for none
	Address   string                     // host:port that clients dial; empty for none
	Gossip    func() string              // returns the advertised gossip address; nil for roles that do not gossip
	Databases func() []Database          // returns the open databases; nil for none
	Actions   func() []*clusterv1.Action // returns the operators' latest actions; nil for none
	Logger    *slog.Logger               // nil discards
	Metrics   prometheus.Registerer      // nil leaves metrics unregistered

	Duplicates func() []*clusterv1.Duplicate // returns the names that two nodes have claimed; needs Gossip; nil for none
}

// Monitor has the facts of one process. Safe for concurrent use.
type Monitor struct {
	Callers Callers // pass it to the process's rpc.Server
	Peers   Peers   // tell it of each change of a peer

	// Set by New, then constant.
	cfg     Config
	started time.Time
	disk    *disk // nil without a data directory
	crashes crashes
}

// New reads how the process ended last time. It writes nothing.
func New(cfg Config) (*Monitor, error) {
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	m := &Monitor{cfg: cfg, started: time.Now()}
	if cfg.Data != "" {
		m.disk, m.crashes = newDisk(cfg), readCrashes(cfg.Data, m.started)
	}
	if cfg.Metrics != nil {
		if err := cfg.Metrics.Register(gauges{m}); err != nil {
			return nil, fmt.Errorf("metrics: %w", err)
		}
	}
	return m, nil
}

// Run records this start, and tests the disk until ctx ends. It returns nil.
func (m *Monitor) Run(ctx context.Context) error {
	if m.disk == nil {
		<-ctx.Done()
		return nil
	}
	if err := m.crashes.markRunning(m.cfg.Data); err != nil {
		m.cfg.Logger.Warn("cannot write the crash marker: crashes will not be counted", "err", err)
	}
	m.disk.run(ctx)
	return nil
}

// StoppedCleanly records that the process ends on purpose, so that its next start counts no
// crash. Call it after Run has returned.
func (m *Monitor) StoppedCleanly() {
	if m.disk == nil {
		return
	}
	if err := os.RemoveAll(filepath.Join(m.cfg.Data, runningFile)); err != nil {
		m.cfg.Logger.Warn("cannot record a clean stop: the next start will count it as a crash", "err", err)
	}
}

// Facts returns the facts of the process, with the alarms that its role has raised.
func (m *Monitor) Facts(raised alarm.Findings) *clusterv1.Facts {
	if m.cfg.Identity.IsRevoked() {
		raised = append(alarm.Findings{alarm.NewFinding(alarm.CertificateRevoked, nil)}, raised...)
	}
	f := m.host()
	f.Callers, f.Alarms = m.Callers.expiring(time.Now()), raised.Proto()
	if m.cfg.Gossip != nil {
		f.Gossip = m.Peers.gossip(m.cfg.Gossip(), time.Now())
	}
	if m.cfg.Duplicates != nil {
		f.Gossip.Duplicates = m.cfg.Duplicates()
	}
	if m.cfg.Actions != nil {
		f.Actions = m.cfg.Actions()
	}
	return f
}

// host returns the facts about the disk, the crashes and the process's own certificate.
func (m *Monitor) host() *clusterv1.Facts {
	now := time.Now()
	return &clusterv1.Facts{
		ClockUnixMs: now.UnixMilli(), StartedUnixMs: m.started.UnixMilli(), Crashes: m.crashes.recent(now),
		Disk: m.Disk(), Certificate: m.cfg.Identity.Facts(m.cfg.Address),
	}
}

// Disk returns the facts about the disk, or nil without a data directory.
func (m *Monitor) Disk() *clusterv1.Disk {
	if m.disk == nil {
		return nil
	}
	return m.disk.facts()
}

// TestDisk has the disk tested now, instead of within ten seconds. It does not wait for the result.
func (m *Monitor) TestDisk() {
	if m.disk != nil {
		wakeup.Send(m.disk.wanted)
	}
}

// Alarms describes what is wrong with the disk, the crashes and the certificate. It is cheap
// enough for every request to /readyz.
func (m *Monitor) Alarms() []string { return alarm.FindingsOf(m.host()).Texts() }

// Started returns the time of start that Facts gives.
func (m *Monitor) Started() time.Time { return m.started }
