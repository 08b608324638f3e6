// Package withheld lists the records that nodes have received but do not show. It asks one node, the
// gateways that a router knows, or all nodes of the dev fleet.
package withheld

import (
	"context"
	"errors"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	adminpb "github.com/firebreak-dev/firebreak/proto/firebreak/admin/v1"
)

// Record is a record that a node has received but does not show.
type Record struct {
	Node   string `json:"node,omitempty"` // node that has it, as for --node; set if several were asked
	Shard  string `json:"lane,omitempty"` // global node: region of the shard
	Table  string `json:"table"`
	Key    string `json:"key"`
	Point  string `json:"point"`
	Hash   string `json:"hash"`
	Reason string `json:"reason"`
	Detail string `json:"detail"`
	Since  int64  `json:"since_unix_ms"`
	Stub   bool   `json:"stub"` // its cells were discarded
	Bytes  uint64 `json:"bytes"`
}

// RecordOf converts a received message.
func RecordOf(w *adminpb.WithheldRecord) Record {
	at := record.Position{
		Incarnation: record.Incarnation{Node: record.Node(w.GetNode()), Boot: w.GetBoot(), Bits: w.GetBits()},
		Sequence:    record.Sequence(w.GetVersion()),
	}
	return Record{
		Shard: w.GetLane(), Table: w.GetTable(), Key: w.GetKey(), Point: at.String(), Hash: w.GetHash(),
		Reason: w.GetReason(), Detail: w.GetDetail(), Since: w.GetSinceUnixMs(), Stub: w.GetStub(), Bytes: w.GetSize(),
	}
}

// Listing is the answer of List.
type Listing struct {
	Records []Record          `json:"withheld"`
	Silent  []coverage.Silent `json:"silent,omitempty"` // regions of which no gateway has answered
	Asked   int               `json:"-"`                // number of nodes

	unanswered error // nil if every node has answered
}

// Err returns nil if every node has answered. The error has the exit code for a partial answer.
func (l Listing) Err() error {
	if l.unanswered == nil {
		return nil
	}
	return exit.With(exit.Partial, l.unanswered)
}

// List asks all nodes at once, within the client's timeout. It fails only if none answers.
func List(ctx context.Context, c *client.Client) (Listing, error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout())
	defer cancel()
	nodes, silent, err := findNodes(ctx, c)
	if err != nil {
		return Listing{}, err
	}
	found, errs := client.AllAtMost(len(nodes), nodes, func(n client.Endpoint) (records []Record, err error) {
		err = c.AskFirst(ctx, client.AnyRole, []client.Endpoint{n}, client.Into(&records, receive))
		return records, err
	})
	if len(nodes) > 0 && !slices.Contains(errs, nil) {
		return Listing{}, errors.Join(errs...)
	}
	records := []Record{}
	for i, n := range nodes {
		for _, r := range found[i] {
			if len(nodes) > 1 {
				r.Node = n.Flag()
			}
			records = append(records, r)
		}
		if errs[i] == nil {
			silent = slices.DeleteFunc(silent, func(s coverage.Silent) bool { return s.Region == n.Region })
		}
	}
	return Listing{Records: records, Silent: silent, Asked: len(nodes), unanswered: errors.Join(errs...)}, nil
}

// findNodes lists the nodes to ask. With a router it also returns all regions, so that List can
// report those that do not answer.
func findNodes(ctx context.Context, c *client.Client) (nodes []client.Endpoint, regions []coverage.Silent, err error) {
	if c.HasNode() {
		nodes, err = c.Nodes(client.AnyRole)
		return nodes, nil, err
	}
	if c.HasRouter() {
		known, err := c.Gateways(ctx)
		for _, r := range known {
			nodes = append(nodes, r.Endpoints...)
			regions = append(regions, coverage.Silent{Region: r.Region, AgeMS: r.AgeMS})
		}
		return nodes, regions, err
	}
	nodes, err = c.Nodes(client.Region)
	if err != nil {
		return nil, nil, err
	}
	globals, err := c.Nodes(client.Global)
	return append(nodes, globals...), nil, err
}

// receive returns all withheld records of one node.
func receive(ctx context.Context, conn *client.Conn) (records []Record, err error) {
	for m, err := range client.Messages(conn.Admin().ListWithheld(ctx, &adminpb.ListWithheldRequest{})) {
		if err != nil {
			return nil, err
		}
		for _, w := range m.GetRecords() {
			records = append(records, RecordOf(w))
		}
	}
	return records, nil
}
