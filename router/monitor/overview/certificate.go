package overview

import (
	"fmt"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/monitor/health"
)

// Runway says how long the fleet would run on with all global nodes down, which renew the
// certificates.
type Runway struct {
	EndsMS     int64  `json:"ends_unix_ms"` // the first expiry among the processes that renew their certificates
	Process    string `json:"process"`      // whose certificate that is
	GlobalDown bool   `json:"global_down"`  // no global node answers
}

// runwayOf counts the processes that answer and have joined; nil if there are none. A global node that
// is down has no deadline, because it replaces an expired certificate itself.
func runwayOf(v *health.View) *Runway {
	var first alarm.Process
	globalDown := true
	for _, p := range v.Processes {
		globalDown = globalDown && !(p.Role == alarm.RoleGlobal && p.Answers)
		counts := p.Joined && p.Answers && p.CertificateEnds > v.At.UnixMilli()
		if counts && (first.Name == "" || p.CertificateEnds < first.CertificateEnds) {
			first = p.Process
		}
	}
	if first.Name == "" {
		return nil
	}
	return &Runway{first.CertificateEnds, first.Path(), globalDown}
}

// Text returns the runway as one sentence.
func (r *Runway) Text(now time.Time) string {
	ends := time.UnixMilli(r.EndsMS)
	format := "With all global nodes down, the fleet would keep running for %s: the certificate of %s expires first, at %s."
	if r.GlobalDown {
		format = "NO GLOBAL NODE ANSWERS. The fleet can keep running for %s: the certificate of %s expires first, at %s."
	}
	return fmt.Sprintf(format, spanText(ends.Sub(now)), r.Process, ends.UTC().Format(time.RFC3339))
}

// spanText rounds a time down to its largest unit that it has at least twice.
func spanText(d time.Duration) string {
	const day = 24 * time.Hour
	switch {
	case d >= 2*day:
		return fmt.Sprintf("%d days", d/day)
	case d >= 2*time.Hour:
		return fmt.Sprintf("%d hours", d/time.Hour)
	case d >= 2*time.Minute:
		return fmt.Sprintf("%d minutes", d/time.Minute)
	}
	return fmt.Sprintf("%d s", max(0, d/time.Second))
}

func (r *Runway) proto() *routerv1.Runway {
	if r == nil {
		return nil
	}
	return &routerv1.Runway{EndsUnixMs: r.EndsMS, Process: r.Process, GlobalDown: r.GlobalDown}
}

// RunwayFromProto reads the runway in a router's answer, which may be nil.
func RunwayFromProto(m *routerv1.Runway) *Runway {
	if m == nil {
		return nil
	}
	return &Runway{m.GetEndsUnixMs(), m.GetProcess(), m.GetGlobalDown()}
}

// certificates returns all processes with their certificates, and without their statuses.
func (f *Fleet) certificates() *routerv1.FleetResponse {
	out := &routerv1.FleetResponse{Complete: f.Complete, Certificates: true}
	add := func(p *routerv1.Process, status any) {
		if s, ok := status.(interface{ GetFacts() *clusterv1.Facts }); ok {
			p.Certificate = fingerprintsOf(s.GetFacts().GetCertificate())
		}
		out.Processes = append(out.Processes, p)
	}
	for _, n := range f.Nodes {
		add(n.proto(), n.Status)
	}
	for _, e := range f.Edges {
		add(e.proto(), e.Report)
	}
	return out
}

// fingerprintsOf returns the expiry and the fingerprints of a certificate; nil if it has none, or if
// they exceed their limits.
func fingerprintsOf(c *clusterv1.Certificate) *clusterv1.Certificate {
	isLong := func(fingerprint string) bool { return len(fingerprint) > 2*identity.FingerprintBytes }
	trusted := c.GetAuthorities()
	if len(trusted) == 0 || len(trusted) > identity.MaxAuthorities || slices.ContainsFunc(trusted, isLong) ||
		isLong(c.GetAuthority()) || isLong(c.GetIssuingKey()) {
		return nil
	}
	return &clusterv1.Certificate{
		NotAfterUnixMs: c.GetNotAfterUnixMs(), Authority: c.GetAuthority(), Authorities: trusted, IssuingKey: c.GetIssuingKey(),
		FollowsRevocations: c.GetFollowsRevocations(),
	}
}
