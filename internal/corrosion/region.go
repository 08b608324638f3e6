package corrosion

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	adminpb "github.com/firebreak-dev/firebreak/proto/firebreak/admin/v1"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// A comparison reads the rows of one node. The functions of this file check that this node shows
// all writes of its region.

// hearRegion waits up to the grace period until the node has caught up with each other node once. It
// adds what is missing to a comparison. Call it before the rows are read.
func (c *comparer) hearRegion(ctx context.Context, pairs []pair, out *Comparison) error {
	heard := map[string]bool{}
	for began := c.cfg.Now(); ; {
		s, err := c.cfg.Node.catchUp(ctx)
		if err != nil {
			return err
		}
		problems, omitted := judgeNodes(s, heard)
		if len(problems) == 0 || c.cfg.Now().Sub(began) >= c.cfg.Grace {
			out.Problems = append(out.Problems, problems...)
			out.NotCompared = append(out.NotCompared, omitted...)
			if s.GetWithheld() == 0 {
				return nil
			}
			return c.addWithheld(ctx, pairs, out)
		}
		if err := c.cfg.Pause(ctx, c.cfg.Grace/readsPerGrace); err != nil {
			return err
		}
	}
}

// judgeNodes adds the nodes whose writes have arrived to heard, and describes the others. Expired hosts
// count like evicted ones, because an autoscaled region always has some.
func judgeNodes(s *regionpb.StatusResponse, heard map[string]bool) (problems, omitted []Problem) {
	problem := func(format string, args ...any) {
		problems = append(problems, Problem{Text: fmt.Sprintf(format, args...)})
	}
	var expired []string
	for _, m := range s.GetMembers() {
		switch {
		case heard[m.GetNode()], m.GetCaughtUp():
			heard[m.GetNode()] = true
		case m.GetState() == alarm.Expired:
			expired = append(expired, m.GetNode())
		case m.GetConnected():
			problem("node %s is not ready, or its writes have not reached %s yet: raise --grace, or see 'firebreak status'", m.GetNode(), s.GetNode())
		default:
			problem("node %s does not answer, and may have writes that %s lacks: start it. "+
				"If it will not come back, run 'firebreak leave %[1]s --no-revoke' with the same --node or --socket", m.GetNode(), s.GetNode())
		}
	}
	if !s.GetFit() {
		problem("node %s is not ready (%s): raise --grace, or see 'firebreak status'", s.GetNode(), s.GetUnfitBecause())
	}
	if len(expired) > 0 {
		omitted = []Problem{{Text: "writes that only expired hosts have: " + alarm.Abbreviate(expired)}}
	}
	return problems, omitted
}

// addWithheld adds a problem for each compared table of which the node withholds records.
func (c *comparer) addWithheld(ctx context.Context, pairs []pair, out *Comparison) error {
	counts, err := c.cfg.Node.countWithheld(ctx)
	if err != nil {
		return fmt.Errorf("list the withheld records: %w", err)
	}
	for _, p := range pairs {
		if n := counts[p.name.Node]; n > 0 {
			c.add(&out.Problems, nil, Problem{p.name.Agent, fmt.Sprintf(
				"the node has received %d records that it cannot apply, so they were not compared: see 'firebreak withheld list'", n), n})
		}
	}
	return nil
}

// catchUp makes the node fetch what its peers have, and returns its status.
func (n *Node) catchUp(ctx context.Context) (s *regionpb.StatusResponse, err error) {
	err = n.limiter.do(ctx, func(ctx context.Context) error {
		s, err = n.client.Status(ctx, &regionpb.StatusRequest{CatchUp: true})
		return err
	})
	return s, nodeError(err)
}

// countWithheld counts the withheld records of each table, except those that an operator has discarded.
func (n *Node) countWithheld(ctx context.Context) (map[string]int, error) {
	counts := map[string]int{}
	err := n.limiter.do(ctx, func(ctx context.Context) error {
		stream, err := n.admin.ListWithheld(ctx, &adminpb.ListWithheldRequest{})
		for err == nil {
			var m *adminpb.ListWithheldResponse
			m, err = stream.Recv()
			for _, r := range m.GetRecords() {
				if !r.GetStub() {
					counts[r.GetTable()]++
				}
			}
		}
		if errors.Is(err, io.EOF) {
			return nil
		}
		return err
	})
	return counts, nodeError(err)
}
