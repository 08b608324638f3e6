package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/cmdflag"
	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/ops/cell"
	clusterpb "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerpb "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// queryFlags holds the flags of query.
type queryFlags struct {
	region, app string
	args        []string
	policy      string
	quorum      uint32
	maxRows     uint64
	reduce      string
}

// queryAnswer is the answer of query -o json. Scripts rely on its keys.
type queryAnswer struct {
	Columns  []string       `json:"columns"`
	Rows     [][]cell.Value `json:"rows"`
	Coverage coverages      `json:"coverage"`
	Complete bool           `json:"complete"`

	Satisfied *bool `json:"satisfied,omitempty"` // with --policy any or quorum
}

// regionRow is a row with the region that it comes from.
type regionRow struct {
	region string
	row    []cell.Value
}

// queryResult is the answer of one server. If an error occurred, it is
// incomplete.
type queryResult struct {
	columns   []string
	rows      []regionRow
	coverage  coverages
	complete  bool
	satisfied *bool // whether the policy is satisfied; nil for the policy all, which also needs a current list of regions
	ended     bool  // the server sent the end of the answer
}

func (e *env) queryCommand() *cobra.Command {
	var q queryFlags
	c := e.withTargetFlags(&cobra.Command{
		Use:   "query SQL",
		Short: "Run a read-only SELECT in every region, some, or on one node",
		Long: `Run one read-only SELECT. A router asks every region; --region asks one region, and
--app the regions that run an app. With --node or --socket, one region node answers
alone.

Rows that arrive are always printed. Exit code 4: some region is not covered, so
rows may be missing; with --policy any or quorum, too few regions are covered.`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, args []string) error {
			ctx, cancel := context.WithTimeout(c.Context(), e.client.Timeout())
			defer cancel()
			return e.query(ctx, args[0], q)
		},
	}, aRouter|aNode)
	f := c.Flags()
	f.StringVar(&q.region, "region", "", "ask only this region")
	f.StringVar(&q.app, "app", "", "ask the regions where this app may run")
	f.StringArrayVar(&q.args, "arg", nil, `value of the next "?": a number, null, {"blob":"hex"}, "quoted text" or text`)
	f.StringVar(&q.policy, "policy", "all", "when the answer is good enough: all, any or quorum")
	f.Uint32Var(&q.quorum, "quorum", 0, "regions that must answer under --policy quorum")
	f.Uint64Var(&q.maxRows, "max-rows", 0, "maximum number of rows per region; 0 means the region's own limit")
	f.StringVar(&q.reduce, "reduce", "", `SELECT over the union of all regions, which is the table "rows"`)
	c.MarkFlagsMutuallyExclusive("region", "app")
	cmdflag.Offer(c, "policy", "all", "any", "quorum")
	return c
}

func (e *env) query(ctx context.Context, sql string, q queryFlags) error {
	args, err := queryArgs(q.args)
	if err := errors.Join(err, q.check(sql)); err != nil {
		return exit.With(exit.Usage, err)
	}
	if !e.client.HasRouter() && e.client.HasNode() {
		return e.queryNode(ctx, sql, q, args)
	}
	req, err := q.request(sql, args, e.client.Timeout().Milliseconds())
	if err != nil {
		return exit.With(exit.Usage, err)
	}
	endpoints, err := e.client.Routers()
	if err != nil {
		return err
	}
	return e.client.AskFirst(ctx, client.Router, endpoints, func(ctx context.Context, conn *client.Conn) error {
		router := conn.Router()
		if q.region != "" {
			if err := checkRegion(ctx, router, q.region); err != nil {
				return err
			}
		}
		s, err := router.Query(ctx, req)
		if err != nil {
			return err
		}
		r, err := receiveRouter(s)
		if q.policy == "all" {
			r.satisfied = nil
		}
		if err := e.printAnswer(r, err); err != nil {
			return err
		}
		if q.reduce == "" && len(r.coverage) > 1 && aggregates(sql) && e.format == formatTable {
			e.note("each region counted for itself: --reduce 'SELECT …' adds up the rows of all, which are the table \"rows\"")
		}
		return nil
	})
}

// checkRegion refuses a region that the router does not know.
func checkRegion(ctx context.Context, router routerpb.RouterServiceClient, region string) error {
	r, err := router.ListRegions(ctx, &routerpb.ListRegionsRequest{})
	if err != nil || len(r.GetRegions()) == 0 {
		return nil // the query itself returns the reason
	}
	var names []string
	for _, i := range r.GetRegions() {
		names = append(names, i.GetRegion())
	}
	if slices.Contains(names, region) {
		return nil
	}
	return exit.With(exit.Usage, fmt.Errorf("there is no region %q: there are %s", region, strings.Join(names, ", ")))
}

// aggregates reports whether a SELECT counts or groups rows.
func aggregates(sql string) bool {
	for _, t := range sqltext.Lex(sql) {
		switch strings.ToLower(t.Text) {
		case "count", "sum", "avg", "total", "group":
			return true
		}
	}
	return false
}

// check refuses what is certainly invalid. Servers check the SQL itself.
func (q queryFlags) check(sql string) error {
	switch {
	case strings.TrimSpace(sql) == "":
		return errors.New("the SQL is empty: give one SELECT")
	case !utf8.ValidString(sql) || !utf8.ValidString(q.reduce):
		return errors.New("the SQL is not valid UTF-8")
	case q.region != "":
		return fleet.Region(q.region).Check()
	case q.app != "":
		return fleet.App(q.app).Check()
	}
	return nil
}

// queryNode queries one region node. The answer covers only its region.
func (e *env) queryNode(ctx context.Context, sql string, q queryFlags, args []*clusterpb.Value) error {
	if q.region != "" || q.app != "" || q.reduce != "" || q.policy != "all" || q.quorum > 0 {
		return exit.With(exit.Usage, errors.New("--region, --app, --reduce, --policy and --quorum are for routers; one node answers for its own region"))
	}
	endpoints, err := e.client.Nodes(client.Region)
	if err != nil {
		return err
	}
	return e.client.AskFirst(ctx, client.Region, endpoints, func(ctx context.Context, conn *client.Conn) error {
		s, err := conn.Region().Query(ctx, &regionpb.QueryRequest{
			Sql: sql, Args: args, MaxRows: q.maxRows, TimeoutMs: e.client.Timeout().Milliseconds(),
		})
		if err != nil {
			return err
		}
		r, err := receiveRegion(s)
		return e.printAnswer(r, err)
	})
}

func queryArgs(args []string) ([]*clusterpb.Value, error) {
	var out []*clusterpb.Value
	for _, a := range args {
		v, err := cell.Parse(a)
		if err != nil {
			return nil, err
		}
		out = append(out, v.Proto())
	}
	return out, nil
}

func (q queryFlags) request(sql string, args []*clusterpb.Value, timeoutMS int64) (*routerpb.QueryRequest, error) {
	req := &routerpb.QueryRequest{Sql: sql, Args: args, Quorum: q.quorum, TimeoutMs: timeoutMS, MaxRows: q.maxRows, Reduce: q.reduce}
	switch q.policy {
	case "all":
		req.Policy = routerpb.Policy_POLICY_ALL
	case "any":
		req.Policy = routerpb.Policy_POLICY_ANY
	case "quorum":
		req.Policy = routerpb.Policy_POLICY_QUORUM
	default:
		return nil, fmt.Errorf("policy %q: want all, any or quorum", q.policy)
	}
	if (q.quorum > 0) != (q.policy == "quorum") {
		return nil, errors.New("--quorum and --policy quorum belong together")
	}
	switch {
	case q.region != "":
		req.Where = &routerpb.QueryRequest_Region{Region: q.region}
	case q.app != "":
		req.Where = &routerpb.QueryRequest_App{App: q.app}
	}
	return req, nil
}

func receiveRouter(s grpc.ServerStreamingClient[routerpb.QueryResponse]) (queryResult, error) {
	var out queryResult
	for {
		m, err := s.Recv()
		if errors.Is(err, io.EOF) {
			return out, nil
		} else if err != nil {
			return out, err
		}
		out.add(m.GetColumns(), m.GetRegion(), m.GetRows())
		if end := m.GetEnd(); end != nil {
			out.ended, out.complete, out.coverage = true, end.GetComplete(), fromCoverage(end.GetCoverage())
			satisfied := end.GetSatisfied()
			out.satisfied = &satisfied
		}
	}
}

func receiveRegion(s grpc.ServerStreamingClient[regionpb.QueryResponse]) (queryResult, error) {
	var out queryResult
	for {
		m, err := s.Recv()
		if errors.Is(err, io.EOF) {
			return out, nil
		} else if err != nil {
			return out, err
		}
		out.add(m.GetColumns(), "", m.GetRows())
		if end := m.GetEnd(); end != nil {
			out.ended, out.coverage = true, fromCoverage([]*clusterpb.Coverage{end.GetCoverage()})
			out.complete = oneCoverage(end.GetCoverage()).Covered()
		}
	}
}

func (r *queryResult) add(columns []string, region string, rows []*clusterpb.Row) {
	if len(columns) > 0 && r.columns == nil {
		r.columns = columns
	}
	for _, row := range rows {
		r.rows = append(r.rows, regionRow{region, cell.FromRow(row)})
	}
}

// printAnswer prints what arrived and returns the error for its exit code. If
// err occurred before anything arrived, it returns err.
func (e *env) printAnswer(r queryResult, err error) error {
	if err != nil && r.columns == nil && len(r.rows) == 0 {
		return err
	}
	if r.ended && len(r.coverage) == 0 {
		return errNoRegions
	}
	if printErr := e.printQuery(r); printErr != nil {
		return printErr
	}
	e.warnUncovered(r.coverage)
	switch {
	case err != nil:
		return exit.With(exit.Partial, fmt.Errorf("the answer was cut: %s", status.Convert(err).Message()))
	case !r.ended:
		return exit.With(exit.Partial, errors.New("the answer has no end"))
	}
	return answerError(true, r.complete || r.satisfied != nil && *r.satisfied)
}

func (e *env) printQuery(r queryResult) error {
	columns := append([]string{}, r.columns...)
	if r.coverage == nil {
		r.coverage = coverages{}
	}
	switch e.format {
	case formatJSON:
		a := queryAnswer{Columns: columns, Rows: [][]cell.Value{}, Coverage: r.coverage, Complete: r.complete, Satisfied: r.satisfied}
		for _, row := range r.rows {
			a.Rows = append(a.Rows, row.row)
		}
		return e.json(a)
	case formatNDJSON:
		return e.printQueryLines(columns, r)
	}
	withRegion := false
	for _, row := range r.rows {
		withRegion = withRegion || row.region != ""
	}
	if withRegion {
		columns = append([]string{"(region)"}, columns...)
	}
	var rows [][]string
	for _, row := range r.rows {
		var cells []string
		if withRegion {
			cells = append(cells, row.region)
		}
		for _, v := range row.row {
			cells = append(cells, v.Text())
		}
		rows = append(rows, cells)
	}
	return e.values(columns, rows)
}

// printQueryLines prints one line with "columns", one with "region" and "row"
// per row, and one with "end".
func (e *env) printQueryLines(columns []string, r queryResult) error {
	if err := e.json(map[string]any{"columns": columns}); err != nil {
		return err
	}
	only := "" // a single node's rows have no region; they belong to the one region that it covers
	if len(r.coverage) == 1 {
		for only = range r.coverage {
		}
	}
	for _, row := range r.rows {
		if err := e.json(struct {
			Region string       `json:"region"`
			Row    []cell.Value `json:"row"`
		}{cmp.Or(row.region, only), row.row}); err != nil {
			return err
		}
	}
	type end struct {
		Coverage coverages `json:"coverage"`
		Complete bool      `json:"complete"`

		Satisfied *bool `json:"satisfied,omitempty"`
	}
	return e.json(map[string]end{"end": {r.coverage, r.complete, r.satisfied}})
}
