package client

import (
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	clusterpb "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
)

// PointTexts formats the positions of writes as 'firebreak wait' accepts them. The result is never nil.
func PointTexts(points []*clusterpb.Point) []string {
	out := []string{}
	for _, p := range points {
		out = append(out, record.Position{
			Incarnation: record.Incarnation{Node: record.Node(p.GetNode()), Boot: p.GetBoot(), Bits: p.GetBits()},
			Sequence:    record.Sequence(p.GetVersion()),
		}.String())
	}
	return out
}
