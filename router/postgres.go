package router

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
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/serve/postgres"
	"github.com/firebreak-dev/firebreak/internal/serve/postgres/sqlstate"
	"github.com/firebreak-dev/firebreak/internal/serve/sqlvalue"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// openPostgres opens the PostgreSQL port, if it is configured.
func (r *Router) openPostgres() (err error) {
	if r.cfg.Postgres.Listen == "" {
		return nil
	}
	r.postgres, err = postgres.Open(postgres.Config{
		Port: r.cfg.Postgres, Name: "postgres", Identity: r.cfg.Identity, Release: r.cfg.Version, Dir: r.cfg.Data,
		Reader: postgresReader{r.service}, Router: true, Logger: r.cfg.Logger, Metrics: registerer(r.cfg.Registry),
	})
	return err
}

// postgresReader runs the statements of the PostgreSQL port in the regions.
type postgresReader struct{ service *service }

// Read implements [postgres.Reader].
func (p postgresReader) Read(ctx context.Context, q postgres.Query, out *postgres.Result) error {
	req := &routerv1.QueryRequest{Sql: q.SQL, Args: sqlvalue.ToRow(q.Args).GetValues(), TimeoutMs: max(1, q.Timeout.Milliseconds())}
	switch scope := q.Scope; {
	case scope.App != "" && len(scope.Regions) > 0:
		return sqlstate.BadSetting.Errorf("both firebreak.app and firebreak.regions are set").WithHint("RESET one of them.")
	case scope.App != "":
		req.Where = &routerv1.QueryRequest_App{App: scope.App}
	case len(scope.Regions) > 0:
		req.Where = &routerv1.QueryRequest_Regions{Regions: &routerv1.Regions{Regions: scope.Regions}}
	}
	if q.Scope.Any {
		req.Policy = routerv1.Policy_POLICY_ANY
	}
	var end *routerv1.QueryEnd
	var answered bool
	var row []record.Value
	var first string // region
	err := p.service.query(ctx, req, func(m *routerv1.QueryResponse) error {
		if len(m.GetColumns()) > 0 {
			out.SetColumns(m.GetColumns())
			answered = true
		}
		end, first = m.GetEnd(), cmp.Or(first, m.GetRegion())
		if q.Scope.Any && m.GetRegion() != first {
			return nil
		}
		for _, r := range m.GetRows() {
			row = row[:0]
			for _, v := range r.GetValues() {
				row = append(row, sqlvalue.FromProto(v))
			}
			if err := out.Add(m.GetRegion(), row); err != nil {
				return err
			}
		}
		return nil
	})
	switch st, isStatus := status.FromError(err); {
	case ctx.Err() != nil:
		return ctx.Err()
	case st.Code() == codes.InvalidArgument:
		return errors.New(strings.TrimPrefix(st.Message(), "query: "))
	case err != nil && isStatus:
		return sqlstate.Partial.Errorf("%s", st.Message())
	case err != nil, end.GetComplete(), q.Scope.Any && answered:
		return err
	case !answered:
		return partialAnswer(sqlstate.Partial, end)
	case q.Scope.Partial:
		out.Warn(partialAnswer(sqlstate.Warning, end))
		return nil
	}
	return partialAnswer(sqlstate.Partial, end).WithHint("SET firebreak.partial = on accepts the rows of the other regions.")
}

// partialAnswer names the regions that an answer does not cover.
func partialAnswer(code sqlstate.Code, end *routerv1.QueryEnd) *sqlstate.Error {
	var missing []string
	for _, c := range end.GetCoverage() {
		if part := coverage.FromProto(c); !part.State.Covered() {
			missing = append(missing, fmt.Sprintf("%s (%s)", c.GetRegion(), strings.TrimSuffix(part.State.String()+": "+part.Detail, ": ")))
		}
	}
	if len(missing) == 0 {
		return code.Errorf("the answer may be partial: no global node has confirmed the list of regions")
	}
	slices.Sort(missing)
	return code.Errorf("the answer is partial: it does not cover %s", strings.Join(missing, ", "))
}
