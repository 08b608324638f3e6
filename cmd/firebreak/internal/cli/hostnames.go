package cli

import (
	"cmp"
	"strings"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/jsonhelp"
	"github.com/firebreak-dev/firebreak/internal/ops/access/tokenadmin"
)

func hostNamesCommand(e *env) *cobra.Command {
	var add, remove []string
	c := e.withTargetFlags(&cobra.Command{
		Use: "names HOST", Short: "Show or change the DNS names in a host's certificate",
		Long: `Show or change the DNS names in the certificate of a host that has joined.
Clients such as psql with sslmode=verify-full check these names. Write HOST as
for 'firebreak revoke'. A running process renews its certificate within seconds.

Several hosts can share a name, and each can then pose as the others. A host can
have 16 names. Its earlier certificates keep a removed name until they expire.

Exits with 2 if HOST is ambiguous, and with 3 if it has not joined.`,
		Annotations: jsonhelp.Section(hostNamesJSON),
		Example:     "  firebreak host names router/global-1 --add sql.example.net",
		Args:        cobra.ExactArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, args []string) error {
			g, err := tokenadmin.GrantNames(c.Context(), e.client, args[0], add, remove)
			if err != nil {
				return err
			}
			return e.print(g, e.line("DNS names of %s: %s", g.Name, cmp.Or(strings.Join(g.DNSNames, ", "), "none")))
		},
	}, aRouter|aNode)
	c.Flags().StringSliceVar(&add, "add", nil, "grant this DNS `NAME`, which may begin with *. (repeatable)")
	c.Flags().StringSliceVar(&remove, "remove", nil, "withdraw this DNS `NAME` (repeatable)")
	return c
}

const hostNamesJSON = `
name | the host, with its region or role
dns_names | its DNS names after the change
`
