package sqlquery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/sqlstate"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/sqlvalue"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// PostgresReader returns the reader for the PostgreSQL port.
func (e *Executor) PostgresReader() postgres.Reader { return postgresReader{e} }

// postgresReader runs the statements of the PostgreSQL port in the regions.
type postgresReader struct{ executor *Executor }

// Read implements [postgres.Reader].
func (p postgresReader) Read(ctx context.Context, q postgres.Query, out *postgres.Result) error {
	req, err := p.request(q)
	if err != nil {
		return err
	}
	answer := &postgresAnswer{out: out, oneRegion: q.Scope.Any}
	err = p.executor.Query(ctx, req, answer.add)
	for _, notice := range answer.end.GetNotices() {
		out.Warn(sqlstate.Warning.Errorf("%s", notice))
	}
	switch st, isStatus := status.FromError(err); {
	case ctx.Err() != nil:
		return ctx.Err()
	case st.Code() == codes.InvalidArgument:
		return statementError(st.Message(), q.Scope)
	case errors.Is(err, errTooSlow):
		return context.DeadlineExceeded
	case st.Code() == codes.ResourceExhausted:
		return sqlstate.OverLimit.Errorf("%s", strings.TrimPrefix(st.Message(), refusedStatement))
	case err != nil && isStatus:
		return sqlstate.Partial.Errorf("%s", st.Message())
	case err != nil, answer.end.GetComplete(), q.Scope.Any && answer.answered:
		return err
	}
	return answer.incomplete(q.Scope)
}

func (p postgresReader) request(q postgres.Query) (*routerv1.QueryRequest, error) {
	req := &routerv1.QueryRequest{Sql: q.SQL, Args: sqlvalue.ToRow(q.Args).GetValues(), TimeoutMs: max(1, q.Timeout.Milliseconds()), Merged: q.Scope.Merged}
	if q.Scope.Any {
		req.Policy = routerv1.Policy_POLICY_ANY
	}
	switch scope := q.Scope; {
	case scope.App != "" && len(scope.Regions) > 0:
		return nil, sqlstate.BadSetting.Errorf("both firebreak.app and firebreak.regions are set").WithHint("Leave one of the two settings out.")
	case scope.App != "":
		req.Where = &routerv1.QueryRequest_App{App: scope.App}
	case len(scope.Regions) > 0:
		req.Where = &routerv1.QueryRequest_Regions{Regions: &routerv1.Regions{Regions: scope.Regions}}
	}
	known := p.executor.cfg.Directory.Names()
	for _, name := range q.Scope.Regions {
		if len(known) > 0 && !slices.Contains(known, fleet.Region(name)) {
			return nil, sqlstate.BadSetting.Errorf("firebreak.regions: there is no region %q", name).
				WithHint("The regions are %v. To query all of them, leave the setting out.", known)
		}
	}
	return req, nil
}

// refusedStatement begins the error of a region that cannot run a statement.
const refusedStatement = "query: "

// statementError returns a region's error for a statement.
func statementError(message string, scope postgres.Scope) error {
	message = strings.TrimPrefix(message, refusedStatement)
	switch {
	case message == "no such column: region" && scope.Merged:
		return sqlstate.UnknownColumn.Errorf("%s", message).WithHint("* leaves out the column 'region'. In a subquery, write SELECT region, *.")
	case message == "no such column: region":
		return sqlstate.UnknownColumn.Errorf("%s", message).
			WithHint("The router adds the column 'region' only after the regions have answered. To use it in a statement, connect to the database 'merged'. Or choose regions with SET LOCAL firebreak.regions in a transaction.")
	case message == "no such table: rows":
		return sqlstate.UnknownTable.Errorf("%s", message).WithHint("Only the SELECT in the setting firebreak.reduce can read the table 'rows'.")
	}
	return errors.New(message)
}

// postgresAnswer adds the messages of an answer to a result.
type postgresAnswer struct {
	out       *postgres.Result
	oneRegion bool // only the rows of the first region count

	answered bool   // a region has sent its columns
	first    string // region of the first rows
	row      []record.Value
	end      *routerv1.QueryEnd
}

func (a *postgresAnswer) add(m *routerv1.QueryResponse) error {
	if len(m.GetColumns()) > 0 {
		a.out.SetColumns(m.GetColumns())
		a.answered = true
	}
	a.end, a.first = m.GetEnd(), cmp.Or(a.first, m.GetRegion())
	if a.oneRegion && m.GetRegion() != a.first {
		return nil
	}
	for _, r := range m.GetRows() {
		a.row = a.row[:0]
		for _, v := range r.GetValues() {
			a.row = append(a.row, sqlvalue.FromProto(v))
		}
		if err := a.out.Add(m.GetRegion(), a.row); err != nil {
			return err
		}
	}
	return nil
}

const acceptPartial = "To accept a partial answer, run: BEGIN; SET LOCAL firebreak.partial = on; your SELECT; COMMIT."

// incomplete returns the error for an answer that does not cover all regions. If that is allowed,
// it only warns.
func (a *postgresAnswer) incomplete(scope postgres.Scope) error {
	var missing []string
	for _, part := range coverage.FromProtos(a.end.GetCoverage()) {
		if !a.answered && strings.HasPrefix(part.Detail, refusedStatement) {
			return statementError(part.Detail, scope) // more likely the cause than a region that is down
		}
		if !part.State.Covered() {
			missing = append(missing, fmt.Sprintf("%s (%s)", part.Region, strings.TrimSuffix(part.State.String()+": "+part.Detail, ": ")))
		}
	}
	slices.Sort(missing)
	text := "the answer is partial: it does not cover " + strings.Join(missing, ", ")
	switch {
	case len(missing) == 0:
		text = "the answer may be partial: no global node has confirmed the list of regions"
	case !a.answered:
		return sqlstate.Partial.Errorf("no region has answered: %s", strings.Join(missing, ", ")).
			WithHint("If the regions are up, the SELECT is too slow or its result too large: add a WHERE or a LIMIT.")
	}
	if !scope.Partial {
		return sqlstate.Partial.Errorf("%s", text).WithHint(acceptPartial)
	}
	a.out.Warn(sqlstate.Warning.Errorf("%s", text))
	return nil
}
