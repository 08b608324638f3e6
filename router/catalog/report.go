package catalog

import (
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// Report is what a proxy tells operators about itself.
type Report struct {
	Version         string
	NotReady        bool      // it cannot route yet
	CertificateEnds time.Time // zero if unknown
	Alarms          []Alarm   // routers keep 16, and 1 KiB of each

	// Permanent makes the fleet expect this proxy until an operator takes it out. Otherwise it
	// is expected until Run ends, or for ten minutes after it was last seen. With Config.JoinDir, the join
	// token decides that, and the catalog reports the certificate itself.
	Permanent bool
	MapAge    time.Duration    // how long the proxy has routed by an old map; zero while the map is current
	Metrics   string           // host:port where it serves /metrics to certificates of the fleet; empty for none
	Facts     *clusterv1.Facts // the proxy's disk, crashes and certificate; nil for none. The catalog sets the clock

	// ServesAllApps says that a proxy without Config.Routes serves apps by their names.
	// `firebreak status` then lists those that have no route.
	ServesAllApps bool
}

// Alarm is a problem that needs an operator.
type Alarm struct {
	Kind string // as in docs/reference/alarms.md; empty for any other problem
	Text string // what is wrong, and how to fix it
}

// SetReport replaces the report of this proxy. The router that it follows shows the report
// in `firebreak status`, under the name in the proxy's certificate. r must not be modified
// afterwards.
func (c *Client) SetReport(r Report) {
	next := r.proto()
	servedAllApps := c.servesAllApps.Swap(r.ServesAllApps)
	if proto.Equal(c.report.Swap(next), next) && servedAllApps == r.ServesAllApps {
		return
	}
	wakeup.Send(c.reported)
}

// currentReport returns the report to send now, or nil. A proxy that has set none sends a
// minimal one, so that the fleet expects it.
func (c *Client) currentReport() *routerv1.EdgeReport {
	if c.joined != nil {
		return joinedReport(c.report.Load(), c.identity, time.Now())
	}
	if r := proto.CloneOf(c.report.Load()); r != nil {
		if r.Facts != nil {
			r.Facts.ClockUnixMs = time.Now().UnixMilli() // the report may have waited for a connection
		}
		return r
	}
	if c.cfg.NoCanary || c.cfg.Unlisted {
		return nil
	}
	var minimal Report
	if c.identity != nil {
		minimal.CertificateEnds = c.identity.NotAfter()
	}
	return minimal.proto()
}

// identityChanged returns a channel that is closed when the catalog's own certificate files are
// replaced. It returns nil with Config.TLS.
func (c *Client) identityChanged() <-chan struct{} {
	if c.identity == nil {
		return nil
	}
	return c.identity.Changed()
}

func (r *Report) proto() *routerv1.EdgeReport {
	const maxAlarms, maxText = 16, 1 << 10
	valid := func(s string) string { return strings.ToValidUTF8(s[:min(len(s), maxText)], "") } // or the stream would fail
	out := &routerv1.EdgeReport{
		Version: valid(r.Version), NotReady: r.NotReady, Permanent: r.Permanent, MapAgeMs: r.MapAge.Milliseconds(), Metrics: valid(r.Metrics),
	}
	if _, err := proto.Marshal(r.Facts); err == nil {
		out.Facts = r.Facts
	}
	if !r.CertificateEnds.IsZero() {
		out.CertificateEndsUnixMs = r.CertificateEnds.UnixMilli()
	}
	for _, a := range r.Alarms[:min(len(r.Alarms), maxAlarms)] {
		out.Alarms, out.AlarmKinds = append(out.Alarms, valid(a.Text)), append(out.AlarmKinds, valid(a.Kind))
	}
	return out
}
