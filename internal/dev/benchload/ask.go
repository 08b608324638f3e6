package benchload

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/client"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// question asks one router.
type question func(context.Context, routerv1.RouterServiceClient) (answer, error)

// answer is a response that says which regions it covers.
type answer interface {
	GetComplete() bool
	GetCoverage() []*clusterv1.Coverage
}

// asker puts one question to routers in turn.
type asker struct {
	routers places
	ask     question
}

func openAsker(cfg Config, ask question) (operations, error) {
	routers, err := cfg.Target.dial(client.Router)
	return &asker{routers, ask}, err
}

func openQuery(_ context.Context, cfg Config) (operations, error) {
	limit := cfg.Timeout * 9 / 10 // the router gives up before we do
	req := &routerv1.QueryRequest{Sql: cfg.SQL, TimeoutMs: max(1, limit.Milliseconds())}
	return openAsker(cfg, func(ctx context.Context, c routerv1.RouterServiceClient) (answer, error) {
		stream, err := c.Query(ctx, req)
		for err == nil {
			var resp *routerv1.QueryResponse
			resp, err = stream.Recv()
			if resp.GetEnd() != nil {
				return resp.GetEnd(), nil
			}
		}
		if errors.Is(err, io.EOF) {
			err = errors.New("the response was truncated")
		}
		return nil, err
	})
}

func openLookup(_ context.Context, cfg Config) (operations, error) {
	return openAsker(cfg, func(ctx context.Context, c routerv1.RouterServiceClient) (answer, error) {
		return c.Lookup(ctx, &routerv1.LookupRequest{App: cfg.App})
	})
}

func (a *asker) do(ctx context.Context, i uint64, _ time.Time) error {
	r := a.routers.turn(i)
	got, err := a.ask(ctx, routerv1.NewRouterServiceClient(r.conn))
	if err == nil && !got.GetComplete() {
		err = errors.New("incomplete answer: " + uncovered(got.GetCoverage()))
	}
	return at(r, err)
}

func (a *asker) close(context.Context) error { return a.routers.close() }

// uncovered names the regions that an answer lacks.
func uncovered(cov []*clusterv1.Coverage) string {
	var out []string
	for _, c := range cov {
		switch c.GetState() {
		case clusterv1.CoverageState_COVERAGE_STATE_LIVE, clusterv1.CoverageState_COVERAGE_STATE_PRUNED:
		default:
			state := strings.ToLower(strings.TrimPrefix(c.GetState().String(), "COVERAGE_STATE_"))
			out = append(out, fmt.Sprintf("region %s is %s", c.GetRegion(), state))
		}
	}
	if len(out) == 0 {
		return "the list of regions may be out of date"
	}
	return strings.Join(out, ", ")
}
