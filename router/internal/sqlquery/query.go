// Package sqlquery runs a SELECT across regions. It asks the regions that can contribute, in
// parallel, and streams their rows. It can also run one statement at the router: over the regions'
// results (reduce), or over their tables (merged). The end of every answer says how each region was
// covered.
//
// gRPC, HTTP and the PostgreSQL port all use Executor.Query. Package plan chooses the regions, and
// package mergedfetch fetches the rows of a merged statement.
package sqlquery

import (
	"context"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/engine/store/spool"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite/mergedsql"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/ownquery"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/directory"
	"github.com/firebreak-dev/firebreak/router/internal/directorycopy"
	"github.com/firebreak-dev/firebreak/router/internal/mergedfetch"
	"github.com/firebreak-dev/firebreak/router/internal/regionclient"
	"github.com/firebreak-dev/firebreak/router/plan"
)

const (
	queryTime    = 5 * time.Second // if the caller gave neither a timeout nor a deadline
	maxQueryTime = 5 * time.Minute
	maxSQL       = 64 << 10
)

// Config configures an Executor. All fields are required.
type Config struct {
	Directory   *directorycopy.Copy
	Regions     *regionclient.Pool
	Statements  *mergedsql.Engine     // runs merged and reduce statements
	CheckDenied func(fleet.App) error // returns an error if the control file denies the app
	Now         func() instant.Instant

	// AppStatuses says which regions may run an app. It may ask them.
	AppStatuses func(context.Context, fleet.App) []directory.AppStatus
}

// Executor runs the queries of all users. Safe for concurrent use.
type Executor struct {
	cfg     Config
	fetcher *mergedfetch.Fetcher
}

// NewExecutor returns an Executor.
func NewExecutor(cfg Config) *Executor {
	return &Executor{cfg: cfg, fetcher: &mergedfetch.Fetcher{Engine: cfg.Statements}}
}

// Query runs one SELECT in each region that can contribute, or once over their merged tables. It
// calls send with each message of the answer.
func (e *Executor) Query(caller context.Context, req *routerv1.QueryRequest, send func(*routerv1.QueryResponse) error) error {
	policy, err := checkQuery(req)
	if err != nil {
		return err
	}
	ctx, cancel := withQueryTime(caller, req.GetTimeoutMs())
	defer cancel()
	p, listAge, err := e.planQuery(ctx, req)
	if err != nil {
		return err
	}
	u := &queryResult{querySender: querySender{deliver: send}, spool: e.cfg.Statements.Spool(), reduces: req.GetReduce() != "", listAge: listAge}
	defer u.spool.Close()
	if ownquery.Marked(caller) {
		u.spool = spool.InMemory() // the router's own queries must work when users have filled the space
	}
	if req.GetMerged() {
		err = e.queryMerged(ctx, caller, req, p, policy, u)
	} else {
		err = e.queryEach(ctx, caller, req, p, policy, u)
		u.parts = e.recheck(req, u.parts, u.newestEnd)
	}
	if err != nil {
		return err
	}
	return u.end(&routerv1.QueryEnd{
		Complete:  coverage.Complete(u.parts, u.listAge),
		Satisfied: policy.Satisfied(u.parts) || len(u.parts) == 0 && req.GetMerged(),
		Coverage:  coverage.Protos(u.parts),
		Notices:   u.notices,
	})
}

// recheck adds to the coverage of a query by app what the directory says after the regions have answered.
func (e *Executor) recheck(req *routerv1.QueryRequest, parts []coverage.Part, newestEnd time.Time) []coverage.Part {
	if _, byApp := req.GetWhere().(*routerv1.QueryRequest_App); !byApp {
		return parts
	}
	for i, part := range parts {
		if st, ok := e.cfg.Directory.AppStatus(part.Region, fleet.App(req.GetApp())); ok {
			parts[i] = st.Cover(part)
		}
	}
	return plan.RecheckPruned(parts, newestEnd, e.cfg.Now().Time())
}

// queryEach runs the statement in each region, and then the reduce statement, if there is one. ctx limits
// the wait for the regions.
func (e *Executor) queryEach(ctx, caller context.Context, req *routerv1.QueryRequest, p plan.Plan, policy plan.Policy, u *queryResult) error {
	u.parts = p.NotAsked
	if err := e.fanOut(ctx, req, p.Ask, policy, u); err != nil {
		return err
	}
	if u.asked > 0 && len(u.invalid) == u.asked {
		return status.Error(codes.InvalidArgument, u.invalid[0].Part.Detail)
	}
	if !u.reduces || u.columns == nil {
		return nil
	}
	return e.runStatement(caller, req, mergedsql.Statement{SQL: req.GetReduce(), Tables: []mergedsql.Table{mergedsql.Answers(u.columns, u.kept)}}, u)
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
func (e *Executor) planQuery(ctx context.Context, req *routerv1.QueryRequest) (plan.Plan, time.Duration, error) {
	_, ever := e.cfg.Directory.Age()
	names := e.cfg.Directory.Names()
	if len(names) == 0 {
		return plan.Plan{}, 0, directorycopy.ErrNoRegion
	}
	known := func(r fleet.Region) bool { return slices.Contains(names, r) }
	switch w := req.GetWhere().(type) {
	case *routerv1.QueryRequest_App:
		app := fleet.App(w.App)
		if err := app.Check(); err != nil {
			return plan.Plan{}, 0, status.Error(codes.InvalidArgument, err.Error())
		}
		if err := e.cfg.CheckDenied(app); err != nil {
			return plan.Plan{}, 0, err
		}
		at, _ := ctx.Deadline()
		ctx, cancel := context.WithTimeout(ctx, time.Until(at)/2) // a silent region must leave time for the others' rows
		defer cancel()
		return plan.ForApp(e.cfg.AppStatuses(ctx, app)), ever, nil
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
	return plan.ForRegions(e.cfg.Directory.Counted(), known), ever, nil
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
func (e *Executor) fanOut(ctx context.Context, req *routerv1.QueryRequest, regions []fleet.Region, policy plan.Policy, u *queryResult) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answers := make(chan regionclient.Answer, len(regions)) // one slot per region, so that no goroutine blocks
	ask := &regionv1.QueryRequest{Sql: req.GetSql(), Args: req.GetArgs(), MaxRows: req.GetMaxRows(), App: req.GetApp(), TimeoutMs: millisecondsLeft(ctx)}
	if len(regions) == 1 {
		answers <- e.cfg.Regions.Client(regions[0]).Query(ctx, ask, regionclient.SpoolIn(u.spool))
	} else {
		for _, region := range regions {
			go func() { answers <- e.cfg.Regions.Client(region).Query(ctx, ask, regionclient.SpoolIn(u.spool)) }()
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
	listAge   time.Duration // of the list of regions on which the answer rests
	notices   []string
	columns   []string
	kept      []mergedsql.Part // the rows of all regions, only if there is a reduce statement
	newestEnd time.Time
	invalid   []regionclient.Answer // answers of regions that refused the query itself as invalid
	asked     int
}

// add records one region's answer and sends its rows, or keeps them if there is a reduce
// statement.
func (u *queryResult) add(a regionclient.Answer) error {
	u.asked++
	rows, answered := a.Rows.(*regionclient.SpooledRows)
	if answered && u.columns == nil && len(a.Columns) > 0 {
		u.columns = a.Columns
		if !u.reduces {
			u.pending = &routerv1.QueryResponse{Columns: a.Columns}
		}
	}
	if answered && (len(a.Columns) == 0 || !slices.Equal(u.columns, a.Columns)) {
		a.Part.State = coverage.Refused
		a.Part.Detail = "its columns differ from those that other regions returned"
		answered = false
	}
	if a.Invalid() {
		u.invalid = append(u.invalid, a)
	}
	u.parts = append(u.parts, a.Part)
	if !answered {
		return nil
	}
	if a.NewestEnd.After(u.newestEnd) {
		u.newestEnd = a.NewestEnd
	}
	if u.reduces {
		u.kept = append(u.kept, mergedsql.Part{Label: string(a.Part.Region), Rows: rows.Rows})
		return nil
	}
	return u.send(string(a.Part.Region), rows.Rows)
}
