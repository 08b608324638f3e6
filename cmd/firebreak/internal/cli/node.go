package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/jsonhelp"
	"github.com/firebreak-dev/firebreak/internal/client"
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
	Shard string `json:"lane,omitempty"`
	Table string `json:"table"`
	Key   string `json:"key"`
	What  string `json:"what"`
}

func nodeCommand(e *env) *cobra.Command {
	c := &cobra.Command{Use: "node", Short: "Check one node's data"}
	c.AddCommand(e.withNodeFlags(&cobra.Command{
		Use: "verify", Short: "Check every row of a node for damage",
		Long: `Read every row of a node, and list the damaged ones: rows without metadata,
metadata without a row, and values that their column does not accept. The command
also checks the structure of the database file, including indexes and local
tables. Writes continue meanwhile. It does not compare the node with its peers,
so it cannot see a value that is wrong but valid; nodes compare automatically.

Exits with 0 if there is no damage, and with 1 if damage is listed.`,
		Annotations: jsonhelp.Section(verifyJSON),
		Example:     "  firebreak node verify --node iad/iad-1",
		Args:        cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			return e.client.AskNode(c.Context(), client.AnyRole, func(ctx context.Context, conn *client.Conn) error {
				v, err := verifyNode(ctx, conn)
				if err != nil {
					return err
				}
				if err := e.print(v, func() error { return printVerified(&e.printer, v) }); err != nil || v.Sound {
					return err
				}
				damaged := uint64(len(v.Damage)) + v.More
				return exit.With(exit.Failed, fmt.Errorf("%d rows or other parts of the database are damaged", damaged))
			})
		},
	}))
	return c
}

// verifyNode adds up the parts of a node's answer.
func verifyNode(ctx context.Context, conn *client.Conn) (verifyAnswer, error) {
	v := verifyAnswer{Damage: []damage{}}
	for m, err := range client.Messages(conn.Admin().Verify(ctx, &adminpb.VerifyRequest{})) {
		if err != nil {
			return v, err
		}
		v.Rows += m.GetRows()
		v.Withheld += m.GetWithheld()
		v.Writers += m.GetWriters()
		v.More += m.GetMore()
		for _, d := range m.GetDamage() {
			v.Damage = append(v.Damage, damage{m.GetLane(), d.GetTable(), d.GetKey(), d.GetWhat()})
		}
	}
	v.Sound = len(v.Damage) == 0
	return v, nil
}

func printVerified(p *printer, v verifyAnswer) error {
	if v.Sound {
		const sound = "%d rows from %d writers are intact, %d of them withheld (received but not applied)"
		return p.line(sound, v.Rows, v.Writers, v.Withheld)()
	}
	var rows [][]string
	for _, d := range v.Damage {
		rows = append(rows, []string{d.Shard, d.Table, d.Key, d.What})
	}
	if v.More > 0 {
		rows = append(rows, []string{"", "", "", fmt.Sprintf("and %d more", v.More)})
	}
	return p.table([]string{"LANE", "TABLE", "KEY", "WHAT"}, rows)
}

const verifyJSON = `
sound | true if no damage was found
rows, withheld, writers | how many rows, withheld records and writers were checked
damage | one object for each damaged row:
  lane | on a global node: the region that the row belongs to
  table, key | the row's table and primary key; empty for damage to the file's structure
  what | what is wrong with the row
more | number of damaged rows that are not listed
`
