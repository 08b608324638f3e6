package cli

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/jsonhelp"
	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/ops/data/rollout"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

func schemaStatusCommand(e *env) *cobra.Command {
	return e.withTargetFlags(&cobra.Command{
		Use: "status", Short: "Compare the schema of nodes", Args: cobra.NoArgs,
		Long: `Compare the schema of all nodes that a router (--router) or the dev fleet knows,
or show the schema of one node (--node, --socket). One line per table lists the
nodes on which it differs, and how to resolve that.

Exits with 4 if some node does not answer, or does not have the whole schema in
effect.`,
		Annotations: jsonhelp.Section(schemaStatusJSON, silentJSON),
		RunE: func(c *cobra.Command, _ []string) error {
			all, err := rollout.Compare(c.Context(), e.client, func(err error) { e.note("not queried: %v", err) })
			if err != nil {
				return err
			}
			err = e.print(all, func() error { return printSchemaStatus(&e.printer, all) })
			return cmp.Or(e.warnSilent(all.Silent), err, all.Err())
		},
	}, aNode|aRouter)
}

func printSchemaStatus(p *printer, all rollout.Comparison) error {
	var rows [][]string
	for _, n := range all.Nodes {
		rows = append(rows, []string{
			n.Region, n.Node, n.Received, n.Effect,
			fmt.Sprint(len(n.Tables)), fmt.Sprint(len(n.Pending)), fmt.Sprint(len(n.Idle)), fmt.Sprint(n.Withheld),
		})
		if n.Refused != "" {
			p.note("%s: schema files are not loaded: %s", n.Node, n.Refused)
		}
	}
	err := p.table([]string{"REGION", "NODE", "RECEIVED", "EFFECT", "TABLES", "PENDING", "IDLE", "WITHHELD"}, rows)
	if err != nil || len(all.Differences) == 0 {
		return err
	}
	rows = nil
	for _, d := range all.Differences {
		rows = append(rows, []string{d.Region, d.Table, alarm.Abbreviate(d.Nodes), d.What})
	}
	fmt.Fprintln(p.out)
	return p.table([]string{"REGION", "TABLE", "DIFFERS AT", "WHAT"}, rows)
}

func schemaHistoryCommand(e *env) *cobra.Command {
	return e.withNodeFlags(&cobra.Command{
		Use: "history", Short: "List the last change of each part of the schema", Args: cobra.NoArgs,
		Annotations: jsonhelp.Section(schemaHistoryJSON),
		RunE: func(c *cobra.Command, _ []string) error {
			return e.client.AskNode(c.Context(), client.Region, func(ctx context.Context, conn *client.Conn) error {
				h, err := conn.Region().SchemaHistory(ctx, &regionpb.SchemaHistoryRequest{})
				if err != nil {
					return err
				}
				return printSchemaHistory(&e.printer, h.GetChanges())
			})
		},
	})
}

// schemaChange is the last change of one part of the schema.
type schemaChange struct {
	What   string `json:"what"`
	Table  string `json:"table"`
	Name   string `json:"name"`
	Number uint64 `json:"number"`
	There  bool   `json:"there"`
	SQL    string `json:"sql"`
	Who    string `json:"who"`
	Node   string `json:"node"`
	At     int64  `json:"at_unix_ms"`
}

func printSchemaHistory(p *printer, changes []*regionpb.SchemaChange) error {
	list, rows := []schemaChange{}, [][]string(nil)
	for _, m := range changes {
		c := schemaChange{
			What: m.GetWhat(), Table: m.GetTable(), Name: m.GetName(), Number: m.GetNumber(),
			There: m.GetNumber()%2 == 0, SQL: m.GetSql(), Who: m.GetWho(), Node: m.GetNode(), At: m.GetUnixMs(),
		}
		state := "present"
		if !c.There {
			state = "dropped"
		}
		at := utc(c.At)
		list = append(list, c)
		rows = append(rows, []string{at, c.Who, c.Node, c.What, c.Table, c.Name, fmt.Sprint(c.Number), state})
	}
	return p.print(struct {
		Changes []schemaChange `json:"changes"`
	}{list}, func() error {
		return p.table([]string{"AT", "WHO", "NODE", "WHAT", "TABLE", "NAME", "NUMBER", "STATE"}, rows)
	})
}

const schemaStatusJSON = `
nodes | one object for each node:
  region, node, tables |
  received | a hash of the schema definitions that the node has received
  effect | a hash of the tables that are in effect on the node
  skewed | true if the node has pending steps, or its schema differs from the first node of its region
  pending | steps that are not applied yet:
    act, table, name, sql, rows, pause_us | as in 'firebreak schema plan'
    due_unix_ms, why | when the step is due on this node, and why it last failed
  idle | parts of the schema that are defined, but not in effect:
    what | the kind of part: table, column, generated, check or index
    table, name |
    why | why the part is not in effect
  hidden | the names under which the rows of dropped tables are kept
  withheld | number of withheld records
  refused | why the node has rejected its schema files
differences | one object for each table that differs:
  region, nodes |
  table | empty if nodes have received different definitions
  what | what differs, and how to resolve it
`

const schemaHistoryJSON = `
changes | the last change of each part of the schema:
  what | the kind of part, such as table, column or index
  table, name, sql, at_unix_ms |
  number | a counter that rises with each change of the part
  who, node | the author of the change, and the node that wrote it
  there | false if the part was dropped
`
