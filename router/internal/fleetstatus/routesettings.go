package fleetstatus

import (
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

const maxSettingsBytes = 1 << 20

// RouteSettings names the settings files of all edges but one. An edge counts with its last report until it leaves the
// roster, because its proxy may serve without it. Those of a home come first, so that no other region displaces them.
func (m *Monitor) RouteSettings(except, home string) (*routerv1.ListRouteSettingsResponse, error) {
	last := m.Last()
	if last == nil {
		return nil, status.Error(codes.Unavailable, "this router has just started")
	}
	reports := m.cfg.EdgeReports() // these are newer than the snapshot
	for _, e := range last.Fleet.Edges {
		reports = append(reports, &routerv1.EdgeReport{Name: e.Name, Place: &routerv1.Place{Home: e.Home}, Facts: e.Report.GetFacts()})
	}
	abroad := func(r *routerv1.EdgeReport) bool { return r.GetPlace().GetHome() != home }
	out := &routerv1.ListRouteSettingsResponse{}
	known := map[string]bool{except: true}
	listed := map[[2]string]bool{}
	size := 0
	for _, r := range append(slices.DeleteFunc(slices.Clone(reports), abroad), reports...) {
		if known[r.GetName()] || r.GetFacts().GetRouteSettings() == nil {
			continue
		}
		known[r.GetName()] = true
		for _, pattern := range r.GetFacts().GetRouteSettings().GetFiles() {
			file := &routerv1.EdgeSettingsFile{Pattern: pattern, Edge: r.GetName(), Home: r.GetPlace().GetHome()}
			if key := [2]string{pattern, file.Home}; !listed[key] && size < maxSettingsBytes {
				listed[key] = true
				size += proto.Size(file)
				out.Files = append(out.Files, file)
			}
		}
	}
	for _, e := range last.Fleet.Edges {
		if !known[e.Name] {
			out.UnknownEdges = append(out.UnknownEdges, e.Name)
		}
	}
	return out, nil
}
