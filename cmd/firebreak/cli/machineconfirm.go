package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/internal/fleet/release"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// confirmSince is the protocol that added the option confirm. An older node ignores the option,
// and reads the request as a list without machines.
const confirmSince release.Protocol = 3

// confirmAnswer is the answer of machine confirm.
type confirmAnswer struct {
	Machines  []machine `json:"machines"`
	Confirmed uint64    `json:"confirmed"`
}

func (e *env) confirmCommand() *cobra.Command {
	return e.withNodeFlags(&cobra.Command{
		Use: "confirm", Short: "Confirm that a worker's listed machines are running",
		Long: `Confirm that all machines that the node lists for its worker are running, and no
others. Nothing is written: the node stops asking for a full list, and hand-overs
that waited for one continue. This command is for people; a worker's daemon sends
its own list.

The command prints the machines. If one of them is not running: firebreak machine
withdraw ID.`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			return e.onNode(c.Context(), func(ctx context.Context, n regionpb.RegionServiceClient) error {
				s, err := n.Status(ctx, &regionpb.StatusRequest{})
				if err != nil {
					return err
				}
				if release.Of(s.GetProtocol()) < confirmSince {
					return fmt.Errorf("node %s runs version %s, which cannot confirm machines: upgrade it, or send its list with firebreak machine reconcile", s.GetNode(), s.GetVersion())
				}
				machines, err := list(ctx, n, &regionpb.ListMachinesRequest{Worker: s.GetNode()})
				if err != nil {
					return err
				}
				count, err := confirm(ctx, n)
				if err != nil {
					return err
				}
				if e.format != formatTable {
					return e.json(confirmAnswer{machines, count})
				}
				if err := e.printMachines(machines); err != nil {
					return err
				}
				fmt.Fprintf(e.out, "%d machines of worker %s are confirmed\n", count, s.GetNode())
				return nil
			})
		},
	})
}

func confirm(ctx context.Context, n regionpb.RegionServiceClient) (uint64, error) {
	s, err := n.Reconcile(ctx)
	if err != nil {
		return 0, err
	}
	// If sending fails, CloseAndRecv returns the reason.
	_ = s.Send(&regionpb.ReconcileRequest{Part: &regionpb.ReconcileRequest_Options{Options: &regionpb.ReconcileOptions{Confirm: true}}})
	r, err := s.CloseAndRecv()
	return r.GetWritten().GetUnchanged(), err
}
