package sqlquery

import (
	"cmp"
	"context"
	"errors"
	"math"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite/mergedsql"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/coveragetable"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/sqlvalue"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/directory"
	"github.com/firebreak-dev/firebreak/router/internal/mergedfetch"
	"github.com/firebreak-dev/firebreak/router/internal/regionclient"
	"github.com/firebreak-dev/firebreak/router/plan"
)

// queryMerged fetches the rows that the statement needs, and runs it once. ctx limits the wait for the regions.
func (e *Executor) queryMerged(ctx, caller context.Context, req *routerv1.QueryRequest, p plan.Plan, policy plan.Policy, u *queryResult) error {
	args := sqlvalue.FromRow(&clusterv1.Row{Values: req.GetArgs()})
	in, err := e.fetcher.Fetch(ctx, mergedfetch.Query{
		SQL: req.GetSql(), Args: args, Scope: p, Policy: policy,
		Prune: newPrune(e.cfg.Directory.AppStatuses),
		Ask: func(ctx context.Context, region fleet.Region, r *mergedfetch.Request) mergedfetch.Answer {
			ask := &regionv1.QueryRequest{
				Sql: r.SQL, Args: sqlvalue.ToRow(r.Args).GetValues(), App: cmp.Or(req.GetApp(), string(r.App)), TimeoutMs: millisecondsLeft(ctx),
			}
			a := e.cfg.Regions.Client(region).Query(ctx, ask, func() regionclient.Receiver { return r.NewRows(u.spool) })
			rows, _ := a.Rows.(*mergedfetch.Rows)
			return mergedfetch.Answer{Part: a.Part, Rows: rows, Invalid: a.Invalid(), Limit: a.Limit, NewestEnd: a.NewestEnd}
		},
	})
	if err != nil {
		return statementStatus(req, err)
	}
	u.parts = e.recheck(req, in.Coverage, in.NewestEnd)
	u.notices = in.Notices
	if in.Named {
		u.listAge = 0
	}
	u.message().Merged = true
	if !in.Answered {
		return nil
	}
	if err := coveragetable.Fill(in.Tables, u.parts, u.listAge, u.spool); err != nil {
		return statementStatus(req, err)
	}
	if in.OnlyCoverage {
		u.parts = nil
	}
	maxRows := int(min(req.GetMaxRows(), math.MaxInt32))
	return e.runStatement(caller, req, mergedsql.Statement{SQL: req.GetSql(), Args: args, Tables: in.Tables, MaxRows: maxRows}, u)
}

// newPrune returns mergedfetch.Query.Prune for one statement. If the directory has an app nowhere, it
// rules out no region: the app may be new.
func newPrune(statusesOf func(fleet.App) []directory.AppStatus) func(fleet.Region, fleet.App) (coverage.Part, bool) {
	known := map[fleet.App][]directory.AppStatus{}
	return func(region fleet.Region, app fleet.App) (coverage.Part, bool) {
		if known[app] == nil {
			known[app] = statusesOf(app)
		}
		for _, st := range known[app] {
			if st.Region == region {
				return st.Part, st.Part.State == coverage.Pruned && directory.Lists(known[app])
			}
		}
		return coverage.Part{}, false
	}
}

// runStatement runs a statement at the router, and sends its result. The request's timeout begins
// again, because a silent region may have used it up.
func (e *Executor) runStatement(caller context.Context, req *routerv1.QueryRequest, st mergedsql.Statement, u *queryResult) error {
	ctx, cancel := withQueryTime(caller, req.GetTimeoutMs())
	defer cancel()
	result, err := e.cfg.Statements.Run(ctx, st, u.spool)
	if err != nil {
		return statementStatus(req, err)
	}
	u.message().Columns = result.Columns
	return u.send("", result.Rows)
}

// errTooSlow has the same code as at a node. DeadlineExceeded would suggest that the router is silent.
var errTooSlow = status.Error(codes.ResourceExhausted, "the statement took too long: add a WHERE, join only by equalities, or raise the timeout")

// statementStatus converts the error of a statement that the router runs itself.
func statementStatus(req *routerv1.QueryRequest, err error) error {
	prefix := "reduce: "
	if req.GetMerged() {
		prefix = refusedStatement
	}
	code := codes.InvalidArgument
	switch {
	case regionclient.OverLimit(err):
		code = codes.ResourceExhausted
	case errors.Is(err, context.Canceled):
		code = codes.Canceled
	case errors.Is(err, context.DeadlineExceeded):
		return errTooSlow
	}
	return status.Error(code, prefix+err.Error())
}
