package cli

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
	"github.com/firebreak-dev/firebreak/internal/ops/cell"
	"github.com/firebreak-dev/firebreak/internal/ops/shell"
	clusterpb "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// session calls use with one connection to a region node. There is no time
// limit for the session; use sets one per request.
func (e *env) session(ctx context.Context, use func(context.Context, regionpb.RegionServiceClient, client.Endpoint) error) error {
	node, err := e.client.Node(client.Region)
	if err != nil {
		return err
	}
	return e.client.Ask(ctx, client.Region, node, func(ctx context.Context, conn *client.Conn) error {
		p := conn.At
		return use(ctx, conn.Region(), p)
	})
}

// nodeDB implements [shell.Database] with a region node.
type nodeDB struct {
	node    regionpb.RegionServiceClient
	timeout time.Duration // per statement
	local   bool          // allow CREATE and DROP of local tables
}

// Query implements [shell.Database].
func (d *nodeDB) Query(ctx context.Context, sql string) (shell.Result, error) {
	r, err := d.read(ctx, sql)
	return shell.Result{Columns: r.columns, Rows: plainRows(r.rows)}, err
}

// read runs a SELECT and returns an error if the answer is incomplete.
func (d *nodeDB) read(ctx context.Context, sql string, args ...cell.Value) (queryResult, error) {
	ctx, cancel := context.WithTimeout(ctx, d.timeout)
	defer cancel()
	req := &regionpb.QueryRequest{Sql: sql, TimeoutMs: d.timeout.Milliseconds()}
	for _, a := range args {
		req.Args = append(req.Args, a.Proto())
	}
	s, err := d.node.Query(ctx, req)
	if err != nil {
		return queryResult{}, client.PlainError(err)
	}
	r, err := receiveRegion(s)
	if err != nil {
		return queryResult{}, client.PlainError(err)
	}
	if !r.ended {
		return queryResult{}, errors.New("the answer has no end: ask again")
	}
	return r, nil
}

func plainRows(rows []regionRow) [][]cell.Value {
	out := make([][]cell.Value, len(rows))
	for i, r := range rows {
		out[i] = r.row
	}
	return out
}

// Exec implements [shell.Database].
func (d *nodeDB) Exec(ctx context.Context, sql string) (shell.Result, error) {
	a, err := d.write(ctx, []*regionpb.Statement{{Sql: sql}})
	if err != nil || len(a.Results) == 0 {
		return shell.Result{}, err
	}
	one := a.Results[0]
	return shell.Result{Columns: one.Columns, Rows: one.Rows, Affected: one.Affected, Points: a.Points, Standing: a.Standing, Wrote: true}, nil
}

// executed is the answer of exec. Scripts rely on its keys.
type executed struct {
	Results   []statementResult `json:"results"`
	Changed   uint64            `json:"changed"`
	Points    []string          `json:"points"`
	Standing  []string          `json:"standing,omitempty"`
	DelayedMs int64             `json:"delayed_ms,omitempty"` // delay because of the node's write budget
}

type statementResult struct {
	Affected int64          `json:"rows_affected"`
	Columns  []string       `json:"columns,omitempty"` // set by RETURNING
	Rows     [][]cell.Value `json:"rows,omitempty"`
}

// write runs statements as one transaction.
func (d *nodeDB) write(ctx context.Context, stmts []*regionpb.Statement) (executed, error) {
	ctx, cancel := context.WithTimeout(ctx, d.timeout)
	defer cancel()
	r, err := d.node.Exec(ctx, &regionpb.ExecRequest{Statements: stmts, LocalTables: d.local})
	if err != nil {
		return executed{}, client.PlainError(err)
	}
	w := r.GetWritten()
	out := executed{Changed: w.GetChanged(), Points: pointTexts(w.GetPoints()), Standing: pointTexts(w.GetStanding()), DelayedMs: w.GetDelayedMs()}
	for _, res := range r.GetResults() {
		one := statementResult{Affected: res.GetRowsAffected(), Columns: res.GetColumns()}
		for _, row := range res.GetRows() {
			one.Rows = append(one.Rows, cell.FromRow(row))
		}
		out.Results = append(out.Results, one)
	}
	return out, nil
}

// bindAll gives each statement as many of the arguments as it has parameters,
// in order.
func bindAll(stmts []string, args []*clusterpb.Value) ([]*regionpb.Statement, error) {
	var out []*regionpb.Statement
	given := len(args)
	for i, sql := range stmts {
		n := len(sqltext.Parameters(sql))
		if n > len(args) {
			return nil, fmt.Errorf("statement %d needs %d arguments, there are %d left of %d", i+1, n, len(args), given)
		}
		out = append(out, &regionpb.Statement{Sql: sql, Args: args[:n:n]})
		args = args[n:]
	}
	if len(args) > 0 {
		return nil, fmt.Errorf("%d of %d arguments belong to no parameter", len(args), given)
	}
	return out, nil
}
