package router

import (
	"context"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite/reduce"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/serve/sqlvalue"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/plan"
)

const (
	queryTime    = 5 * time.Second // if the caller gave neither a timeout nor a deadline
	maxQueryTime = 5 * time.Minute
	maxSQL       = 64 << 10
	rowsPerSend  = 500
	bytesPerSend = 1 << 20
)

// Query runs one SELECT in each region that can contribute, and streams the rows.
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
	ctx, cancel := withQueryTime(caller, req.GetTimeoutMs())
	defer cancel()
	u := &queryResult{deliver: send, reduce: req.GetReduce(), parts: p.NotAsked}
	if err := s.fanOut(ctx, req, p.Ask, policy, u); err != nil {
		return err
	}
	if st := u.commonRefusal(); st != nil {
		return st.Err()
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
	if err := u.finish(caller); err != nil {
		return err
	}
	return u.end(&routerv1.QueryEnd{
		Complete: coverage.Complete(parts, listAge), Satisfied: policy.Satisfied(parts), Coverage: coverage.Protos(parts),
	})
}

func checkQuery(req *routerv1.QueryRequest) (plan.Policy, error) {
	if req.GetSql() == "" {
		return plan.Policy{}, status.Error(codes.InvalidArgument, "SQL is empty")
	}
	if n := max(len(req.GetSql()), len(req.GetReduce())); n > maxSQL {
		return plan.Policy{}, status.Errorf(codes.InvalidArgument, "SQL of %d bytes is over the limit of %d", n, maxSQL)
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
	ask := &regionv1.QueryRequest{Sql: req.GetSql(), Args: req.GetArgs(), MaxRows: req.GetMaxRows(), App: req.GetApp()}
	if at, ok := ctx.Deadline(); ok {
		ask.TimeoutMs = max(1, time.Until(at).Milliseconds())
	}
	if len(regions) == 1 {
		answers <- s.regions.client(regions[0]).query(ctx, ask)
	} else {
		for _, region := range regions {
			go func() { answers <- s.regions.client(region).query(ctx, ask) }()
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

// queryResult collects the regions' answers to one query and streams them to the client.
type queryResult struct {
	deliver   func(*routerv1.QueryResponse) error
	reduce    string
	parts     []coverage.Part
	columns   []string
	rows      []*clusterv1.Row        // the rows of all regions, kept only if there is a reduce statement
	pending   *routerv1.QueryResponse // the next message; it waits because more may fit into it
	sent      uint64
	newestEnd time.Time
	invalid   []answer // answers of regions that refused the query itself as invalid
	asked     int
}

// add records one region's answer and sends its rows, or keeps them if there is a reduce
// statement.
func (u *queryResult) add(a answer) error {
	u.asked++
	if a.part.State == coverage.Live || a.part.State == coverage.Stale {
		if u.columns == nil {
			u.columns = a.columns
			if u.reduce == "" && len(a.columns) > 0 {
				u.pending = &routerv1.QueryResponse{Columns: a.columns}
			}
		}
		if !slices.Equal(u.columns, a.columns) {
			a.part.State, a.part.Detail = coverage.Refused, "its columns differ from those that other regions returned"
			a.rows, a.newestEnd = encodedRows{}, time.Time{}
		}
	} else {
		a.rows = encodedRows{}
	}
	if a.code == codes.InvalidArgument || a.code == codes.FailedPrecondition { // the latter from a gateway that is not ready
		u.invalid = append(u.invalid, a)
	}
	if u.reduce != "" && len(u.rows)+a.rows.count > reduce.MaxRows {
		a.part.State, a.part.Detail, a.rows = coverage.Refused, "its rows would exceed the row limit of the reduce query, which combines the results of all regions", encodedRows{}
	}
	u.parts = append(u.parts, a.part)
	if a.newestEnd.After(u.newestEnd) {
		u.newestEnd = a.newestEnd
	}
	return a.rows.each(func(rows []*clusterv1.Row) error {
		if u.reduce != "" {
			u.rows = append(u.rows, rows...)
			return nil
		}
		return u.send(string(a.part.Region), rows)
	})
}

// send sends rows in messages of limited size.
func (u *queryResult) send(region string, rows []*clusterv1.Row) error {
	for len(rows) > 0 {
		n, size := 0, 0
		for n < len(rows) && n < rowsPerSend && (n == 0 || size < bytesPerSend) {
			size += rowSize(rows[n])
			n++
		}
		if u.pending == nil || len(u.pending.Rows) > 0 { // columns go into the message of the first rows
			if err := u.flush(); err != nil {
				return err
			}
			u.pending = &routerv1.QueryResponse{}
		}
		u.pending.Region, u.pending.Rows = region, rows[:n]
		u.sent += uint64(n)
		rows = rows[n:]
	}
	return nil
}

// flush sends the pending message.
func (u *queryResult) flush() error {
	if u.pending == nil {
		return nil
	}
	m := u.pending
	u.pending = nil
	return u.deliver(m)
}

// end sends the last message, together with the pending rows.
func (u *queryResult) end(end *routerv1.QueryEnd) error {
	if u.pending == nil {
		u.pending = &routerv1.QueryResponse{}
	}
	end.Rows = u.sent
	u.pending.End = end
	return u.flush()
}

func rowSize(r *clusterv1.Row) int {
	n := 8
	for _, v := range r.GetValues() {
		n += 12 + len(v.GetText()) + len(v.GetBlob())
	}
	return n
}

// commonRefusal returns the error of an invalid query: every region that was asked refused
// it. Otherwise it returns nil.
func (u *queryResult) commonRefusal() *status.Status {
	if u.asked == 0 || len(u.invalid) < u.asked {
		return nil
	}
	return status.New(codes.InvalidArgument, u.invalid[0].part.Detail)
}

// finish runs the reduce statement on the rows of all regions and sends its result.
func (u *queryResult) finish(ctx context.Context) error {
	if u.reduce == "" || u.columns == nil {
		return nil
	}
	values := make([][]record.Value, len(u.rows))
	for i, r := range u.rows {
		values[i] = sqlvalue.FromRow(r)
	}
	columns, rows, err := reduce.Rows(ctx, u.columns, values, u.reduce)
	if err != nil {
		return status.Errorf(codes.InvalidArgument, "reduce: %v", err)
	}
	u.pending = &routerv1.QueryResponse{Columns: columns}
	reduced := make([]*clusterv1.Row, len(rows))
	for i, r := range rows {
		reduced[i] = sqlvalue.ToRow(r)
	}
	return u.send("", reduced)
}
