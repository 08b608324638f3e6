package cli

import (
	"context"
	"fmt"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/ops/inspect/edgewait"
)

func (e *env) waitForVerdict(ctx context.Context, names, ignoredEdges []string) error {
	if err := checkMachineIDs(names); err != nil {
		return err
	}
	return e.client.Session(ctx, func(ctx context.Context, conn *client.Conn) error {
		v, err := edgewait.AwaitVerdict(ctx, conn.Region(), names, ignoredEdges)
		if err != nil {
			return err
		}
		for _, why := range v.Uncounted {
			e.note("the requests of %s are not counted: %s", subjectOf(why), why.Reason)
		}
		err = e.print(v, func() error {
			_, err := fmt.Fprintln(e.out, "Verdict:", v)
			return err
		})
		if err != nil || v.Outcome != edgewait.Worse {
			return err
		}
		return exit.With(exit.Failed, fmt.Errorf("%w: take their traffic away with 'firebreak machine drain NAME'", edgewait.ErrWorse))
	})
}

const waitVerdictJSON = `
outcome | with --verdict: worse, good or unknown
new, old | with --verdict: the counts of the machines, and of their app's others:
  requests, errors |
uncounted | with --verdict: the edges whose requests are missing:
  machine, edge, node, reason |
`
