package cli

import (
	"cmp"
	"context"
	"net/url"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/jsonhelp"
	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

func hostCommand(e *env) *cobra.Command {
	c := &cobra.Command{Use: "host", Short: "List the hosts of the fleet, and grant them DNS names"}
	c.AddCommand(hostListCommand(e), hostNamesCommand(e))
	return c
}

func hostListCommand(e *env) *cobra.Command {
	var region string
	var expired bool
	c := e.withTargetFlags(&cobra.Command{
		Use: "list", Short: "List the hosts with their roles, tokens and states", Args: cobra.NoArgs,
		Long: `List the hosts of the fleet, with one line for each role. 'firebreak status'
checks the same list. A process with a manually issued certificate has no token
and no time of joining. The REGION of an edge is its home.

A host is "joining" until its process shows up, and "unstarted" if that has not
started after two minutes. Short-lived hosts that have expired are only counted,
unless you add --expired.

Exits with 3 if the region is unknown.`,
		Annotations: jsonhelp.Section(hostListJSON),
		Example: `  firebreak host list
  firebreak host list --region iad --expired`,
		RunE: func(c *cobra.Command, _ []string) error {
			var list overview.HostList
			query := url.Values{"region": {region}, "expired": {strconv.FormatBool(expired)}}
			err := e.client.AskRouter(c.Context(), func(ctx context.Context, conn *client.Conn) error {
				return client.NotFound(conn.Get(ctx, "hosts?"+query.Encode(), &list))
			})
			if err != nil {
				return err
			}
			if !list.Current {
				e.note("warning: no global node answers the router, so new hosts and tokens may be missing")
			}
			return e.printList(list, linesOf(list.Hosts), func() error { return printHosts(&e.printer, list, expired) })
		},
	}, aRouter)
	c.Flags().StringVar(&region, "region", "", "list only the hosts of this region")
	c.Flags().BoolVar(&expired, "expired", false, "also list the short-lived hosts that have expired")
	return c
}

func printHosts(p *printer, list overview.HostList, withExpired bool) error {
	var rows [][]string
	for _, h := range list.Hosts {
		for _, r := range h.Roles {
			joined := ""
			if r.JoinedMS > 0 {
				joined = utc(r.JoinedMS)
			}
			rows = append(rows, []string{h.Name, r.Role, r.Region, cmp.Or(r.Address, h.Address), r.Version, r.Token, joined, r.State})
		}
	}
	err := p.table([]string{"HOST", "ROLE", "REGION", "ADDRESS", "VERSION", "TOKEN", "JOINED", "STATE"}, rows)
	if list.Expired > 0 && !withExpired {
		p.note("short-lived hosts that have expired: %d; add --expired to list them", list.Expired)
	}
	return err
}

const hostListJSON = `
hosts | one object for each host:
  name, address, short_lived |
  roles | one object for each of its processes, as described below
expired | number of short-lived hosts that have expired
current | false if no global node has told the router its members

A process:
role, region, address, version |
token, joined_unix_ms | the id of its token, and when it joined; empty and 0 if unknown
state | ready, unready, joining, unstarted, suspected, dead, restarting, draining, stopped, unreachable, revoked or expired
`
