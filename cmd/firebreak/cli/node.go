package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	adminpb "github.com/firebreak-dev/firebreak/proto/firebreak/admin/v1"
)

// verifyAnswer is the answer of node verify.
type verifyAnswer struct {
	Sound    bool     `json:"sound"`
	Rows     uint64   `json:"rows"`
	Withheld uint64   `json:"withheld"`
	Writers  uint64   `json:"writers"`
	Damage   []damage `json:"damage"`
	More     uint64   `json:"more"` // number of damaged rows that are not listed
}

type damage struct {
	Lane  string `json:"lane,omitempty"`
	Table string `json:"table"`
	Key   string `json:"key"`
	What  string `json:"what"`
}

func (e *env) nodeCommand() *cobra.Command {
	c := &cobra.Command{Use: "node", Short: "Check one node's data"}
	c.AddCommand(e.withNodeFlags(&cobra.Command{
		Use: "verify", Short: "Check every row of a node for damage",
		Long: `Read every row of a node, and list those that no write can have produced: rows
without metadata, metadata without a row, and values that their column does not
accept. Writes continue meanwhile. The nodes compare their rows with those of their
peers by themselves.

Exit code 0: there is no damage. 1: damaged rows are listed.`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return e.onAdmin(c.Context(), e.verify) },
	}))
	return c
}

func (e *env) verify(ctx context.Context, a adminpb.AdminServiceClient) error {
	s, err := a.Verify(ctx, &adminpb.VerifyRequest{})
	out := verifyAnswer{Damage: []damage{}}
	for err == nil {
		var m *adminpb.VerifyResponse
		if m, err = s.Recv(); err != nil {
			break
		}
		out.Rows, out.Withheld = out.Rows+m.GetRows(), out.Withheld+m.GetWithheld()
		out.Writers, out.More = out.Writers+m.GetWriters(), out.More+m.GetMore()
		for _, d := range m.GetDamage() {
			out.Damage = append(out.Damage, damage{m.GetLane(), d.GetTable(), d.GetKey(), d.GetWhat()})
		}
	}
	if !errors.Is(err, io.EOF) {
		return err
	}
	out.Sound = len(out.Damage) == 0
	if err := e.printVerified(out); err != nil || out.Sound {
		return err
	}
	return exit.With(exit.Failed, fmt.Errorf("%d rows are not what was received", uint64(len(out.Damage))+out.More))
}

func (e *env) printVerified(v verifyAnswer) error {
	if e.format != formatTable {
		return e.json(v)
	}
	if v.Sound {
		_, err := fmt.Fprintf(e.out, "%d rows of %d writers are as they were received, %d of them withheld\n", v.Rows, v.Writers, v.Withheld)
		return err
	}
	var rows [][]string
	for _, d := range v.Damage {
		rows = append(rows, []string{d.Lane, d.Table, d.Key, d.What})
	}
	if v.More > 0 {
		rows = append(rows, []string{"", "", "", "and " + strconv.FormatUint(v.More, 10) + " more"})
	}
	return e.table([]string{"LANE", "TABLE", "KEY", "WHAT"}, rows)
}
