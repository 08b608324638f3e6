package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	adminpb "github.com/firebreak-dev/firebreak/proto/firebreak/admin/v1"
)

// withheldRecord is a record that a node has received but does not show.
type withheldRecord struct {
	Node   string `json:"node,omitempty"` // node that has it, as for --node; set if several were asked
	Lane   string `json:"lane,omitempty"` // global node: region of the lane
	Table  string `json:"table"`
	Key    string `json:"key"`
	Point  string `json:"point"`
	Hash   string `json:"hash"`
	Reason string `json:"reason"`
	Detail string `json:"detail"`
	Since  int64  `json:"since_unix_ms"`
	Stub   bool   `json:"stub"` // its cells were discarded
	Bytes  uint64 `json:"bytes"`
}

// withheldCells is the answer of withheld show.
type withheldCells struct {
	withheldRecord
	Deleted bool              `json:"deleted"`
	Cells   map[string]string `json:"cells"`
}

func fromWithheld(w *adminpb.WithheldRecord) withheldRecord {
	at := record.Position{
		Incarnation: record.Incarnation{Node: record.Node(w.GetNode()), Boot: w.GetBoot(), Bits: w.GetBits()},
		Sequence:    record.Sequence(w.GetVersion()),
	}
	return withheldRecord{
		Lane: w.GetLane(), Table: w.GetTable(), Key: w.GetKey(), Point: at.String(), Hash: w.GetHash(),
		Reason: w.GetReason(), Detail: w.GetDetail(), Since: w.GetSinceUnixMs(), Stub: w.GetStub(), Bytes: w.GetSize(),
	}
}

// onAdmin calls ask with the admin service of the region or global node that
// the flags name.
func (e *env) onAdmin(ctx context.Context, ask func(context.Context, adminpb.AdminServiceClient) error) error {
	ctx, cancel := context.WithTimeout(ctx, e.client.Timeout())
	defer cancel()
	node, err := e.client.Node(client.AnyRole)
	if err != nil {
		return err
	}
	return e.client.Ask(ctx, client.AnyRole, node, func(ctx context.Context, conn *client.Conn) error {
		return ask(ctx, conn.Admin())
	})
}

func (e *env) withheldCommand() *cobra.Command {
	c := &cobra.Command{Use: "withheld", Short: "Records that a node has received but does not show"}
	c.AddCommand(
		e.withTargetFlags(&cobra.Command{
			Use: "list", Short: "List withheld records, with why and since when", Args: cobra.NoArgs,
			Long: `List withheld records with their reason and age: those of one node (--node,
--socket), of the gateways that a router knows, or of the dev federation.

Exit code 4: some nodes did not answer.`,
			RunE: func(c *cobra.Command, _ []string) error { return e.listWithheld(c.Context()) },
		}, aRouter|aNode),
		e.withheldOne("show", "Show a withheld record", e.showWithheld),
		e.withheldOne("release", "Check a withheld record again, and show it if it passes",
			func(ctx context.Context, a adminpb.AdminServiceClient, hash string) error {
				_, err := a.ReleaseWithheld(ctx, &adminpb.ReleaseWithheldRequest{Hash: hash})
				return e.printDone("released", hash, err)
			}),
		e.withheldOne("discard", "Delete the content of a withheld record",
			func(ctx context.Context, a adminpb.AdminServiceClient, hash string) error {
				_, err := a.DiscardWithheld(ctx, &adminpb.DiscardWithheldRequest{Hash: hash})
				return e.printDone("discarded", hash, err)
			}),
	)
	return c
}

func (e *env) withheldOne(use, short string, run func(context.Context, adminpb.AdminServiceClient, string) error) *cobra.Command {
	return e.withNodeFlags(&cobra.Command{
		Use: use + " HASH", Short: short,
		Args: cobra.ExactArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, args []string) error {
			return e.onAdmin(c.Context(), func(ctx context.Context, a adminpb.AdminServiceClient) error {
				err := run(ctx, a, args[0])
				switch s := status.Convert(err); s.Code() {
				case codes.NotFound:
					return exit.With(exit.NotFound, errors.New(s.Message()))
				case codes.InvalidArgument:
					return exit.With(exit.Usage, errors.New(s.Message()))
				}
				return err
			})
		},
	})
}

// printDone prints the result of release or discard.
func (e *env) printDone(how, hash string, err error) error {
	if err != nil {
		return err
	}
	if e.format == formatTable {
		_, err = fmt.Fprintln(e.out, how, hash)
		return err
	}
	return e.json(struct {
		Hash string `json:"hash"`
		Done string `json:"done"`
	}{hash, how})
}

func withheldOf(ctx context.Context, a adminpb.AdminServiceClient) ([]withheldRecord, error) {
	s, err := a.ListWithheld(ctx, &adminpb.ListWithheldRequest{})
	var list []withheldRecord
	for err == nil {
		var m *adminpb.ListWithheldResponse
		if m, err = s.Recv(); err == nil {
			for _, w := range m.GetRecords() {
				list = append(list, fromWithheld(w))
			}
		}
	}
	if errors.Is(err, io.EOF) {
		return list, nil
	}
	return nil, err
}

func (e *env) listWithheld(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, e.client.Timeout())
	defer cancel()
	endpoints, silent, err := e.withheldEndpoints(ctx)
	if err != nil {
		return err
	}
	found, lacks := make([][]withheldRecord, len(endpoints)), make([]error, len(endpoints))
	var g errgroup.Group
	for i, p := range endpoints {
		g.Go(func() error {
			lacks[i] = e.client.AskFirst(ctx, client.AnyRole, []client.Endpoint{p}, func(ctx context.Context, conn *client.Conn) error {
				var err error
				found[i], err = withheldOf(ctx, conn.Admin())
				return err
			})
			for j := range found[i] {
				if len(endpoints) > 1 {
					found[i][j].Node = p.Flag()
				}
			}
			return nil
		})
	}
	_ = g.Wait()
	list := append([]withheldRecord{}, slices.Concat(found...)...)
	silent = slices.DeleteFunc(silent, func(r silentRegion) bool { // keep it only if none of its gateways has answered
		for i, p := range endpoints {
			if p.Region == r.Region && lacks[i] == nil {
				return true
			}
		}
		return false
	})
	errs := slices.DeleteFunc(lacks, func(err error) bool { return err == nil })
	if len(errs) == len(endpoints) && len(errs) > 0 {
		return errors.Join(errs...)
	}
	if err := e.printWithheld(list, silent, len(endpoints) > 1); err != nil {
		return err
	}
	if err := e.warnSilent(silent); err != nil {
		return err
	}
	if len(errs) > 0 {
		return exit.With(exit.Partial, errors.Join(errs...))
	}
	return nil
}

// withheldEndpoints lists the nodes to ask: the node that the flags name, the
// gateways that a router knows, or every node of the dev federation. With a
// router, it also returns all regions, so that the caller can report those that
// do not answer.
func (e *env) withheldEndpoints(ctx context.Context) (out []client.Endpoint, regions []silentRegion, err error) {
	if e.client.HasNode() {
		out, err = e.client.Nodes(client.AnyRole)
		return out, nil, err
	}
	if e.client.HasRouter() {
		known, err := e.client.Gateways(ctx)
		for _, r := range known {
			out, regions = append(out, r.Endpoints...), append(regions, silentRegion{r.Region, r.AgeMS})
		}
		return out, regions, err
	}
	out, err = e.client.Nodes(client.Region)
	if err != nil {
		return nil, nil, err
	}
	globals, err := e.client.Nodes(client.Global)
	return append(out, globals...), nil, err
}

func (e *env) printWithheld(list []withheldRecord, silent []silentRegion, withNode bool) error {
	switch e.format {
	case formatJSON:
		return e.json(struct {
			Withheld []withheldRecord `json:"withheld"`
			Silent   []silentRegion   `json:"silent,omitempty"`
		}{list, silent})
	case formatNDJSON:
		for _, w := range list {
			if err := e.json(w); err != nil {
				return err
			}
		}
		return nil
	}
	var rows [][]string
	for _, w := range list {
		table := w.Table
		if w.Lane != "" {
			table = w.Lane + ": " + table
		}
		reason := w.Reason
		if w.Stub {
			reason += " (stub)"
		}
		age := time.Since(time.UnixMilli(w.Since)).Round(time.Second)
		row := []string{w.Hash, reason, age.String(), table, w.Key, w.Point, w.Detail}
		if withNode {
			row = append([]string{w.Node}, row...)
		}
		rows = append(rows, row)
	}
	heading := []string{"HASH", "REASON", "AGE", "TABLE", "KEY", "FROM", "DETAIL"}
	if withNode {
		heading = append([]string{"NODE"}, heading...)
	}
	return e.table(heading, rows)
}

func (e *env) showWithheld(ctx context.Context, a adminpb.AdminServiceClient, hash string) error {
	r, err := a.ShowWithheld(ctx, &adminpb.ShowWithheldRequest{Hash: hash})
	if err != nil {
		return err
	}
	out := withheldCells{withheldRecord: fromWithheld(r.GetRecord()), Deleted: r.GetDeleted(), Cells: map[string]string{}}
	for _, c := range r.GetCells() {
		out.Cells[c.GetColumn()] = c.GetValue()
	}
	if e.format != formatTable {
		return e.json(out)
	}
	rows := [][]string{
		{"table", out.Table}, {"key", out.Key}, {"from", out.Point}, {"reason", out.Reason}, {"detail", out.Detail},
		{"since", time.UnixMilli(out.Since).UTC().Format(time.RFC3339)}, {"deleted", strconv.FormatBool(out.Deleted)}, {"stub", strconv.FormatBool(out.Stub)},
	}
	for _, c := range r.GetCells() {
		rows = append(rows, []string{"cell " + c.GetColumn(), c.GetValue()})
	}
	return e.values([]string{"WHAT", "VALUE"}, rows)
}
