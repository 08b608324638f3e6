package cli

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/ops/data/query"
	"github.com/firebreak-dev/firebreak/internal/ops/steer/canaryadmin"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/sqlvalue"
)

// completionTime limits the queries for completions.
const completionTime = time.Second

// lookUp returns the names to offer, or none if no process answers.
type lookUp func(context.Context, *client.Client) []string

// completeNames adds completions for names of apps, regions, workers and so on.
// It queries the fleet for them.
func (e *env) completeNames(c *cobra.Command) {
	known := map[string]lookUp{
		"APP": appNames, "APP|URL": appNames, "REGION": regionNames, "WORKER": workerNames, "ID": machineNames, "CONTEXT": contextNames,
		"app": appNames, "region": regionNames, "worker": workerNames, "node": nodeNames, "context": contextNames,
		"REGION/WORKER": heldNames(canaryadmin.Hold.Path), // only the canary commands have these two
		"machine":       heldNames(func(h canaryadmin.Hold) string { return h.Machine }),
	}
	offers := func(look lookUp) ([]string, cobra.ShellCompDirective) {
		ctx, cancel := context.WithTimeout(context.Background(), completionTime)
		defer cancel()
		if e.findFleet(c) != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return look(ctx, e.client), cobra.ShellCompDirectiveNoFileComp
	}
	if c.Parent() == c.Root() && slices.Contains([]string{"drain", "undrain"}, c.Name()) {
		known["NAME"] = drainNames
	}
	names := argumentNames(c.Use)
	if slices.ContainsFunc(names, func(n string) bool { return known[n] != nil || known[argumentName(n)] != nil }) {
		c.ValidArgsFunction = func(_ *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
			if i := min(len(args), len(names)-1); i == len(args) || names[i] != argumentName(names[i]) {
				if look := known[argumentName(names[i])]; look != nil {
					return offers(look)
				}
			}
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
	}
	if c.Flags().Lookup("dev") == nil {
		return // the command queries no process
	}
	for _, flag := range []string{"app", "region", "worker", "node", "context", "machine"} {
		if _, taken := c.GetFlagCompletionFunc(flag); c.Flags().Lookup(flag) == nil || taken {
			continue
		}
		err := c.RegisterFlagCompletionFunc(flag, func(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
			return offers(known[flag])
		})
		if err != nil {
			panic(err) // only for a flag that does not exist
		}
	}
}

// argumentName returns the name of an argument in a usage line without brackets
// and dots.
func argumentName(name string) string { return strings.Trim(name, "[].…") }

func contextNames(context.Context, *client.Client) []string {
	all, _ := client.ReadContexts()
	return all.Names()
}

func appNames(ctx context.Context, c *client.Client) []string {
	return column(ctx, c, `SELECT DISTINCT app FROM fleet_machines`)
}

func workerNames(ctx context.Context, c *client.Client) []string {
	return column(ctx, c, `SELECT DISTINCT worker FROM fleet_machines`)
}

func drainNames(ctx context.Context, c *client.Client) []string {
	return slices.Concat(regionNames(ctx, c), workerNames(ctx, c), machineNames(ctx, c))
}

func machineNames(ctx context.Context, c *client.Client) []string {
	return column(ctx, c, `SELECT DISTINCT id FROM fleet_machines LIMIT 1000`)
}

// column returns the first column of a SELECT. It queries all regions through a
// router, or else one node. It returns nothing if no process answers.
func column(ctx context.Context, c *client.Client, sql string) []string {
	r, _ := query.Run(ctx, c, query.Config{SQL: sql, Policy: "all"})
	var out []string
	for _, row := range r.Rows {
		out = append(out, sqlvalue.Text(row[0]))
	}
	slices.Sort(out)
	return slices.Compact(out)
}

func regionNames(ctx context.Context, c *client.Client) []string {
	var out []string
	regions, _ := c.Regions(ctx)
	for _, r := range regions {
		out = append(out, r.GetRegion())
	}
	return out
}

// nodeNames lists the nodes of a dev fleet by name. With another fleet, it
// lists the gateways that a router knows.
func nodeNames(ctx context.Context, c *client.Client) []string {
	var out []string
	if c.Dev() != nil {
		all, _ := c.Processes()
		for _, p := range all {
			if p.Role != client.Router {
				out = append(out, p.Flag())
			}
		}
		return out
	}
	regions, _ := c.Regions(ctx)
	for _, r := range regions {
		out = append(out, r.GetGateways()...)
	}
	return out
}
