package clientwatch

import (
	"net/netip"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/evidence"
	"github.com/firebreak-dev/firebreak/internal/host/terminal/printable"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

const (
	maxProbeFindings = 200
	maxClosedPaths   = 100
)

// probeFindings are the findings that a client may report. The others are a region's to make.
var probeFindings = []evidence.Finding{evidence.Unreachable, evidence.Refused, evidence.Dead}

// pathCauses are the causes that a closed path may have.
var pathCauses = []endpoint.Cause{"", endpoint.ClearText, endpoint.HomeAddress}

// boundedFindings returns the valid findings of a report within the limits, and the number of all.
func boundedFindings(r *routerv1.EdgeReport) (out []*routerv1.ProbeFinding, count uint32) {
	all := r.GetProbeFindings()
	for _, f := range all[:min(len(all), maxProbeFindings)] {
		found := evidence.Named(f.GetFinding())
		address, err := netip.ParseAddr(f.GetAddress())
		if err != nil || address.Zone() != "" || !slices.Contains(probeFindings, found) { // a zone is any text
			continue
		}
		out = append(out, &routerv1.ProbeFinding{
			Region: printable.Clip(f.GetRegion(), maxWordBytes), Worker: printable.Clip(f.GetWorker(), maxWordBytes),
			Machine: printable.Clip(f.GetMachine(), maxNameBytes), Address: address.String(), Finding: found.Name(),
		})
	}
	return out, max(r.GetProbeFindingCount(), uint32(len(all)))
}

// boundedPaths returns the valid paths within the limits, at most one for each region and cause.
func boundedPaths(all []*routerv1.ClosedPath) (out []*routerv1.ClosedPath) {
	for _, p := range all[:min(len(all), maxClosedPaths)] {
		region := printable.Clip(p.GetRegion(), maxWordBytes)
		isRepeated := slices.ContainsFunc(out, func(o *routerv1.ClosedPath) bool { return o.GetRegion() == region && o.GetCause() == p.GetCause() })
		socket, err := netip.ParseAddrPort(p.GetAddress())
		if err != nil || socket.Addr().Zone() != "" || isRepeated || !slices.Contains(pathCauses, endpoint.Cause(p.GetCause())) {
			continue
		}
		out = append(out, &routerv1.ClosedPath{
			Region: region, App: printable.Clip(p.GetApp(), maxWordBytes), Worker: printable.Clip(p.GetWorker(), maxWordBytes),
			Address: socket.String(), Refused: p.GetRefused(), HostAnswers: p.GetHostAnswers(), Cause: p.GetCause(),
		})
	}
	return out
}
