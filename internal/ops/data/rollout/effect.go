package rollout

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/ops/inspect/statussurvey"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

const (
	effectCheckEvery = time.Second // between checks whether all nodes have the schema in effect

	// effectLimit is the time for all nodes to have the schema in effect. Steps wait for each other,
	// and large tables take long.
	effectLimit = 10 * time.Minute
)

// waitInEffect waits until every node of a region has the schema in effect.
func (r *rollout) waitInEffect(ctx context.Context, g *Region) error {
	for waited := time.Duration(0); ; waited += effectCheckEvery {
		seen, err := observe(ctx, r.client, g.Region)
		if err != nil {
			return err
		}
		lacks, err := r.notInEffect(ctx, g, seen.nodes)
		if err != nil || lacks == "" {
			return err
		}
		if waited >= effectLimit {
			return fmt.Errorf("the schema is not in effect on every node after %v: %s", effectLimit, lacks)
		}
		if err := r.Pause(ctx, effectCheckEvery); err != nil {
			return err
		}
	}
}

// notInEffect describes what is not in effect yet, or returns "". A step that
// failed is an error, and so is a gateway that does not answer.
func (r *rollout) notInEffect(ctx context.Context, g *Region, nodes []statussurvey.Process) (lacks string, err error) {
	answers, errs := client.All(nodes, func(n statussurvey.Process) (answer *regionpb.SchemaStatusResponse, err error) {
		at := []client.Endpoint{{Role: client.Region, Address: n.Address}}
		err = askRegion(ctx, r.client, r.client.Timeout(), at, func(ctx context.Context, conn *client.Conn) error {
			answer, err = conn.Region().SchemaStatus(ctx, &regionpb.SchemaStatusRequest{})
			return err
		})
		return answer, err
	})
	var have []*regionpb.SchemaStatusResponse
	var silent []string
	for i, err := range errs {
		switch {
		case err == nil:
			have = append(have, answers[i])
		case !nodes[i].Gateway && client.NoAnswer(err) && ctx.Err() == nil:
			silent = append(silent, nodes[i].Name)
		default:
			return "", err
		}
	}
	slices.SortFunc(have, func(a, b *regionpb.SchemaStatusResponse) int {
		return cmp.Compare(a.GetNode(), b.GetNode())
	})
	slices.Sort(silent)
	g.Nodes, g.Silent = []string{}, silent
	for _, s := range have {
		for _, p := range s.GetPending() {
			step := fmt.Sprintf("%s: %s %s %s", s.GetNode(), p.GetAct(), p.GetTable(), p.GetName())
			if p.GetWhy() != "" {
				return "", fmt.Errorf("%s: %s", step, p.GetWhy())
			}
			lacks = cmp.Or(lacks, step+" waits")
		}
		if s.GetEffect() != have[0].GetEffect() || s.GetReceived() != have[0].GetReceived() {
			lacks = cmp.Or(lacks, fmt.Sprintf("%s and %s differ", have[0].GetNode(), s.GetNode()))
		}
		g.Nodes = append(g.Nodes, s.GetNode())
	}
	return lacks, nil
}
