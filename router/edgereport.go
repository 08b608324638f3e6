package router

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"unicode"

	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/fleet/trouble"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

const (
	maxEdgeAlarms   = 16
	maxAlarmBytes   = 1 << 10
	maxVersionBytes = 64
	maxReportsBytes = 256 << 10 // of all edges in one status; the answer of Fleet has that of every router
)

// edgeKinds are the kinds of alarms that a client may report. With other kinds it could
// raise the alerts of regions.
var edgeKinds = []trouble.Kind{trouble.Template, trouble.XDS, trouble.Certificate, trouble.BadCertificate}

// boundedReport returns a client's report within the limits, under the name in the client's
// certificate.
func boundedReport(ctx context.Context, r *routerv1.EdgeReport) *routerv1.EdgeReport {
	var alarms trouble.Alarms
	for _, a := range trouble.ParseAlarms(r.GetAlarms(), r.GetAlarmKinds()) {
		if !slices.Contains(edgeKinds, a.Kind) {
			a.Kind = trouble.Other
		}
		if len(alarms) < maxEdgeAlarms {
			alarms.Add(a.Kind, oneLine(a.Text, maxAlarmBytes))
		}
	}
	id, _ := rpc.PeerID(ctx)
	return &routerv1.EdgeReport{
		Name: id.Name, Version: oneLine(r.GetVersion(), maxVersionBytes), Alarms: alarms.Texts(), AlarmKinds: alarms.Kinds(),
		CertificateEndsUnixMs: r.GetCertificateEndsUnixMs(), NotReady: r.GetNotReady(),
	}
}

// oneLine returns a copy of at most limit bytes of a text, without control characters.
func oneLine(text string, limit int) string {
	return strings.Clone(strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return ' '
		}
		return r
	}, strings.ToValidUTF8(text[:min(len(text), limit)], "")))
}

// edgeReports returns the reports of the clients, as many as fit: first those with alarms.
func (s *service) edgeReports() (out []*routerv1.EdgeReport) {
	for _, r := range s.reports.Range {
		out = append(out, r.(*routerv1.EdgeReport))
	}
	quiet := func(r *routerv1.EdgeReport) int { return 1 - min(1, len(r.GetAlarms())) }
	slices.SortFunc(out, func(a, b *routerv1.EdgeReport) int {
		return cmp.Or(quiet(a)-quiet(b), cmp.Compare(a.GetName(), b.GetName()))
	})
	size := 0
	for i, r := range out {
		if size += proto.Size(r); size > maxReportsBytes {
			return out[:i]
		}
	}
	return out
}
