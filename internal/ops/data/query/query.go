// Package query runs SQL in a fleet: a SELECT in many regions ([Run]), reads and transactions on one
// node ([Node]), and a SELECT whose changes are followed ([Watch]).
package query

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/sqlvalue"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerpb "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// Config describes one SELECT.
type Config struct {
	SQL     string
	Args    []string // as sqlvalue.ParseArguments reads them
	MaxRows uint64   // for each region, or of a merged result; zero means the server's own limit

	// Only routers accept other values than Policy "all".
	Region string // ask only this region
	App    string // ask the regions where this app may run
	Policy string // all, any or quorum; required
	Quorum uint32 // regions that must answer under the policy quorum
	Reduce string // SELECT over the results of all regions
	Merged bool   // run the statement once, over the rows of all regions
}

// Run runs a SELECT through a router, or on the client's node if it has no router. It returns an
// error only if nothing has arrived. [Answer.Err] says whether the answer arrived whole.
func Run(ctx context.Context, c *client.Client, cfg Config) (Answer, error) {
	args, err := sqlvalue.ParseArguments(cfg.Args)
	if err := errors.Join(err, cfg.check()); err != nil {
		return Answer{}, exit.With(exit.Usage, err)
	}
	if !c.HasRouter() && c.HasNode() {
		return runOnNode(ctx, c, cfg, args)
	}
	return runOnRouter(ctx, c, cfg, args)
}

// runOnRouter asks the client's routers until one has a usable answer.
func runOnRouter(ctx context.Context, c *client.Client, cfg Config, args sqlvalue.Row) (Answer, error) {
	req, err := cfg.request(args, c.Timeout())
	if err != nil {
		return Answer{}, exit.With(exit.Usage, err)
	}
	var a Answer
	err = c.AskRouter(ctx, func(ctx context.Context, conn *client.Conn) error {
		if err := checkRegion(ctx, conn, cfg.Region); err != nil {
			return err
		}
		a, _ = FromRouter(ctx, conn, req)
		return a.unusable()
	})
	if cfg.Policy == "all" {
		a.Satisfied = nil // this policy also needs a current list of regions, which Complete includes
	}
	return a, err
}

// runOnNode asks one region node. The answer covers only its region.
func runOnNode(ctx context.Context, c *client.Client, cfg Config, args sqlvalue.Row) (a Answer, err error) {
	if cfg.Merged || cfg.Region != "" || cfg.App != "" || cfg.Reduce != "" || cfg.Policy != "all" || cfg.Quorum > 0 {
		return a, exit.Usagef(
			"--merged, --region, --app, --reduce, --policy and --quorum need a router; a node answers only for its own region")
	}
	req := &regionpb.QueryRequest{
		Sql: cfg.SQL, Args: sqlvalue.ToRow(args).GetValues(), MaxRows: cfg.MaxRows, TimeoutMs: c.Timeout().Milliseconds(),
	}
	err = c.AskNode(ctx, client.Region, func(ctx context.Context, conn *client.Conn) error {
		a, _ = FromNode(ctx, conn, req)
		return a.unusable()
	})
	return a, err
}

// check refuses what is certainly invalid. Servers check the SQL itself.
func (c Config) check() error {
	switch {
	case strings.TrimSpace(c.SQL) == "":
		return errors.New("the SQL is empty: give one SELECT")
	case !utf8.ValidString(c.SQL) || !utf8.ValidString(c.Reduce):
		return errors.New("the SQL is not valid UTF-8")
	case c.Region != "":
		return fleet.Region(c.Region).Check()
	case c.App != "":
		return fleet.App(c.App).Check()
	}
	return nil
}

func (c Config) request(args sqlvalue.Row, timeout time.Duration) (*routerpb.QueryRequest, error) {
	req := &routerpb.QueryRequest{
		Sql: c.SQL, Args: sqlvalue.ToRow(args).GetValues(),
		Quorum: c.Quorum, TimeoutMs: timeout.Milliseconds(), MaxRows: c.MaxRows, Reduce: c.Reduce, Merged: c.Merged,
	}
	switch c.Policy {
	case "all":
		req.Policy = routerpb.Policy_POLICY_ALL
	case "any":
		req.Policy = routerpb.Policy_POLICY_ANY
	case "quorum":
		req.Policy = routerpb.Policy_POLICY_QUORUM
	default:
		return nil, fmt.Errorf("policy %q: want all, any or quorum", c.Policy)
	}
	if (c.Quorum > 0) != (c.Policy == "quorum") {
		return nil, errors.New("--quorum and --policy quorum must be given together")
	}
	switch {
	case c.Region != "":
		req.Where = &routerpb.QueryRequest_Region{Region: c.Region}
	case c.App != "":
		req.Where = &routerpb.QueryRequest_App{App: c.App}
	}
	return req, nil
}

// checkRegion refuses a region that the router does not know.
func checkRegion(ctx context.Context, conn *client.Conn, region string) error {
	if region == "" {
		return nil
	}
	r, err := conn.Router().ListRegions(ctx, &routerpb.ListRegionsRequest{})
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
	return exit.Usagef("unknown region %q: the regions are %s", region, strings.Join(names, ", "))
}
