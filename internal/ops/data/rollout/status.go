package rollout

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// Comparison is the state of the schema on many nodes.
type Comparison struct {
	Nodes       []NodeStatus      `json:"nodes"`
	Differences []Difference      `json:"differences"`
	Silent      []coverage.Silent `json:"silent,omitempty"` // regions that were not asked

	incomplete bool // a node did not answer
}

// NodeStatus is the state of the schema on one node.
type NodeStatus struct {
	Region   string   `json:"region"`
	Node     string   `json:"node"`
	Received string   `json:"received"` // hash; equal on nodes that have received the same definitions
	Effect   string   `json:"effect"`   // hash; equal on nodes with the same tables
	Skewed   bool     `json:"skewed"`   // the node has pending steps, or differs from the first node of its region
	Tables   []string `json:"tables"`
	Pending  []Step   `json:"pending"`
	Idle     []Idle   `json:"idle"`
	Hidden   []string `json:"hidden"`
	Withheld uint64   `json:"withheld"`
	Refused  string   `json:"refused"`
}

// Idle is a part of the schema that is defined but not in effect.
type Idle struct {
	What  string `json:"what"`
	Table string `json:"table"`
	Name  string `json:"name"`
	Why   string `json:"why"`
}

// Err returns nil if all nodes have the same schema in effect. The error has the exit code for a
// partial answer. Silent regions are left to the caller.
func (c Comparison) Err() error {
	if slices.ContainsFunc(c.Nodes, func(n NodeStatus) bool { return n.Skewed || n.Refused != "" || len(n.Idle) > 0 }) {
		return exit.With(exit.Partial,
			errors.New("these nodes have different schemas, or a node has not applied all of its schema"))
	}
	if c.incomplete {
		return exit.With(exit.Partial, errors.New("some nodes did not answer, so their schema was not compared"))
	}
	return nil
}

// Compare asks the client's one node, or all nodes that a router or the dev fleet knows. It
// calls skipped for each of several nodes that does not answer.
func Compare(ctx context.Context, c *client.Client, skipped func(error)) (Comparison, error) {
	incomplete := false
	skip := func(err error) {
		incomplete = true
		skipped(err)
	}
	nodes, silent, err := findNodes(ctx, c, skip)
	if err != nil {
		return Comparison{}, err
	}
	answers, errs := client.All(nodes, func(n client.Endpoint) (answer *regionpb.SchemaStatusResponse, err error) {
		ctx, cancel := context.WithTimeout(ctx, c.Timeout())
		defer cancel()
		err = c.Ask(ctx, client.Region, n, func(ctx context.Context, conn *client.Conn) (err error) {
			answer, err = conn.Region().SchemaStatus(ctx, &regionpb.SchemaStatusRequest{})
			return err
		})
		return answer, err
	})
	list := []NodeStatus{}
	var unanswered error
	for i, err := range errs {
		switch {
		case err == nil:
			list = append(list, statusOf(answers[i], list))
		case len(nodes) > 1 && client.NoAnswer(err):
			skip(err)
			unanswered = err
		default:
			return Comparison{}, err
		}
	}
	if unanswered != nil && len(list) == 0 {
		return Comparison{}, unanswered
	}
	return Comparison{list, differences(list), silent, incomplete}, nil
}

// findNodes returns the nodes whose schemas are compared, and the regions
// that do not answer. It calls skip for each node that its gateway cannot reach.
func findNodes(ctx context.Context, c *client.Client, skip func(error)) (nodes []client.Endpoint, silent []coverage.Silent, err error) {
	if !c.HasRouter() || c.HasNode() {
		nodes, err = c.Nodes(client.Region)
		return nodes, nil, err
	}
	regions, err := c.Gateways(ctx)
	if err != nil {
		return nil, nil, err
	}
	seen, errs := client.All(regions, func(r client.Gateways) (observation, error) { return observe(ctx, c, r.Region) })
	for i, r := range regions {
		if client.NoAnswer(errs[i]) {
			silent = append(silent, coverage.Silent{Region: r.Region, AgeMS: r.AgeMS})
		} else if errs[i] != nil {
			return nil, nil, errs[i]
		}
		for _, name := range seen[i].absent {
			skip(fmt.Errorf("%s does not answer its gateway: see 'firebreak status'", alarm.NodePath(r.Region, name)))
		}
		for _, n := range seen[i].nodes {
			nodes = append(nodes, endpointOf(n))
		}
	}
	if len(nodes) == 0 {
		return nil, nil, errors.Join(errs...)
	}
	return nodes, silent, nil
}

// statusOf converts a node's answer, and compares it with the first of the earlier nodes of its
// region.
func statusOf(s *regionpb.SchemaStatusResponse, earlier []NodeStatus) NodeStatus {
	n := NodeStatus{
		Region: s.GetRegion(), Node: s.GetNode(), Received: s.GetReceived(), Effect: s.GetEffect(),
		Tables: append([]string{}, s.GetTables()...), Pending: stepsOf(s.GetPending()), Idle: []Idle{},
		Hidden: append([]string{}, s.GetHidden()...), Withheld: s.GetWithheld(), Refused: s.GetRefused(),
	}
	for _, x := range s.GetIdle() {
		n.Idle = append(n.Idle, Idle{x.GetWhat(), x.GetTable(), x.GetName(), x.GetWhy()})
	}
	i := slices.IndexFunc(earlier, func(other NodeStatus) bool { return other.Region == n.Region })
	n.Skewed = len(n.Pending) > 0 || i >= 0 && (n.Effect != earlier[i].Effect || n.Received != earlier[i].Received)
	return n
}
