package cli

import (
	"cmp"
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/jsonhelp"
	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/ops/inspect/withheld"
	adminpb "github.com/firebreak-dev/firebreak/proto/firebreak/admin/v1"
)

func withheldCommand(e *env) *cobra.Command {
	c := &cobra.Command{Use: "withheld", Short: "Inspect records that a node has received but cannot apply"}
	c.AddCommand(
		withheldListCommand(e),
		withRecordAction(e, &cobra.Command{
			Use: "show HASH", Short: "Show a record that a node has received but cannot apply",
			Annotations: jsonhelp.Section(withheldShowJSON, withheldRecordJSON),
			Example:     "  firebreak withheld show 9f86d081884c7d65 --node iad/iad-1",
		}, showWithheld),
		withRecordAction(e, &cobra.Command{
			Use: "release HASH", Short: "Try again to apply a record that a node could not apply",
			Long: `Try again to apply a record that a node could not apply.

A record with the reason 'late' becomes a new write of this node. That brings
its row back on all nodes, even if somebody has deleted it on purpose.`,
			Annotations: jsonhelp.Section(withheldDoneJSON),
			Example:     "  firebreak withheld release 9f86d081884c7d65 --node iad/iad-1",
		}, releaseWithheld),
		withRecordAction(e, &cobra.Command{
			Use: "discard HASH", Short: "Delete the content of a record that a node cannot apply",
			Long: `Delete the content of a record that a node cannot apply.

No other node may have a record with the reason 'late', so read it first, with
'firebreak withheld show'.`,
			Annotations: jsonhelp.Section(withheldDoneJSON),
			Example:     "  firebreak withheld discard 9f86d081884c7d65 --node iad/iad-1",
		}, discardWithheld),
	)
	return c
}

func withheldListCommand(e *env) *cobra.Command {
	return e.withTargetFlags(&cobra.Command{
		Use: "list", Short: "List the records that nodes cannot apply, with reason and age", Args: cobra.NoArgs,
		Long: `List withheld records with their reason and age. A record is withheld if a node
has received it but cannot apply it, for example because its table is unknown
there. The command queries one node (--node, --socket), the gateways that a
router knows, or the dev fleet.

Exits with 4 if some nodes did not answer.`,
		Annotations: jsonhelp.Section("withheld | records, as described below", silentJSON, withheldRecordJSON),
		RunE: func(c *cobra.Command, _ []string) error {
			list, err := withheld.List(c.Context(), e.client)
			if err != nil {
				return err
			}
			err = e.printList(list, linesOf(list.Records), func() error { return printWithheld(&e.printer, list) })
			if err != nil {
				return err
			}
			return cmp.Or(e.warnSilent(list.Silent), list.Err())
		},
	}, aRouter|aNode)
}

func printWithheld(p *printer, list withheld.Listing) error {
	first := 0 // the first column that is printed
	if list.Asked <= 1 {
		first = 1
	}
	var rows [][]string
	for _, w := range list.Records {
		table := w.Table
		if w.Shard != "" {
			table = w.Shard + ": " + table
		}
		reason := w.Reason
		if w.Stub {
			reason += " (stub)"
		}
		age := time.Since(time.UnixMilli(w.Since)).Round(time.Second)
		rows = append(rows, []string{w.Node, w.Hash, reason, age.String(), table, w.Key, w.Point, w.Detail}[first:])
	}
	return p.table([]string{"NODE", "HASH", "REASON", "AGE", "TABLE", "KEY", "FROM", "DETAIL"}[first:], rows)
}

// recordAction sends a request about one withheld record, and prints the answer.
type recordAction func(ctx context.Context, p *printer, conn *client.Conn, hash string) error

// withRecordAction completes a command about one withheld record.
func withRecordAction(e *env, c *cobra.Command, act recordAction) *cobra.Command {
	c.Args, c.ValidArgsFunction = cobra.ExactArgs(1), cobra.NoFileCompletions
	c.RunE = func(c *cobra.Command, args []string) error {
		return e.client.AskNode(c.Context(), client.AnyRole, func(ctx context.Context, conn *client.Conn) error {
			err := act(ctx, &e.printer, conn, args[0])
			if s := status.Convert(err); s.Code() == codes.InvalidArgument {
				return exit.With(exit.Usage, errors.New(s.Message()))
			}
			return client.NotFound(err)
		})
	}
	return e.withNodeFlags(c)
}

func releaseWithheld(ctx context.Context, p *printer, conn *client.Conn, hash string) error {
	if _, err := conn.Admin().ReleaseWithheld(ctx, &adminpb.ReleaseWithheldRequest{Hash: hash}); err != nil {
		return err
	}
	return printWithheldDone(p, "released", hash)
}

func discardWithheld(ctx context.Context, p *printer, conn *client.Conn, hash string) error {
	if _, err := conn.Admin().DiscardWithheld(ctx, &adminpb.DiscardWithheldRequest{Hash: hash}); err != nil {
		return err
	}
	return printWithheldDone(p, "discarded", hash)
}

func printWithheldDone(p *printer, how, hash string) error {
	return p.print(struct {
		Hash string `json:"hash"`
		Done string `json:"done"`
	}{hash, how}, p.line("%s %s", how, hash))
}

// withheldCells is the answer of withheld show.
type withheldCells struct {
	withheld.Record
	Deleted bool              `json:"deleted"`
	Cells   map[string]string `json:"cells"`
}

func showWithheld(ctx context.Context, p *printer, conn *client.Conn, hash string) error {
	r, err := conn.Admin().ShowWithheld(ctx, &adminpb.ShowWithheldRequest{Hash: hash})
	if err != nil {
		return err
	}
	out := withheldCells{Record: withheld.RecordOf(r.GetRecord()), Deleted: r.GetDeleted(), Cells: map[string]string{}}
	rows := [][]string{
		{"table", out.Table}, {"key", out.Key}, {"from", out.Point}, {"reason", out.Reason}, {"detail", out.Detail},
		{"since", utc(out.Since)},
		{"deleted", strconv.FormatBool(out.Deleted)}, {"stub", strconv.FormatBool(out.Stub)},
	}
	for _, c := range r.GetCells() {
		out.Cells[c.GetColumn()] = c.GetValue()
		rows = append(rows, []string{"cell " + c.GetColumn(), c.GetValue()})
	}
	return p.print(out, func() error { return p.values([]string{"WHAT", "VALUE"}, rows) })
}

const withheldRecordJSON = `
A record:
node, table, key, detail, since_unix_ms, bytes |
hash | hash of the record's content, which identifies the record
lane | on a global node: the region that the record belongs to
point | id of the changeset that contained the record
reason | schema, constraint, clock, panic, crash, owner or late: see docs/reference/replication.md
stub | true if the record's content was discarded
`

const withheldShowJSON = `
A record as described below, which also has:
deleted | true if the record deletes its row
cells | its values by column
`

const withheldDoneJSON = `
hash |
done | released or discarded
`
