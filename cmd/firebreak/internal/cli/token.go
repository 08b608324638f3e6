package cli

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/cmdflag"
	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/jsonhelp"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/ops/access/tokenadmin"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

func tokenCommand(e *env) *cobra.Command {
	c := &cobra.Command{Use: "token", Short: "Create, list and revoke the tokens that hosts use to join"}
	c.AddCommand(tokenCreateCommand(e), tokenListCommand(e), tokenRevokeCommand(e))
	return c
}

func tokenCreateCommand(e *env) *cobra.Command {
	var order tokenadmin.Order
	var role string
	var uses uint32
	c := e.withTargetFlags(&cobra.Command{
		Use: "create", Short: "Create a join token, and print the command that uses it", Args: cobra.NoArgs,
		Long: `Create a join token, and print the command with which a host joins, as a node of
a region or in another role. That command is the only line on standard output.
The token is a secret, and is shown only once. If the fleet does not have the
region of new nodes yet, it is added. Pipe the line into 'firebreak join -',
because a host's other users can see the arguments of a command.

With --role edge, --region is the home of the edges: they use other regions only
for traffic that their home cannot serve. Without a home, a bad deploy in any
region fails requests at the edge. The home is part of the edge's certificate, so
only another token changes it.

By default, a token lasts an hour. One for a region or for edges admits any
number of hosts, and one for a router or global node admits one host.

Use --short-lived for region nodes or edges that come and go, as in an
autoscaling group. Each gets a suffix to its name, so hostnames may repeat. It
expires without an alarm when it stops, or after ten minutes of silence. Such a
token lasts a year by default: give the group a new one before it expires.

Use --replace NAME if a new host replaces an old one. The command revokes the
hosts that have joined as NAME, so their machines lose their traffic. It creates
a token for that name only. The new host gets the DNS names of the old one,
unless you give --dns-name. Without --force, it revokes nothing if the old host
is running, if no router can tell that, or if it is an edge whose home is not
--region.

Certificates have only the DNS names that you grant. Use --dns-name for a name
at which psql or Prometheus connect, also if it is the host's --address.
'firebreak host names' changes them later.

Exits with 1 if the global nodes have no key for issuing certificates, or if
--replace needs --force. Exits with 3 if no host has joined with the name to
replace.`,
		Annotations: jsonhelp.Section(tokenCreateJSON, tokenJSON),
		Example: `  firebreak token create --region iad
  firebreak token create --role edge --region iad --ttl 30d
  firebreak token create --region iad --short-lived
  firebreak token create --region iad --replace iad-3`,
		RunE: func(c *cobra.Command, _ []string) (err error) {
			if c.Flags().Changed("uses") {
				order.Uses = &uses
			}
			if order.Role, err = roleOfToken(role, order); err != nil {
				return exit.With(exit.Usage, err)
			}
			if order.Role == config.RoleEdge {
				order.Home = order.Region
				order.Region = ""
			}
			order.Note = e.note
			t, err := tokenadmin.CreateToken(c.Context(), e.client, order)
			if err != nil {
				return err
			}
			describeToken(&e.printer, t)
			return e.print(t, e.line("%s", t.Command))
		},
	}, aRouter|aNode)
	f := c.Flags()
	f.StringVar(&order.Region, "region", "", "hosts join as nodes of this region; with --role edge, it is their home")
	f.StringVar(&role, "role", "", "hosts join in this role: edge, router or global")
	cmdflag.Offer(c, "role", "edge", "router", "global")
	cmdflag.Positive(f, &order.TTL, "ttl", 0, "how long the token is valid (default 1h; 365d with --short-lived)")
	f.Uint32Var(&uses, "uses", 0,
		"how many hosts may join; 0 for no limit (default: no limit; 1 for a router or global node)")
	f.BoolVar(&order.ShortLived, "short-lived", false, "hosts get a suffix to their names, and expire when they are gone")
	f.BoolVar(&order.ReadsTables, "read-tables", false, "edges may also run SQL, and read your tables")
	f.StringSliceVar(&order.DNSNames, "dns-name", nil, "DNS `NAME` for the certificate of each host, such as sql.example.net or *.example.net (repeatable)")
	f.StringVar(&order.Replace, "replace", "", "revoke the host of this name, and admit one host under that name")
	f.BoolVar(&order.Force, "force", false,
		"replace even a running host, an edge of another home, or the last gateway, router or global node")
	return c
}

// roleOfToken checks the flags of token create, and returns the role that they mean.
func roleOfToken(flag string, o tokenadmin.Order) (config.Role, error) {
	role, err := config.ParseRole(cmp.Or(flag, string(config.RoleRegion)))
	switch {
	case err != nil:
		return "", fmt.Errorf("--role: %w", err)
	case role == config.RoleRegion && o.Region == "":
		return "", errors.New("no role given: use --region REGION, or --role edge, router or global")
	case role != config.RoleRegion && role != config.RoleEdge && o.Region != "":
		return "", fmt.Errorf("the role %s belongs to no region: give --region or --role, not both", role)
	case o.Replace != "" && o.Uses != nil && *o.Uses != 1:
		return "", errors.New("a token with --replace admits one host: omit --uses")
	case o.Force && o.Replace == "":
		return "", errors.New("--force applies only to --replace: omit it")
	}
	return role, nil
}

// describeToken says on standard error what a new token is good for.
func describeToken(p *printer, t tokenadmin.Created) {
	if t.NewRegion {
		p.note("region %s is new; if that is a typo, run 'firebreak revoke %s' and 'firebreak leave region/%[1]s'",
			t.Region, t.ID)
	}
	if t.UnknownHome {
		p.note("warning: the fleet has no region %s; if that is a typo, run 'firebreak revoke %s'", t.Home, t.ID)
	}
	if t.Role == string(config.RoleEdge) && t.Home == "" {
		p.note("warning: this token gives an edge no home, so a bad deploy in any region can fail its requests: add --region REGION")
	}
	if t.Replaced > 0 {
		p.note("the host that had the name %s is revoked", t.Name)
	}
	if len(t.DNSNames) > 0 {
		p.note("the token grants these DNS names: %s", strings.Join(t.DNSNames, ", "))
	}
	kind := "host"
	if t.ShortLived {
		kind = "short-lived host"
	}
	hosts := fmt.Sprintf("%d %ss", t.MaxUses, kind)
	switch {
	case t.Name != "":
		hosts = "one host named " + t.Name
	case t.MaxUses == 0:
		hosts = "any number of " + kind + "s"
	case t.MaxUses == 1:
		hosts = "one " + kind
	}
	p.note("token %s admits %s to %s until %s; on the joining host, pipe this line into 'firebreak join -' as root:", t.ID, hosts, placeOf(t),
		utc(t.Expires))
}

func placeOf(t tokenadmin.Created) string {
	if t.Home != "" {
		return "the role edge with the home " + t.Home
	}
	if t.Region != "" {
		return "region " + t.Region
	}
	return "the role " + t.Role
}

func utc(unixMS int64) string { return time.UnixMilli(unixMS).UTC().Format(time.RFC3339) }

func tokenListCommand(e *env) *cobra.Command {
	return e.withTargetFlags(&cobra.Command{
		Use: "list", Short: "List the tokens, without their secrets", Args: cobra.NoArgs,
		Long:        "List all active tokens and the newest 100 others, without their secrets.",
		Annotations: jsonhelp.Section("A list with one object for each token:" + tokenJSON),
		Example:     "  firebreak token list",
		RunE: func(c *cobra.Command, _ []string) error {
			all, err := tokenadmin.ListTokens(c.Context(), e.client)
			if err != nil {
				return err
			}
			var rows [][]string
			var stranded []string
			for _, t := range all {
				if t.Stranded {
					stranded = append(stranded, t.ID)
				}
				uses := fmt.Sprint(t.Uses)
				if t.MaxUses > 0 {
					uses += fmt.Sprintf(" of %d", t.MaxUses)
				}
				what := strings.Join(strings.Fields(t.Role+" "+t.Region+" "+t.Home), " ")
				if t.ShortLived {
					what += " (short-lived)"
				}
				if t.ReadsTables {
					what += " (reads tables)"
				}
				rows = append(rows, []string{t.ID, what, cmp.Or(t.Name, "any"), t.State, uses, utc(t.Expires), t.CreatedBy})
			}
			defer noteStranded(&e.printer, stranded)
			return e.printList(all, linesOf(all), func() error {
				return e.table([]string{"ID", "FOR", "NAME", "STATE", "USES", "EXPIRES", "CREATED BY"}, rows)
			})
		},
	}, aRouter|aNode)
}

const tokenCreateJSON = `
token | the token, with its secret
command | the command to run on the new host
new_region | true if the region was new, and was added to the fleet
replaced | number of hosts that --replace revoked
unknown_home | true if the fleet has no such region
`

const tokenJSON = `
id, role, region, uses, created_unix_ms, expires_unix_ms, created_by |
home | the home region of edges that join with the token; absent for none
name | the only host name that may join with the token; empty for any
dns_names | DNS names that each host gets in its certificate; absent for none
short_lived | true if the token is for short-lived hosts
reads_tables | true if its edges may run SQL, and read your tables; else absent
stranded | true if the token is active, but has the address of none of the fleet's global nodes
state | active, expired, used or revoked
max_uses | how many hosts may join with the token; 0 for no limit
`
