package web

import (
	"cmp"
	"context"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/internal/serve/httpapi"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/ownquery"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

// target is one entry of the format that Prometheus reads.
type target struct {
	Targets []string          `json:"targets"`
	Labels  map[string]string `json:"labels"`
}

// nodeTargets lists the address of each process's metrics, which for a node is that of its gRPC.
// Processes that are down stay in the list until they are taken out, so that alerts can name them.
func (h *handler) nodeTargets(w http.ResponseWriter, r *http.Request) {
	p, err := h.Snapshot(r.Context(), 0)
	if err != nil {
		httpapi.Fail(w, err)
		return
	}
	out := []target{}
	for _, r := range p.Fleet.Regions {
		if !r.MembersComplete { // after an error Prometheus keeps the targets it has
			httpapi.Fail(w, status.Errorf(codes.Unavailable, "this router has not received the node list of region %s yet: try again later", r.Name))
			return
		}
	}
	for _, n := range p.Fleet.Nodes {
		if n.State == overview.Joining {
			continue
		}
		if n.GRPC == "" { // the address is unknown, but the node must stay a target so that alerts can name it
			n.GRPC = strings.TrimSuffix(n.Name+"."+n.Region, ".") + ".invalid:443"
		}
		labels := map[string]string{"role": n.Role, "node": n.Name, "__scheme__": "https"}
		if n.Region != "" {
			labels["region"] = n.Region
		}
		out = append(out, target{[]string{n.GRPC}, labels})
	}
	httpapi.Answer(w, append(out, edgeTargets(p.Fleet)...), nil)
}

// isCopy is true of a replica's copy of a pod. Its labels must not name the replica, or each change of
// the shown replica would begin new time series.
const isCopy = `iif(json_valid(m.metadata), json_type(m.metadata, '$.firebreak.shared'), NULL) = 'true'`

const targetSQL = `SELECT m.app, iif(` + isCopy + `, '` + trait.SharedWorker + `', m.worker),
iif(` + isCopy + `, replace(m.id, '.' || m.worker || '.', '.` + trait.SharedWorker + `.'), m.id),
json_extract(m.addresses, '$[0]'), json_extract(s.value, '$.port')
FROM fleet_current m, json_each(m.services) s WHERE json_extract(s.value, '$.name') = ? AND m.state = 'started' AND m.addresses <> '[]'
ORDER BY m.worker, m.id, 5`

// machineTargets lists the machines that have a port with the requested service name. For a
// region that does not answer it lists the last known ones. If there are none it fails, so that
// Prometheus keeps the targets it has.
func (h *handler) machineTargets(ctx context.Context, r *http.Request) (any, error) {
	service := cmp.Or(r.URL.Query().Get("service"), "metrics")
	found, parts := map[string][]target{}, []coverage.Part(nil)
	req := &routerv1.QueryRequest{Sql: targetSQL, Args: []*clusterv1.Value{{Kind: &clusterv1.Value_Text{Text: []byte(service)}}}}
	err := h.Query(req, httpapi.SendTo(ownquery.Mark(ctx), func(resp *routerv1.QueryResponse) error {
		for _, row := range resp.GetRows() {
			v := row.GetValues()
			found[resp.GetRegion()] = append(found[resp.GetRegion()], target{
				[]string{net.JoinHostPort(string(v[3].GetText()), strconv.FormatInt(v[4].GetInteger(), 10))},
				map[string]string{"region": resp.GetRegion(), "app": string(v[0].GetText()), "worker": string(v[1].GetText()), "machine": string(v[2].GetText())},
			})
		}
		if end := resp.GetEnd(); end != nil {
			parts = coverage.FromProtos(end.GetCoverage())
		}
		return nil
	}))
	if err != nil {
		return nil, err
	}
	out, unknown := h.targets.merge(service, found, parts)
	if err := h.checkWithoutGateways(ctx, unknown); err != nil {
		return nil, err
	}
	return out, nil
}

// checkWithoutGateways returns an error if one of the regions has ever reported a gateway. A
// region that was only added to the list has no machines, and must not block the targets of others.
func (h *handler) checkWithoutGateways(ctx context.Context, regions []string) error {
	if len(regions) == 0 {
		return nil
	}
	list, err := h.ListRegions(ctx, &routerv1.ListRegionsRequest{})
	for _, r := range list.GetRegions() {
		if len(r.GetGateways()) > 0 && slices.Contains(regions, r.GetRegion()) {
			return status.Errorf(codes.Unavailable, "region %s did not answer completely, and this router has no saved list of its machines", r.GetRegion())
		}
	}
	return err
}
