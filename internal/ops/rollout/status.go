package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet/trouble"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

func (e *env) schemaStatusCommand() *cobra.Command {
	return e.withTargetFlags(&cobra.Command{
		Use: "status", Short: "Compare the schema of nodes", Args: cobra.NoArgs,
		Long: `Compare the schema of all nodes that a router (--router) or the dev federation
knows, or show that of one node (--node, --socket). One line per table lists the
nodes on which it differs, and how to resolve that.

Exit code 4: some node does not answer, or does not have the whole schema in effect.`,
		RunE: func(c *cobra.Command, _ []string) error {
			endpoints, silent, err := e.schemaEndpoints(c.Context())
			if err != nil {
				return err
			}
			answers, lacks := make([]*regionpb.SchemaStatusResponse, len(endpoints)), make([]error, len(endpoints))
			var g errgroup.Group
			g.SetLimit(64)
			for i, p := range endpoints {
				g.Go(func() error {
					ctx, cancel := context.WithTimeout(c.Context(), e.client.Timeout())
					defer cancel()
					lacks[i] = e.client.AskFirst(ctx, client.Region, []client.Endpoint{p}, func(ctx context.Context, conn *client.Conn) (err error) {
						answers[i], err = conn.Region().SchemaStatus(ctx, &regionpb.SchemaStatusRequest{})
						return err
					})
					return nil
				})
			}
			_ = g.Wait()
			var all []*regionpb.SchemaStatusResponse
			var missing error
			for i, err := range lacks {
				switch {
				case err == nil:
					all = append(all, answers[i])
				case len(endpoints) > 1 && client.NoAnswer(err):
					e.note("not asked: %v", err)
					missing = err
				default:
					return err
				}
			}
			if missing != nil && len(all) == 0 {
				return missing
			}
			err = e.printSchemaStatus(all, silent)
			if err == nil && missing != nil && !e.client.HasRouter() {
				err = exit.With(exit.Partial, errors.New("some nodes did not answer"))
			}
			return cmp.Or(e.warnSilent(silent), err)
		},
	}, aNode|aRouter)
}

// schemaEndpoints returns the nodes whose schemas are compared, and the regions
// that do not answer.
func (e *env) schemaEndpoints(ctx context.Context) (out []client.Endpoint, silent []silentRegion, err error) {
	if !e.client.HasRouter() || e.client.HasNode() {
		out, err = e.client.Nodes(client.Region)
		return out, nil, err
	}
	asking, cancel := context.WithTimeout(ctx, e.client.Timeout())
	defer cancel()
	regions, err := e.client.Gateways(asking)
	if err != nil {
		return nil, nil, err
	}
	found, lacks := make([]observation, len(regions)), make([]error, len(regions))
	var g errgroup.Group
	for i, r := range regions {
		g.Go(func() error {
			found[i], lacks[i] = (&rollout{e: e}).observe(ctx, &rolledRegion{Region: r.Region})
			return nil
		})
	}
	_ = g.Wait()
	for i, r := range regions {
		if lacks[i] != nil && !client.NoAnswer(lacks[i]) {
			return nil, nil, lacks[i]
		} else if lacks[i] != nil {
			silent = append(silent, silentRegion{r.Region, r.AgeMS})
			continue
		}
		for _, s := range found[i].nodes {
			out = append(out, client.Endpoint{Role: "region", Region: s.Region, Name: s.Name, Address: s.Address})
		}
	}
	if len(out) == 0 {
		return nil, nil, errors.Join(lacks...)
	}
	return out, silent, nil
}

// schemaIdle is a part of the schema that is defined but not in effect.
type schemaIdle struct {
	What  string `json:"what"`
	Table string `json:"table"`
	Name  string `json:"name"`
	Why   string `json:"why"`
}

// schemaStatus is the state of the schema on one node.
type schemaStatus struct {
	Region   string       `json:"region"`
	Node     string       `json:"node"`
	Received string       `json:"received"` // hash; equal on nodes that have received the same definitions
	Effect   string       `json:"effect"`   // hash; equal on nodes with the same tables
	Skewed   bool         `json:"skewed"`   // the node has pending steps, or differs from the first node of its region
	Tables   []string     `json:"tables"`
	Pending  []schemaStep `json:"pending"`
	Idle     []schemaIdle `json:"idle"`
	Hidden   []string     `json:"hidden"`
	Withheld uint64       `json:"withheld"`
	Refused  string       `json:"refused"`
}

func (e *env) printSchemaStatus(all []*regionpb.SchemaStatusResponse, silent []silentRegion) error {
	list, skewed := []schemaStatus{}, false
	first := map[string]*regionpb.SchemaStatusResponse{} // by region
	for _, s := range all {
		if first[s.GetRegion()] == nil {
			first[s.GetRegion()] = s
		}
		one := first[s.GetRegion()]
		n := schemaStatus{
			Region: s.GetRegion(), Node: s.GetNode(), Received: s.GetReceived(), Effect: s.GetEffect(), Tables: append([]string{}, s.GetTables()...),
			Pending: stepsOf(s.GetPending()), Idle: []schemaIdle{}, Hidden: append([]string{}, s.GetHidden()...), Withheld: s.GetWithheld(), Refused: s.GetRefused(),
			Skewed: s.GetEffect() != one.GetEffect() || s.GetReceived() != one.GetReceived() || len(s.GetPending()) > 0,
		}
		for _, x := range s.GetIdle() {
			n.Idle = append(n.Idle, schemaIdle{x.GetWhat(), x.GetTable(), x.GetName(), x.GetWhy()})
		}
		skewed = skewed || n.Skewed || n.Refused != "" || len(n.Idle) > 0
		list = append(list, n)
	}
	if err := e.writeSchemaStatus(list, silent); err != nil {
		return err
	}
	if skewed {
		return exit.With(exit.Partial, errors.New("the schema is not the same, or not all of it in effect, at these nodes"))
	}
	return nil
}

func (e *env) writeSchemaStatus(list []schemaStatus, silent []silentRegion) error {
	differ := schemaDifferences(list)
	if e.format != formatTable {
		return e.json(struct {
			Nodes       []schemaStatus     `json:"nodes"`
			Differences []schemaDifference `json:"differences"`
			Silent      []silentRegion     `json:"silent,omitempty"`
		}{list, differ, silent})
	}
	var rows [][]string
	for _, n := range list {
		rows = append(rows, []string{n.Region, n.Node, n.Received, n.Effect, strconv.Itoa(len(n.Tables)), strconv.Itoa(len(n.Pending)), strconv.Itoa(len(n.Idle)), strconv.FormatUint(n.Withheld, 10)})
		if n.Refused != "" {
			e.note("%s: schema files are not loaded: %s", n.Node, n.Refused)
		}
	}
	if err := e.table([]string{"REGION", "NODE", "RECEIVED", "EFFECT", "TABLES", "PENDING", "IDLE", "WITHHELD"}, rows); err != nil || len(differ) == 0 {
		return err
	}
	rows = nil
	for _, d := range differ {
		rows = append(rows, []string{d.Region, d.Table, trouble.Abbreviate(d.Nodes), d.What})
	}
	fmt.Fprintln(e.out)
	return e.table([]string{"REGION", "TABLE", "DIFFERS AT", "WHAT"}, rows)
}
