package router

import (
	"context"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/engine/store/spool"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite/reduce"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/ownquery"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/internal/merged"
	"github.com/firebreak-dev/firebreak/router/plan"
)

const (
	queryTime    = 5 * time.Second // if the caller gave neither a timeout nor a deadline
	maxQueryTime = 5 * time.Minute
	maxSQL       = 64 << 10
)

// Query runs one SELECT in each region that can contribute, or once over their merged tables, and
// streams the rows.
func (s *service) Query(req *routerv1.QueryRequest, stream routerv1.RouterService_QueryServer) error {
	return s.query(stream.Context(), req, stream.Send)
}

// query is Query for any protocol. It calls send with each message of the answer.
func (s *service) query(caller context.Context, req *routerv1.QueryRequest, send func(*routerv1.QueryResponse) error) error {
	policy, err := checkQuery(req)
	if err != nil {
		return err
	}
	p, listAge, err := s.planQuery(req)
	if err != nil {
		return err
	}
	u := &queryResult{querySender: querySender{deliver: send}, spool: s.statements.Spool(), reduces: req.GetReduce() != ""}
	defer u.spool.Close()
	if ownquery.Marked(caller) {
		u.spool = spool.InMemory() // the router's own queries must work when users have filled the space
	}
	end := &routerv1.QueryEnd{}
	if req.GetMerged() {
		var in merged.Input
		in, err = s.queryMerged(caller, req, p, policy, u)
		end.Notices = in.Notices
		if in.Named {
			listAge = 0
		}
	} else {
		err = s.queryEach(caller, req, p, policy, u)
	}
	if err != nil {
		return err
	}
	parts := u.parts
	if _, byApp := req.GetWhere().(*routerv1.QueryRequest_App); byApp {
		for i, part := range parts {
			if st, ok := s.directory.appStatus(part.Region, fleet.App(req.GetApp())); ok {
				parts[i] = st.Cover(part)
			}
		}
		parts = plan.RecheckPruned(parts, u.newestEnd, s.directory.now().Time())
	}
	end.Complete = coverage.Complete(parts, listAge)
	end.Satisfied = policy.Satisfied(parts) || len(parts) == 0 && req.GetMerged()
	end.Coverage = coverage.Protos(parts)
	return u.end(end)
}

// queryEach runs the statement in each region, and then the reduce statement, if there is one.
func (s *service) queryEach(caller context.Context, req *routerv1.QueryRequest, p plan.Plan, policy plan.Policy, u *queryResult) error {
	ctx, cancel := withQueryTime(caller, req.GetTimeoutMs())
	defer cancel()
	u.parts = p.NotAsked
	if err := s.fanOut(ctx, req, p.Ask, policy, u); err != nil {
		return err
	}
	if u.asked > 0 && len(u.invalid) == u.asked {
		return status.Error(codes.InvalidArgument, u.invalid[0].part.Detail)
	}
	if !u.reduces || u.columns == nil {
		return nil
	}
	return s.runStatement(caller, req, reduce.Statement{SQL: req.GetReduce(), Tables: []reduce.Table{reduce.Answers(u.columns, u.kept)}}, u)
}

func checkQuery(req *routerv1.QueryRequest) (plan.Policy, error) {
	if req.GetSql() == "" {
		return plan.Policy{}, status.Error(codes.InvalidArgument, "SQL is empty")
	}
	if n := max(len(req.GetSql()), len(req.GetReduce())); n > maxSQL {
		return plan.Policy{}, status.Errorf(codes.InvalidArgument, "SQL of %d bytes is over the limit of %d", n, maxSQL)
	}
	if req.GetMerged() && req.GetReduce() != "" {
		return plan.Policy{}, status.Error(codes.InvalidArgument, "a merged query has one result, so there is nothing to reduce: leave out one of the two")
	}
	switch req.GetPolicy() {
	case routerv1.Policy_POLICY_UNSPECIFIED, routerv1.Policy_POLICY_ALL:
		return plan.Policy{Kind: plan.All}, nil
	case routerv1.Policy_POLICY_ANY:
		return plan.Policy{Kind: plan.Any}, nil
	case routerv1.Policy_POLICY_QUORUM:
		if req.GetQuorum() < 1 || req.GetQuorum() > 1<<16 {
			return plan.Policy{}, status.Errorf(codes.InvalidArgument, "quorum of %d regions: want 1 to 65536", req.GetQuorum())
		}
		return plan.Policy{Kind: plan.Quorum, Quorum: int(req.GetQuorum())}, nil
	}
	return plan.Policy{}, status.Errorf(codes.InvalidArgument, "unknown policy %v", req.GetPolicy())
}

// planQuery decides which regions to ask. It also returns the age of the list of regions on
// which the answer rests; that is 0 if the caller named the regions.
func (s *service) planQuery(req *routerv1.QueryRequest) (plan.Plan, time.Duration, error) {
	_, ever := s.directory.age()
	names := s.directory.names()
	if len(names) == 0 {
		return plan.Plan{}, 0, errNoRegion
	}
	known := func(r fleet.Region) bool { return slices.Contains(names, r) }
	switch w := req.GetWhere().(type) {
	case *routerv1.QueryRequest_App:
		app := fleet.App(w.App)
		if err := app.Check(); err != nil {
			return plan.Plan{}, 0, status.Error(codes.InvalidArgument, err.Error())
		}
		if err := s.checkDenied(app); err != nil {
			return plan.Plan{}, 0, err
		}
		return plan.ForApp(s.directory.appStatuses(app)), ever, nil
	case *routerv1.QueryRequest_Region:
		return plan.ForRegions([]fleet.Region{fleet.Region(w.Region)}, known), 0, nil
	case *routerv1.QueryRequest_Regions:
		wanted := make([]fleet.Region, len(w.Regions.GetRegions()))
		for i, r := range w.Regions.GetRegions() {
			wanted[i] = fleet.Region(r)
		}
		if len(wanted) == 0 {
			return plan.Plan{}, 0, status.Error(codes.InvalidArgument, "the request's list of regions is empty: name at least one region")
		}
		return plan.ForRegions(wanted, known), 0, nil
	}
	return plan.ForRegions(s.directory.counted(), known), ever, nil
}

func withQueryTime(ctx context.Context, ms int64) (context.Context, context.CancelFunc) {
	limit := queryTime
	if ms > 0 {
		limit = min(coverage.AgeFromMS(ms), maxQueryTime)
	}
	if at, ok := ctx.Deadline(); ok {
		limit = min(limit, plan.SoftDeadline(time.Until(at)))
	}
	return context.WithTimeout(ctx, max(limit, time.Millisecond))
}

// fanOut asks the regions in parallel and adds each answer to u as it arrives, until the
// policy is satisfied. Regions that have not answered by then are reported as not waited
// for.
func (s *service) fanOut(ctx context.Context, req *routerv1.QueryRequest, regions []fleet.Region, policy plan.Policy, u *queryResult) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answers := make(chan answer, len(regions)) // one slot per region, so that no goroutine blocks
	ask := &regionv1.QueryRequest{Sql: req.GetSql(), Args: req.GetArgs(), MaxRows: req.GetMaxRows(), App: req.GetApp(), TimeoutMs: millisecondsLeft(ctx)}
	if len(regions) == 1 {
		answers <- s.regions.client(regions[0]).query(ctx, ask, spoolIn(u.spool))
	} else {
		for _, region := range regions {
			go func() { answers <- s.regions.client(region).query(ctx, ask, spoolIn(u.spool)) }()
		}
	}
	for left := len(regions) - 1; left >= 0; left-- {
		a := <-answers
		if err := u.add(a); err != nil {
			return err
		}
		if left > 0 {
			if err := u.flush(); err != nil {
				return err
			}
		}
		if policy.Enough(u.parts) {
			cancel() // the other calls return at once and are reported as not waited for
		}
	}
	return nil
}

// millisecondsLeft returns the time that a region has for a request.
func millisecondsLeft(ctx context.Context) int64 {
	at, _ := ctx.Deadline()
	return max(1, time.Until(at).Milliseconds())
}

// queryResult collects the regions' answers to one query and streams them to the client.
type queryResult struct {
	querySender
	spool     *spool.Spool
	reduces   bool
	parts     []coverage.Part
	columns   []string
	kept      []reduce.Part // the rows of all regions, only if there is a reduce statement
	newestEnd time.Time
	invalid   []answer // answers of regions that refused the query itself as invalid
	asked     int
}

// add records one region's answer and sends its rows, or keeps them if there is a reduce
// statement.
func (u *queryResult) add(a answer) error {
	u.asked++
	rows, answered := a.rows.(*answerRows)
	if answered && u.columns == nil && len(a.columns) > 0 {
		u.columns = a.columns
		if !u.reduces {
			u.pending = &routerv1.QueryResponse{Columns: a.columns}
		}
	}
	if answered && (len(a.columns) == 0 || !slices.Equal(u.columns, a.columns)) {
		a.part.State = coverage.Refused
		a.part.Detail = "its columns differ from those that other regions returned"
		answered = false
	}
	if a.invalid() {
		u.invalid = append(u.invalid, a)
	}
	u.parts = append(u.parts, a.part)
	if !answered {
		return nil
	}
	if a.newestEnd.After(u.newestEnd) {
		u.newestEnd = a.newestEnd
	}
	if u.reduces {
		u.kept = append(u.kept, reduce.Part{Label: string(a.part.Region), Rows: rows.Rows})
		return nil
	}
	return u.send(string(a.part.Region), rows.Rows)
}
