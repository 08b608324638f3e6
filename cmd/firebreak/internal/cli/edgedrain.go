package cli

import (
	"context"
	"fmt"

	"github.com/firebreak-dev/firebreak/internal/ops/steer/edgeadmin"
)

// drainEdge makes the health URL of an edge fail, or succeed again.
func (e *env) drainEdge(ctx context.Context, name string, drained bool) error {
	result, err := edgeadmin.SetDrained(ctx, e.client, name, drained)
	if err != nil {
		return err
	}
	text := fmt.Sprintf("edge %s is not drained", name)
	if drained {
		text = fmt.Sprintf("edge %s is drained: its health URL answers 503, and its routes still serve", name)
	}
	if drained && len(result.Left) == 0 {
		e.note("warning: every edge that runs is drained now")
	}
	return e.print(result, e.line("%s", text))
}

const edgeDrainJSON = `
edge, drained |
left | the edges that run and are not drained
`
